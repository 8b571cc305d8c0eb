/**
 * The messages with which RocksDB reports damaged files. Its binding drops the status, and gives
 * every error the code `EIO`.
 */
const CORRUPTION = anyOf([
  "corrupt",
  "checksum mismatch",
  "CRC mismatch",
  "bad (table magic|block|entry|record)",
  "truncated block",
  "file is too short",
  "file size mismatch",
  "CURRENT file",
]);
/** RocksDB adds that a file "may be corrupted" to any error that it meets while opening a store. */
const OTHER_CAUSE = anyOf([
  "No space left",
  "quota exceeded",
  "Too many open files",
  "Permission denied",
  "Read-only file system",
  "Cannot allocate memory",
  "While lock file",
  "lock hold by",
]);

/** True if an error of the engine, or its cause, says that a file of the store is damaged. */
export function isCorruption(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  // Paths are the user's text, and may contain any word.
  const text = error.message.replace(/\S*\/\S*/g, "");
  return (CORRUPTION.test(text) && !OTHER_CAUSE.test(text)) || isCorruption(error.cause);
}

function anyOf(patterns: readonly string[]): RegExp {
  return new RegExp(patterns.join("|"), "i");
}
