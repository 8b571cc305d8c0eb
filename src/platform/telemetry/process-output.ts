import { fstatSync, writeSync } from "node:fs";
import process from "node:process";
import { operatingSystem } from "#async/operating-system";
import type { LogLevel } from "./log-filter.ts";
import { LogOutput, type LogOutputOptions } from "./log-output.ts";

/** Time in which lines that wait may still leave when the process ends. */
const LAST_WORDS_MS = 500;
const STDOUT = 1;
const STDERR = 2;

/** Writes lines to the streams of the process: warnings and errors to stderr, others to stdout. */
export function writeToProcess(
  options: Omit<LogOutputOptions, "write">,
): (level: LogLevel, line: string) => void {
  const output = openOutput(STDOUT, options);
  // With both in one place, lines keep their order also after the reader has stopped.
  const problems = isSamePlace(STDOUT, STDERR) ? output : openOutput(STDERR, options);
  process.on("exit", () => {
    for (const each of new Set([problems, output])) each.flush(LAST_WORDS_MS);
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
 * A descriptor for the same place whose writes fail when they would have to wait.
 *
 * Opened anew, since a program that shares the old one (such as a shell that writes to the same
 * pipe) does not expect that of it.
 */
function openWithoutWaiting(descriptor: number): number {
  if (fstatSync(descriptor).isFile()) return descriptor;
  const reopened = operatingSystem.reopenWithoutWaiting(descriptor);
  if (reopened !== undefined) return reopened;
  // Sockets, such as the journal's, cannot be opened again, nor can anything on macOS; the
  // runtime's own streams do the same to the descriptor that they are made for.
  void (descriptor === STDOUT ? process.stdout : process.stderr);
  return descriptor;
}

function isSamePlace(left: number, right: number): boolean {
  const [one, other] = [fstatSync(left), fstatSync(right)];
  return one.dev === other.dev && one.ino === other.ino;
}
