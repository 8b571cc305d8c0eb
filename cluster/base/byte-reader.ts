import { copyBytes, ON_HEAP_BYTES_MAX } from "./copy-bytes.ts";

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const SHORT_STRING_LENGTH = 48;
/** Holds a reusable array of character codes for each length of a short string. */
const CODES_BY_LENGTH = Array.from({ length: SHORT_STRING_LENGTH + 1 }, (_, length) =>
  Array.from({ length }, () => 0),
);

/**
 * Thrown for bytes or JSON that violate their format, because of damage, a newer format or a faulty
 * peer.
 */
export class WireFormatError extends Error {
  override readonly name = "WireFormatError";
}

/** Decodes strict UTF-8; throws `WireFormatError`. */
export function decodeUtf8(bytes: Uint8Array): string {
  try {
    return decoder.decode(bytes);
  } catch (error) {
    throw new WireFormatError("A string is not valid UTF-8", { cause: error });
  }
}

/**
 * The weight of a decoded object in the limit on a message's list items (`itemsMax`). A number or a
 * string weighs one.
 */
const OBJECT_COST = 10;

/** Reads protobuf from a buffer that it does not copy. All methods throw `WireFormatError`. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #itemsMax: number;
  #position = 0;
  #end: number;
  #itemCost = 0;

  /**
   * @param itemsMax the most items that a message's lists may hold in total. An object counts as
   *   ten items, since two encoded bytes can take a hundred in memory. Stored data needs no limit:
   *   it was checked when it was received.
   */
  constructor(bytes: Uint8Array, itemsMax = Number.POSITIVE_INFINITY) {
    this.#bytes = bytes;
    this.#itemsMax = itemsMax;
    this.#end = bytes.length;
  }

  /** Index of the next byte. */
  get position(): number {
    return this.#position;
  }

  /** True while fields are left in the current message. */
  get hasMore(): boolean {
    return this.#position < this.#end;
  }

  /** Enters a nested message; pass the result to `leave` after its last field. */
  enter(): number {
    const outerEnd = this.#end;
    const length = this.readVarint();
    this.#end = this.#position + length;
    if (this.#end > outerEnd) throw new WireFormatError("A nested message ends early");
    return outerEnd;
  }

  /** Leaves a nested message, and continues in the enclosing message. */
  leave(outerEnd: number): void {
    if (this.#position !== this.#end) throw new WireFormatError("A field ends early");
    this.#end = outerEnd;
  }

  /** Counts a number or string in a list, and throws if the message then exceeds its item limit. */
  countItem(): void {
    if (++this.#itemCost > this.#itemsMax) this.#refuseItems();
  }

  /** Counts an object in a list, and throws if the message then exceeds its item limit. */
  countObject(): void {
    this.#itemCost += OBJECT_COST;
    if (this.#itemCost > this.#itemsMax) this.#refuseItems();
  }

  /** Reads a tag, which is the field number times eight, plus the wire type; refuses number 0. */
  readTag(): number {
    const tag = this.readUint32();
    if (tag < 8) throw new WireFormatError("A field number is zero");
    return tag;
  }

  /** Reads an unsigned varint. Throws if it exceeds `Number.MAX_SAFE_INTEGER`. */
  readVarint(): number {
    const first = this.#bytes[this.#position] as number;
    if (first < 0x80) {
      this.#position++;
      return first;
    }
    const value = this.#readLong();
    if (Number.isSafeInteger(value)) return value;
    throw new WireFormatError("A varint is not a safe integer");
  }

  /** Reads an unsigned varint, and clamps it to `Number.MAX_SAFE_INTEGER`. */
  readUint64(): number {
    return Math.min(this.#readLong(), Number.MAX_SAFE_INTEGER);
  }

  /** Reads a varint and keeps its lower 32 bits, as every protobuf library does. */
  readUint32(): number {
    const bytes = this.#bytes;
    const first = bytes[this.#position] as number;
    if (first < 0x80) {
      this.#position++;
      return first;
    }
    let value = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = bytes[this.#position++];
      if (byte === undefined) throw new WireFormatError("A varint ends early");
      if (shift < 32) value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value >>> 0;
    }
    throw new WireFormatError("A varint is longer than ten bytes");
  }

  /**
   * Reads a length and returns that many bytes: a view, or a copy if the whole input is at most
   * `ON_HEAP_BYTES_MAX` bytes.
   */
  readBytes(): Uint8Array {
    const length = this.readVarint();
    const start = this.#position;
    this.#advance(length);
    const bytes = this.#bytes;
    if (bytes.length <= ON_HEAP_BYTES_MAX) return copyBytes(bytes, start, start + length);
    return bytes.subarray(start, start + length);
  }

  /** Reads a length and decodes that many bytes as UTF-8. */
  readString(): string {
    const length = this.readVarint();
    const start = this.#position;
    this.#advance(length);
    const end = start + length;
    if (length <= SHORT_STRING_LENGTH) {
      return this.#readShort(start, end);
    }
    return decodeUtf8(this.#bytes.subarray(start, end));
  }

  /**
   * Decodes ASCII with a single `fromCharCode`, which makes a flat string. Each concatenation would
   * allocate an object that must be flattened later.
   */
  #readShort(start: number, end: number): string {
    const bytes = this.#bytes;
    const codes = CODES_BY_LENGTH[end - start] as number[];
    let bits = 0;
    for (let i = 0; i < codes.length; i++) {
      const byte = bytes[start + i] as number;
      bits |= byte;
      codes[i] = byte;
    }
    return bits < 0x80 ? String.fromCharCode(...codes) : decodeUtf8(bytes.subarray(start, end));
  }

  /** Skips the value of an unknown field. */
  skip(tag: number): void {
    const wireType = tag & 7;
    if (wireType === 0) this.#readLong();
    else if (wireType === 1) this.#advance(8);
    else if (wireType === 2) this.#advance(this.readVarint());
    else if (wireType === 5) this.#advance(4);
    else throw new WireFormatError(`Unknown wire type ${wireType}`);
  }

  /** Returns a view of the bytes that were read since the reader was at `position`. */
  readSince(position: number): Uint8Array {
    return this.#bytes.subarray(position, this.#position);
  }

  /** Reads a varint of up to ten bytes. Values beyond the safe integers lose precision. */
  #readLong(): number {
    const bytes = this.#bytes;
    let value = 0;
    let scale = 1;
    for (let i = 0; i < 10; i++) {
      const byte = bytes[this.#position++];
      if (byte === undefined) throw new WireFormatError("A varint ends early");
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
      scale *= 128;
    }
    throw new WireFormatError("A varint is longer than ten bytes");
  }

  #advance(count: number): void {
    this.#position += count;
    if (this.#position > this.#end) throw new WireFormatError("A field ends early");
  }

  #refuseItems(): never {
    throw new WireFormatError(
      `the lists of a message hold more than ${this.#itemsMax} numbers and texts, ` +
        `or ${this.#itemsMax / OBJECT_COST} objects`,
    );
  }
}
