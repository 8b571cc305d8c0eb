import type { Readable } from "node:stream";
import { StringDecoder } from "node:string_decoder";

/** Longer lines are split, so that output without line breaks cannot fill the memory. */
const LINE_CHARACTERS_MAX = 10_000;

/** Calls `onLine` for each line of a stream. */
export function splitLines(stream: Readable, onLine: (line: string) => void): void {
  const decoder = new StringDecoder("utf8");
  let rest = "";
  stream.on("data", (chunk: Buffer) => {
    const lines = (rest + decoder.write(chunk)).split(/\r?\n/);
    rest = lines.pop() ?? "";
    for (const line of lines) onLine(line);
    if (rest.length < LINE_CHARACTERS_MAX) return;
    onLine(rest);
    rest = "";
  });
  stream.on("end", () => {
    if (rest !== "") onLine(rest);
  });
}
