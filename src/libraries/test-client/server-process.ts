/** Runs `stet test-server` as a child process. */
import { spawn } from "node:child_process";
import process from "node:process";
import { createInterface } from "node:readline";

export interface ServerProcess {
  readonly ingress: string;
  readonly admin: string;
  readonly control: string;
  /** Resolves when the process has ended. */
  stop(): Promise<void>;
}

const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 10_000;
const OUTPUT_LENGTH_MAX = 4_000;

/** Resolves when the server has printed its addresses. @throws Error with what it said instead */
export async function startServerProcess(flags: readonly string[]): Promise<ServerProcess> {
  const child = spawn("stet", ["test-server", ...flags], { stdio: ["ignore", "pipe", "pipe"] });
  const ended = new Promise<void>((resolve) => child.once("close", () => resolve()));
  const stop = async (): Promise<void> => {
    if (child.pid === undefined) return;
    const timer = setTimeout(() => child.kill("SIGKILL"), STOP_TIMEOUT_MS);
    child.kill();
    await ended;
    clearTimeout(timer);
  };
  let output = "";
  const remember = (text: Buffer | string): void => {
    output = `${output}${text}`.slice(-OUTPUT_LENGTH_MAX);
  };
  child.stderr.on("data", remember);
  let timer: NodeJS.Timeout | undefined;
  try {
    const addresses = await new Promise<Omit<ServerProcess, "stop">>((resolve, reject) => {
      const fail = (what: string) =>
        reject(new Error(`stet test-server ${what}\n${output}`.trim()));
      timer = setTimeout(fail, START_TIMEOUT_MS, "did not start in a minute.");
      child.on("error", (error) => reject(explainSpawnError(error)));
      child.once("close", (code, signal) => fail(`has ended with ${signal ?? `code ${code}`}.`));
      createInterface(child.stdout).on("line", (line) => {
        if (/^\{"ingress":.*\}$/.test(line)) resolve(JSON.parse(line));
        else remember(`${line}\n`);
      });
    });
    // The server's log explains why a handler failed, so it belongs in the output of the test.
    process.stderr.write(output);
    child.stderr.off("data", remember).on("data", (text) => process.stderr.write(text));
    return { ...addresses, stop };
  } catch (error) {
    await stop();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

function explainSpawnError(cause: NodeJS.ErrnoException): Error {
  const remedy = "Install Stet, or add the folder of its command to the PATH";
  const reason = cause.code === "ENOENT" ? `stet is not on the PATH. ${remedy}` : cause.message;
  return new Error(`Cannot start the test server: ${reason}`, { cause });
}
