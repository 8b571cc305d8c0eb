/**
 * Writes header blocks (RFC 7541) without a dynamic table and without Huffman codes: bytes on the
 * wire are cheaper here than the bookkeeping that would save them.
 */

import { HTTP1_CONNECTION_FIELDS, VALID_FIELD_NAME } from "./head-decoder.ts";
import { HPACK_STATIC_TABLE } from "./hpack-static-table.ts";

/** The maximum number of cached field names. Further names are encoded every time. */
const CACHED_NAMES_MAX = 1024;
/** The maximum size of a header block. A larger block throws `InvalidHeadError`. */
export const HEADER_BLOCK_BYTES_MAX = 256 * 1024;
/**
 * The most bytes that an encoded integer takes, since lengths stay below `HEADER_BLOCK_BYTES_MAX`.
 */
const INTEGER_BYTES_MAX = 4;

/** Forbids intermediaries and the peer to add the value to their tables (section 6.2.3). */
const NEVER_INDEXED = 0x10;
const SECRET_NAME = /^((proxy-|x-serverless-)?authorization|cookie|set-cookie|x-restate-jwt.*)$/;
/**
 * Matches header values without control characters, such as line breaks, that could inject further
 * headers.
 */
const VALID_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;

const STATIC_NAME_INDEX: ReadonlyMap<string, number> = new Map(
  HPACK_STATIC_TABLE.map(([name], index) => [name, index] as const)
    .slice(1)
    .reverse(),
);

/** Thrown before anything is sent, if the headers cannot be encoded or would be unsafe. */
export class InvalidHeadError extends Error {
  override readonly name = "InvalidHeadError";
}

/** Builds one header block at a time, in a buffer that is reused for the next block. */
export class HeaderBlockWriter {
  readonly #names = new Map<string, Buffer>();
  #scratch = Buffer.allocUnsafeSlow(4096);
  #length = 0;

  /** Starts a new block, optionally with a prefix of already encoded fields. */
  start(beginning?: Buffer): void {
    this.#length = 0;
    if (beginning === undefined) return;
    this.#reserve(beginning.length);
    this.#scratch.set(beginning);
    this.#length = beginning.length;
  }

  /** The block so far; valid until `start`. */
  get bytes(): Buffer {
    return this.#scratch.subarray(0, this.#length);
  }

  /** Writes a field whose name and value are both in the static table. */
  writeIndexed(index: number): void {
    this.#reserve(1);
    this.#scratch[this.#length++] = 0x80 | index;
  }

  /** Writes a field whose name the static table has, and whose value is known to be valid. */
  writeValue(nameIndex: number, value: string): void {
    this.#reserve(1);
    this.#scratch[this.#length++] = nameIndex;
    this.#writeText(value);
  }

  /**
   * Appends a header field with a literal value.
   * @throws InvalidHeadError if the field is not allowed or the block becomes too large
   */
  writeField(name: string, value: string): void {
    if (!VALID_VALUE.test(value)) {
      throw new InvalidHeadError(`Value of header "${name}" has characters that are not allowed`);
    }
    const encodedName = this.#names.get(name) ?? this.#encodeName(name);
    this.#reserve(encodedName.length);
    this.#scratch.set(encodedName, this.#length);
    this.#length += encodedName.length;
    this.#writeText(value);
  }

  /** Writes a string literal without Huffman coding (section 5.2). */
  #writeText(value: string): void {
    this.#reserve(INTEGER_BYTES_MAX + value.length);
    const at = writeInteger(this.#scratch, this.#length, 0x7f, value.length);
    for (let i = 0; i < value.length; i++) this.#scratch[at + i] = value.charCodeAt(i);
    this.#length = at + value.length;
  }

  #encodeName(name: string): Buffer {
    if (!VALID_FIELD_NAME.test(name) || HTTP1_CONNECTION_FIELDS.has(name) || name === "host") {
      throw new InvalidHeadError(`Header "${name}" is not allowed in HTTP/2`);
    }
    const flags = SECRET_NAME.test(name) ? NEVER_INDEXED : 0;
    const index = STATIC_NAME_INDEX.get(name) ?? 0;
    const bytes = Buffer.alloc(2 * INTEGER_BYTES_MAX + name.length);
    let length = writeInteger(bytes, 0, 0x0f, index);
    bytes[0] = (bytes[0] ?? 0) | flags;
    if (index === 0) {
      length = writeInteger(bytes, length, 0x7f, name.length);
      length += bytes.write(name, length, "latin1");
    }
    const encoded = bytes.subarray(0, length);
    if (this.#names.size < CACHED_NAMES_MAX) this.#names.set(name, encoded);
    return encoded;
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#scratch.length) return;
    if (needed > HEADER_BLOCK_BYTES_MAX) {
      throw new InvalidHeadError(`A head is larger than ${HEADER_BLOCK_BYTES_MAX} bytes`);
    }
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, this.#scratch.length * 2));
    this.#scratch.copy(larger, 0, 0, this.#length);
    this.#scratch = larger;
  }
}

/**
 * Writes a prefixed integer (section 5.1), leaving the bits above the prefix zero. Returns the end
 * offset.
 */
function writeInteger(target: Buffer, offset: number, prefixMask: number, value: number): number {
  if (value < prefixMask) {
    target[offset] = value;
    return offset + 1;
  }
  target[offset] = prefixMask;
  let at = offset + 1;
  let rest = value - prefixMask;
  while (rest >= 0x80) {
    target[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[at++] = rest;
  return at;
}
