import { assert } from "./assert.ts";
import { writeUtf8 } from "./utf8.ts";

const encoder = new TextEncoder();
const SHORT_STRING_LENGTH = 48;
/** Up to this many bytes, a loop copies faster than a call of `set`. */
const LOOP_BYTES_MAX = 16;
/**
 * Bytes reserved for a length that precedes content of unknown size. They hold values below 2^28.
 */
const RESERVED_LENGTH_BYTES = 4;
const RESERVED_LENGTH_MAX = 2 ** 28 - 1;
const LOW_BITS = 2 ** 32;
/**
 * Extra bytes allocated when the buffer grows for a large value, so that the next small write does
 * not double the buffer.
 */
const SPARE_BYTES = 256;

/** Size of the buffer that several small encoded messages share; see `finishShared`. */
const CHUNK_BYTES = 64 * 1024;
/**
 * If fewer bytes than this remain in the shared buffer, the next message starts in a new buffer.
 */
const CHUNK_REST_MIN = 8 * 1024;
/** Buffers larger than this are handed to the caller or dropped, not reused. */
const KEPT_BYTES_MAX = 1024 * 1024;

/** Returns the encoded size in bytes of `value`, an unsigned safe integer, as a varint. */
export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x200000) return 3;
  if (value < 0x10000000) return 4;
  let size = 5;
  for (let rest = Math.floor(value / 0x800000000); rest > 0; rest = Math.floor(rest / 128)) size++;
  return size;
}

/** Returns the encoded size of a 64-bit varint that is given as two 32-bit halves. */
export function varint64Size(high: number, low: number): number {
  return high === 0 ? varintSize(low) : Math.ceil((64 - Math.clz32(high)) / 7);
}

/**
 * Returns the encoded size of a length-delimited field with a one-byte tag and `length` bytes of
 * content.
 */
export function lengthDelimitedSize(length: number): number {
  return 1 + varintSize(length) + length;
}

/**
 * Writes protobuf primitives into a growing buffer.
 *
 * A writer is reused between messages. `finish` returns a copy of the written bytes, `detach`
 * returns the buffer itself, and `finishShared` returns a part of a buffer that other results
 * share.
 *
 * A length that is written before its content is known takes four bytes. If lengths must be as
 * short as possible, the caller computes the sizes first, creates a writer of exactly that size,
 * and ends with `finishFull`.
 */
export class ByteWriter {
  #bytes: Uint8Array;
  /** Offset at which the current message begins. The bytes before it belong to earlier results. */
  #start = 0;
  #position = 0;

  /** @param initial the first buffer, or its size */
  constructor(initial: number | Uint8Array = 1024) {
    this.#bytes = typeof initial === "number" ? new Uint8Array(initial) : initial;
  }

  /** Bytes written since the last `finish`. */
  get length(): number {
    return this.#position - this.#start;
  }

  /** A view of the bytes written since the last `finish`. It is valid until the next write. */
  get written(): Uint8Array {
    return this.#bytes.subarray(this.#start, this.#position);
  }

