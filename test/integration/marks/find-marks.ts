/** Finds marked texts in bytes, however these are encoded or packed. */
import { randomBytes } from "node:crypto";
import { inflateRawSync, zstdDecompressSync } from "node:zlib";

/** Encodings inside of each other: JSON of base64 of gzip of JSON of base64, and one more. */
const DEPTH_MAX = 4;
const GZIP = Buffer.from([0x1f, 0x8b, 0x08]);
const GZIP_HEADER_BYTES = 10;
const ZSTD = Buffer.from([0x28, 0xb5, 0x2f, 0xfd]);

/** Random, so that nothing else contains it. */
export const mark = (what: string) => `${what}${randomBytes(8).toString("hex")}`;

/** Those of the marks that are in the bytes. A mark has at least 12 characters. */
export function findMarks(bytes: Buffer, marks: readonly string[]): string[] {
  const found = new Set<string>();
  let layers = [bytes];
  for (let depth = 0; depth <= DEPTH_MAX && layers.length > 0; depth++) {
    const all = Buffer.concat(layers);
    for (const each of marks) {
      if (all.includes(each) || all.includes(each, 0, "utf16le")) found.add(each);
    }
    layers = layers.flatMap((layer) => [...unpacked(layer), ...decoded(layer)]);
  }
  return [...found];
}

function* decoded(bytes: Buffer): Generator<Buffer> {
  const text = bytes.toString("latin1");
  const runsOf = (pattern: RegExp) => new Set(text.match(pattern));
  // A run may begin with other characters, so each alignment is tried.
  for (const run of runsOf(/[\w+/-]{16,}/g)) {
    for (const skip of [0, 1, 2, 3]) yield Buffer.from(run.slice(skip), "base64");
  }
  for (const run of runsOf(/[\da-f]{24,}/gi)) {
    for (const skip of [0, 1]) yield Buffer.from(run.slice(skip), "hex");
  }
  for (const run of runsOf(/\d{1,3}(?:, ?\d{1,3}){11,}/g)) {
    yield Buffer.from(run.split(",").map(Number));
  }
}

function* unpacked(bytes: Buffer): Generator<Buffer> {
  const packings = [
    // Without the header, other bytes may follow what is packed.
    [GZIP, (rest: Buffer) => inflateRawSync(rest.subarray(GZIP_HEADER_BYTES))],
    [ZSTD, (rest: Buffer) => zstdDecompressSync(rest)],
  ] as const;
  for (const [start, unpack] of packings) {
    for (let at = bytes.indexOf(start); at >= 0; at = bytes.indexOf(start, at + 1)) {
      try {
        yield unpack(bytes.subarray(at));
      } catch {
        // These bytes only look like the start of something packed.
      }
    }
  }
}
