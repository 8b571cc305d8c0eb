/**
 * Bounds RocksDB's text log. RocksDB adds to it even at rest, and keeps those of 1,000 earlier
 * starts. The binding has no option for either.
 */
import { readdir, rm, stat, truncate } from "node:fs/promises";
import { join } from "node:path";

const CHECK_INTERVAL_MS = 60_000;
const BYTES_MAX = 512 * 1024;
const STAT_BLOCK_BYTES = 512;

/** Trims the logs of an open store until `signal` aborts. The next check repeats a failed one. */
export function boundInfoLogs(directory: string, signal: AbortSignal): void {
  const check = () => void trimInfoLogs(directory).catch(() => undefined);
  const timer = setInterval(check, CHECK_INTERVAL_MS).unref();
  signal.addEventListener("abort", () => clearInterval(timer));
}

/** Empties a large log, and deletes the earlier logs except the last. */
async function trimInfoLogs(directory: string): Promise<void> {
  const log = join(directory, "LOG");
  // RocksDB continues at its old offset, so the file then begins with a hole that takes no space.
  if ((await stat(log)).blocks * STAT_BLOCK_BYTES > BYTES_MAX) await truncate(log);
  const earlier = (await readdir(directory)).filter((name) => /^LOG\.old\.\d+$/.test(name));
  for (const name of earlier.sort().slice(0, -1)) await rm(join(directory, name));
}
