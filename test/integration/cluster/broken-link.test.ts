// Two of three real nodes cannot reach each other, one way or both. Needs the built server.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import process from "node:process";
import { expect, test } from "vitest";

const RUN = join(import.meta.dirname, "../../faults/failover/broken-link.ts");
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 300_000;

test("every node serves every key, and says what is wrong", { timeout: TIMEOUT_MS }, async ({
  skip,
}) => {
  // A process of its own, since it enters namespaces where it may cut the network.
  const child = spawn(process.execPath, [RUN], { stdio: ["ignore", "pipe", "inherit"] });
  let output = "";
  child.stdout.on("data", (chunk: Buffer) => {
    output += chunk.toString("utf8");
  });

  const [exitCode] = await once(child, "close");

  expect(exitCode, output).toBe(0);
  skip(output.startsWith("nothing can be cut here"), "unshare cannot cut the network here");
  const lines = output.trim().split("\n");
  const told = ["200", "LINK_BROKEN"];
  expect(lines.map((line) => JSON.parse(line))).toEqual(
    ["one way", "both ways"].map((way) => ({ way, unserved: [], problems: [told, told, ["200"]] })),
  );
});
