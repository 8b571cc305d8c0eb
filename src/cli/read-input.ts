import { createReadStream } from "node:fs";
import process from "node:process";
import { OperatorError, usageError } from "./operator/operator-error.ts";

const MIB = 1024 * 1024;

export interface InputLimit {
  readonly mibMax: number;
  readonly advice: string;
}

/**
 * The default size limit for an input file. It is larger than any request or message that a node
 * accepts.
 */
const FILE_BYTES_MAX = 128 * 1024 * 1024;
const ANY_FILE: InputLimit = {
  mibMax: FILE_BYTES_MAX / MIB,
  advice: "Check that it is the file that you meant",
};

/**
 * Reads a file that the caller names, or the standard input for `-`. Reading stops at the limit,
 * since a pipe may have no end.
 *
 * @throws OperatorError
 */
export async function readFileOrStdin(
  path: string,
  { mibMax, advice } = ANY_FILE,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of path === "-" ? process.stdin : createReadStream(path)) {
      chunks.push(chunk);
      length += chunk.length;
      if (length > mibMax * MIB) break;
    }
  } catch (error) {
    throw usageError(`Cannot read "${path}": ${(error as Error).message}`);
  }
  if (length <= mibMax * MIB) return Buffer.concat(chunks);
  const text = `${nameOfInput(path)} is too large: this command reads at most ${mibMax} MiB`;
  throw new OperatorError("PAYLOAD_TOO_LARGE", text, { advice });
}

/** Names the input for the start of a sentence in an error message. */
export function nameOfInput(path: string): string {
  return path === "-" ? "The standard input" : `"${path}"`;
}
