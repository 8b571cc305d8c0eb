import { execFile } from "node:child_process";
import { promisify } from "node:util";

const OUTPUT_BYTES_MAX = 50_000_000;
const REPORT_LENGTH_MAX = 5_000;
/** Much of it may be a download, on a machine that has more to do. */
const TIMEOUT_MS = 600_000;

/** Resolves with what a program prints. @throws Error with what it says if it fails */
export async function runCommand(
  program: string,
  words: readonly string[],
  options: { readonly folder?: string; readonly variables?: NodeJS.ProcessEnv } = {},
): Promise<string> {
  const { stdout } = await promisify(execFile)(program, words, {
    cwd: options.folder,
    env: { ...process.env, ...options.variables },
    maxBuffer: OUTPUT_BYTES_MAX,
    timeout: TIMEOUT_MS,
  }).catch((error: Error & { readonly stdout?: string }) => {
    // Compilers and test runners report on their standard output, which the message lacks.
    error.message += (error.stdout ?? "").slice(-REPORT_LENGTH_MAX);
    throw error;
  });
  return stdout;
}
