/** Runs programs so that none of their processes and mounts outlives the run. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { LOGS } from "../folders.ts";

/**
 * The command after these words is process 1 of a namespace, so its end ends all that it has
 * started. It is killed with `unshare`, and that with this process.
 */
export const CONTAINED: readonly string[] =
  "setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child --mount-proc".split(" ");

const interruption = new AbortController();

/** Makes Ctrl-C end the running program instead of this process, which then cleans up. */
export function catchInterruptions(): AbortSignal {
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => interruption.abort());
  return interruption.signal;
}

/** Resolves with the exit code. After an interruption, it kills the child and rejects. */
export async function exitOf(child: ChildProcess): Promise<number> {
  const { signal } = interruption;
  const kill = () => child.kill("SIGKILL");
  if (signal.aborted) kill();
  signal.addEventListener("abort", kill);
  const [code] = await once(child, "exit");
  signal.removeEventListener("abort", kill);
  signal.throwIfAborted();
  return code ?? 1;
}

/** Runs a step of the preparation, which may reach package registries. */
export async function runContained(logName: string, command: readonly string[]): Promise<void> {
  const path = join(LOGS, `${logName}.log`);
  const log = openSync(path, "a");
  // The make around this run would hand its own ARGS down.
  const words = ["--unset=MAKEFLAGS", "--unset=ARGS", ...CONTAINED, ...command];
  const child = spawn("env", words, { stdio: ["ignore", log, log] });
  closeSync(log);
  if ((await exitOf(child)) !== 0) throw new Error(`${logName} has failed: see ${path}`);
}
