import { fstatSync, writeSync } from "node:fs";
import process from "node:process";
import { operatingSystem } from "#async/operating-system";
import type { LogLevel } from "./log-filter.ts";
import { LogOutput, type LogOutputOptions } from "./log-output.ts";

/** At process exit, each output may block for this long to flush its buffered lines. */
const EXIT_FLUSH_MS = 500;
const STDOUT = 1;
const STDERR = 2;

/** Writes lines to the streams of the process: warnings and errors to stderr, others to stdout. */
export function createProcessLogWriter(
  options: Omit<LogOutputOptions, "write">,
): (level: LogLevel, line: string) => void {
  const output = openOutput(STDOUT, options);
  // If both go to the same file, share one buffer, so that lines stay in order when the reader
  // stalls.
  const problems = isSameFile(STDOUT, STDERR) ? output : openOutput(STDERR, options);
  process.on("exit", () => {
    for (const each of new Set([problems, output])) each.flush(EXIT_FLUSH_MS);
  });
  return (level, line) => {
    const stream = level === "error" || level === "warn" ? problems : output;
    stream.write(line);
  };
}

function openOutput(descriptor: number, options: Omit<LogOutputOptions, "write">): LogOutput {
  const open = openWithoutWaiting(descriptor);
  return new LogOutput({ ...options, write: (bytes) => writeSync(open, bytes) });
}

/**
 * Returns a non-blocking descriptor for the same output. A regular file keeps its descriptor.
 *
 * Other outputs are reopened, since programs that share the inherited descriptor (such as a shell
 * that writes to the same pipe) do not expect it to become non-blocking.
 */
function openWithoutWaiting(descriptor: number): number {
  if (fstatSync(descriptor).isFile()) return descriptor;
  const reopened = operatingSystem.reopenWithoutWaiting(descriptor);
  if (reopened !== undefined) return reopened;
  // Sockets, such as journald's, cannot be reopened, and on macOS nothing can. Creating Node's own
  // stream makes the inherited descriptor non-blocking instead.
  void (descriptor === STDOUT ? process.stdout : process.stderr);
  return descriptor;
}

function isSameFile(left: number, right: number): boolean {
  const [one, other] = [fstatSync(left), fstatSync(right)];
  return one.dev === other.dev && one.ino === other.ino;
}