  /**
   * Truncates the current message to `length` bytes. Call this before each message of a reused
   * writer, since an encoding that fails halfway leaves its beginning in the buffer.
   */
  cutTo(length: number): this {
    if (length < this.#position - this.#start) this.#cut(length);
    return this;
  }

  /** Writes an unsigned safe integer as a varint. */
  writeVarint(value: number): void {
    if (value >>> 0 === value && value < 0x80) {
      // Most values are tags and short lengths.
      if (this.#position === this.#bytes.length) this.#reserve(1);
      this.#bytes[this.#position++] = value;
    } else this.#writeLongVarint(value);
  }

  /**
   * Writes a varint of any length. It is a separate method, so that V8 inlines only the one-byte
   * case into each codec.
   */
  #writeLongVarint(value: number): void {
    assert(value >= 0 && Number.isSafeInteger(value), "a varint is a safe unsigned integer");
    this.#reserve(varintSize(value));
    const bytes = this.#bytes;
    let rest = value;
    while (rest >= LOW_BITS / 16) {
      bytes[this.#position++] = (rest & 0x7f) | 0x80;
      rest = Math.floor(rest / 128);
    }
    let small = rest >>> 0;
    while (small >= 0x80) {
      bytes[this.#position++] = (small & 0x7f) | 0x80;
      small >>>= 7;
    }
    bytes[this.#position++] = small;
  }

  /** Writes raw bytes without a length. */
  writeRaw(value: Uint8Array): void {
    const { length } = value;
    this.#reserve(length);
    const bytes = this.#bytes;
    const start = this.#position;
    if (length > LOOP_BYTES_MAX) bytes.set(value, start);
    else for (let i = 0; i < length; i++) bytes[start + i] = value[i] as number;
    this.#position = start + length;
  }

  /** Writes one byte for each character, without a length. */
  writeLatin1(text: string): void {
    const { length } = text;
    this.#reserve(length);
    const bytes = this.#bytes;
    const start = this.#position;
    for (let i = 0; i < length; i++) bytes[start + i] = text.charCodeAt(i);
    this.#position = start + length;
  }

  /** Writes a length and the bytes. */
  writeBytes(value: Uint8Array): void {
    this.writeVarint(value.length);
    this.writeRaw(value);
  }

  /** Writes a length and the UTF-8 form of a string. */
  writeString(value: string): void {
    if (value.length <= SHORT_STRING_LENGTH && this.#writeAscii(value)) return;
    this.#reserve(value.length * 3 + RESERVED_LENGTH_BYTES);
    const mark = this.beginLength();
    const { written } = encoder.encodeInto(value, this.#bytes.subarray(this.#position));
    this.#position += written;
    this.endLength(mark);
  }

  /** Reserves `count` bytes, and returns a view of them that the caller must fill immediately. */
  reserveView(count: number): Uint8Array {
    this.#reserve(count);
    this.#position += count;
    return this.#bytes.subarray(this.#position - count, this.#position);
  }

  /** Writes a tag and a varint. */
  varintField(tag: number, value: number): void {
    this.writeVarint(tag);
    this.writeVarint(value);
  }

  /** Writes a tag, a length and the bytes. */
  bytesField(tag: number, bytes: Uint8Array): void {
    this.writeVarint(tag);
    this.writeBytes(bytes);
  }

  /** Writes a tag, a length and a string; `byteLength` is its size as UTF-8. */
  stringField(tag: number, text: string, byteLength: number): void {
    this.varintField(tag, byteLength);
    this.#reserve(byteLength);
    this.#position = writeUtf8(text, this.#bytes, this.#position);
  }

  /** Writes a 64-bit varint that is given in halves. */
  writeVarint64(high: number, low: number): void {
    this.#reserve(varint64Size(high, low));
    let restHigh = high;
    let restLow = low;
    while (restHigh > 0 || restLow >= 0x80) {
      this.#bytes[this.#position++] = (restLow & 0x7f) | 0x80;
      restLow = ((restLow >>> 7) | (restHigh << 25)) >>> 0;
      restHigh >>>= 7;
    }
    this.#bytes[this.#position++] = restLow;
  }

  /**
   * Reserves space for a length. Pass the returned mark to `endLength` after writing the content.
   */
  beginLength(): number {
    this.#reserve(RESERVED_LENGTH_BYTES);
    this.#position += RESERVED_LENGTH_BYTES;
    return this.#position - this.#start;
  }

  /** Fills in the length of the content written since `beginLength`. */
  endLength(mark: number): void {
    const length = this.#position - this.#start - mark;
    if (length > RESERVED_LENGTH_MAX) {
      this.#endLongLength(mark, length);
      return;
    }
    const end = this.#start + mark;
    const bytes = this.#bytes;
    bytes[end - 4] = (length & 0x7f) | 0x80;
    bytes[end - 3] = ((length >>> 7) & 0x7f) | 0x80;
    bytes[end - 2] = ((length >>> 14) & 0x7f) | 0x80;
    bytes[end - 1] = (length >>> 21) & 0x7f;
  }

  /** Returns everything written, which the caller owns, and empties the writer. */
  finish(): Uint8Array {
    // For a huge message, return the buffer itself. That saves a copy, and the writer does not keep
    // a huge buffer.
    if (this.length > KEPT_BYTES_MAX) return this.detach(CHUNK_BYTES);
    const result = this.#bytes.slice(this.#start, this.#position);
    this.#position = this.#start;
    return result;
  }

  /**
   * Returns the buffer, which was created with the computed size and must be full. The writer
   * cannot be reused.
   */
  finishFull(): Uint8Array {
    assert(this.#position === this.#bytes.length, "an encoded message has its computed size");
    return this.#bytes;
  }

  /**
   * Returns the written bytes without copying them, and empties the writer. Use it for short-lived
   * results: small results share a chunk, so keeping one retains up to 64 KiB.
   */
  finishShared(): Uint8Array {
    const result = this.written;
    const isOrdinary = this.#bytes.length === CHUNK_BYTES;
    if (!isOrdinary || CHUNK_BYTES - this.#position < CHUNK_REST_MIN) {
      this.#bytes = new Uint8Array(CHUNK_BYTES);
      this.#position = 0;
    }
    this.#start = this.#position;
    return result;
  }

  /**
   * Returns a view of everything written, without a copy, and continues in a new buffer.
   * @param nextBytes initial size of the new buffer, which grows as needed
   */
  detach(nextBytes: number): Uint8Array {
    const result = this.written;
    this.#bytes = new Uint8Array(nextBytes);
    this.#start = 0;
    this.#position = 0;
    return result;
  }

  #cut(length: number): void {
    this.#position = this.#start + length;
    // The discarded message may have been huge, so do not keep its buffer.
    if (length === 0 && this.#bytes.length > KEPT_BYTES_MAX) this.detach(CHUNK_BYTES);
  }

  /**
   * Writes a length that needs five bytes, moving the content by one byte. Lengths have at most 35
   * bits.
   */
  #endLongLength(mark: number, length: number): void {
    this.#reserve(1);
    const end = this.#start + mark;
    this.#bytes.copyWithin(end + 1, end, this.#position);
    const next = this.#position + 1;
    this.#position = end - RESERVED_LENGTH_BYTES;
    this.writeVarint(length);
    assert(this.#position === end + 1, "a long length has five bytes");
    this.#position = next;
  }

  #writeAscii(value: string): boolean {
    this.#reserve(value.length + 1);
    const bytes = this.#bytes;
    const start = this.#position;
    for (let i = 0; i < value.length; i++) {
      const code = value.charCodeAt(i);
      if (code >= 0x80) return false;
      bytes[start + 1 + i] = code;
    }
    bytes[start] = value.length;
    this.#position = start + 1 + value.length;
    return true;
  }

  #reserve(count: number): void {
    if (this.#position + count > this.#bytes.length) this.#grow(count);
  }

  #grow(count: number): void {
    const { length } = this;
    const grown = new Uint8Array(Math.max(length + count + SPARE_BYTES, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(this.#start, this.#position));
    this.#bytes = grown;
    this.#start = 0;
    this.#position = length;
  }
}
