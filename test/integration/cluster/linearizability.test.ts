// A short run of `make linearizability`: faults on a real cluster, and a check of what its clients
// saw. Needs the built server.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import process from "node:process";
import { expect, test } from "vitest";

const RUN = join(import.meta.dirname, "../../faults/linearizability/run.ts");
const SECONDS = 20;
/** CI makes the same choices in every run; `make linearizability` draws new ones. */
const SEED = 1;
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 300_000;

test("objects of a cluster under faults are linearizable", { timeout: TIMEOUT_MS }, async ({
  skip,
}) => {
  // A process of its own, since it enters namespaces where it may cut the network.
  const child = spawn(process.execPath, [
    RUN,
    "--seconds",
    String(SECONDS),
    "--seed",
    String(SEED),
  ]);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk: Buffer) => {
      output += chunk.toString("utf8");
    });
  }

  const [exitCode] = await once(child, "close");

  expect(exitCode, output).toBe(0);
  expect(output).toMatch(/\n[1-9]\d* passed, 0 failed\n$/);
  // The other faults have passed, but that is not the whole test.
  skip(output.includes("the network is not cut"), "unshare cannot cut the network here");
});
