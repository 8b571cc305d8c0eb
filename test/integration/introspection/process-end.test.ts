// A process that ends while statements run ends at once, and as it means to.
import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const SCRIPT = fileURLToPath(new URL("./endless-query.ts", import.meta.url));
/** A bound for hangs: the statements would run for days. */
const HANG_MS = 60_000;

test.each(["close", "exit", "throw"])(
  "a process ends by %s while statements run",
  async (way) => {
    const child = spawn(process.execPath, [SCRIPT, way], { stdio: "inherit" });
    const timer = setTimeout(() => child.kill("SIGKILL"), HANG_MS);

    const [exitCode, signal] = await once(child, "exit");
    clearTimeout(timer);

    expect({ exitCode, signal }).toEqual({ exitCode: 7, signal: null });
  },
  2 * HANG_MS,
);
