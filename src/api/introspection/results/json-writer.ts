import { writeUtf8 } from "#base/utf8";

const encoder = new TextEncoder();

/** Longer strings use the built-in encoder, which costs more per call but less per character. */
const SHORT_LENGTH_MAX = 200;
/** Buffer space is reserved for this many bytes of a value at a time. */
const STEP_BYTES = 64 * 1024;
const SPARE_BYTES_MAX = 1024 * 1024;
const [QUOTE, BACKSLASH, COMMA, ZERO] = [0x22, 0x5c, 0x2c, 0x30];
/** The JSON escape of each control character. */
const ESCAPES = Array.from({ length: 0x20 }, (_none, code) =>
  JSON.stringify(String.fromCharCode(code)).slice(1, -1),
);
const ESCAPE_BYTES_MAX = 6;
/** Lookup tables with the output characters for each byte, packed into one little-endian number. */
const HEX = wordsOf((byte) => byte.toString(16).padStart(2, "0"));
const IN_STRING = wordsOf((byte) => String.fromCharCode(byte).replace(/["\\]/, "\\$&"));
const LISTED = wordsOf((byte) => `${byte},`);

function wordsOf(print: (byte: number) => string): Uint32Array {
  return Uint32Array.from({ length: 256 }, (_none, byte) =>
    Buffer.from(print(byte).padEnd(4, "\0"), "latin1").readUint32LE(),
  );
}

/**
 * A frequently written text, stored as 32-bit words. Writing those is cheaper than a call that
 * copies bytes.
 */
export interface JsonLiteral {
  readonly words: readonly number[];
  readonly length: number;
}

export function toJsonLiteral(text: string): JsonLiteral {
  const bytes = Buffer.from(`${text}\0\0\0`);
  const words = Array.from({ length: bytes.length >> 2 }, (_none, at) => bytes.readInt32LE(4 * at));
  return { words, length: bytes.length - 3 };
}

/** Writes the same JSON as `JSON.stringify`, directly as UTF-8 and without intermediate strings. */
export class JsonWriter {
  /** Extra capacity that the next buffer gets beyond what is needed. */
  #spareBytes: number;
  #bytes = new Uint8Array(0);
  #view = new DataView(this.#bytes.buffer);
  /** The start of the current result. Bytes before it belong to earlier results. */
  #start = 0;
  #end = 0;

  constructor(firstBytes: number) {
    this.#spareBytes = firstBytes;
  }

  get length(): number {
    return this.#end - this.#start;
  }

  /**
   * Returns the bytes written since the last call. The result shares its buffer with other results.
   */
  take(): Uint8Array {
    const result = this.#bytes.subarray(this.#start, this.#end);
    this.#start = this.#end;
    return result;
  }

  /** Reuses the memory of earlier results, which must no longer be read. */
  rewind(): void {
    this.#start = 0;
    this.#end = 0;
  }

  /** Writes ASCII as it is. */
  ascii(text: string): this {
    const bytes = this.#reserve(text.length);
    let end = this.#end;
    for (let at = 0; at < text.length; at++) bytes[end++] = text.charCodeAt(at);
    this.#end = end;
    return this;
  }

  #raw(value: Uint8Array): this {
    this.#reserve(value.length).set(value, this.#end);
    this.#end += value.length;
    return this;
  }

  literal({ words, length }: JsonLiteral): this {
    this.#reserve(length + 3);
    const view = this.#view;
    const end = this.#end;
    for (let at = 0; at < words.length; at++)
      view.setInt32(end + 4 * at, words[at] as number, true);
    this.#end += length;
    return this;
  }

  /** Writes a copy of the bytes between two offsets of the current result. */
  repeat(from: number, to: number): this {
    this.#reserve(to - from + 3);
    const view = this.#view;
    const last = this.#start + to;
    const shift = this.#end - this.#start - from;
    for (let at = this.#start + from; at < last; at += 4) {
      view.setInt32(at + shift, view.getInt32(at, true), true);
    }
    this.#end += to - from;
    return this;
  }

  number(value: number): this {
    if (value >>> 0 !== value) return this.ascii(String(value));
    const bytes = this.#reserve(10);
    let end = this.#end + 1;
    for (let bound = 10; bound <= value; bound *= 10) end++;
    for (let at = end, rest = value; at > this.#end; rest = (rest / 10) >>> 0) {
      bytes[--at] = ZERO + (rest % 10);
    }
    this.#end = end;
    return this;
  }

  string(text: string): this {
    if (text.length <= SHORT_LENGTH_MAX && this.#plainString(text)) return this;
    return this.#raw(encoder.encode(JSON.stringify(text)));
  }

  /** Writes valid UTF-8 as a string. */
  utf8(text: Uint8Array): this {
    this.ascii('"');
    for (let at = 0, length = text.length; at < length;) {
      const last = Math.min(length, at + STEP_BYTES);
      this.#reserve((last - at) * ESCAPE_BYTES_MAX);
      const view = this.#view;
      let end = this.#end;
      for (; at < last; at++) {
        const byte = text[at] as number;
        const written = IN_STRING[byte] as number;
        view.setUint16(end, written, true);
        end += written > 0xff ? 2 : 1;
        if (byte < 0x20) end = this.#escape(byte, end - 1);
      }
      this.#end = end;
    }
    return this.ascii('"');
  }

  /** Writes bytes as a string of hexadecimal digits. */
  hex(value: Uint8Array): this {
    this.ascii('"').#reserve(2 * value.length);
    const view = this.#view;
    let end = this.#end;
    for (let at = 0; at < value.length; at++, end += 2) {
      view.setUint16(end, HEX[value[at] as number] as number, true);
    }
    this.#end = end;
    return this.ascii('"');
  }

  /** Writes plain data; bytes become a list of numbers. */
  value(value: unknown): this {
    if (typeof value === "string") return this.string(value);
    if (typeof value === "number") return this.number(value);
    if (typeof value !== "object" || value === null) return this.ascii(String(value));
    if (value instanceof Uint8Array) return this.#numbers(value);
    if (Array.isArray(value)) {
      this.ascii("[");
      for (const item of value) this.value(item).ascii(",");
      return this.close("]");
    }
    this.ascii("{");
    for (const key in value) {
      const member = (value as Record<string, unknown>)[key];
      if (member !== undefined) this.string(key).ascii(":").value(member).ascii(",");
    }
    return this.close("}");
  }

  /** Writes the escape of a control character at an offset, and returns the offset after it. */
  #escape(code: number, at: number): number {
    return writeUtf8(ESCAPES[code] as string, this.#bytes, at);
  }

  #numbers(value: Uint8Array): this {
    this.ascii("[").#reserve(4 * value.length);
    const view = this.#view;
    let end = this.#end;
    for (let at = 0; at < value.length; at++) {
      const byte = value[at] as number;
      view.setUint32(end, LISTED[byte] as number, true);
      end += byte < 10 ? 2 : byte < 100 ? 3 : 4;
    }
    this.#end = end;
    return this.close("]");
  }

  /** Ends an array or object, overwriting its trailing comma. */
  close(bracket: string): this {
    if (this.#bytes[this.#end - 1] === COMMA) this.#end--;
    return this.ascii(bracket);
  }

  /**
   * Writes a string that needs no encoding. Returns false, with nothing written, if a character is
   * not ASCII or needs an escape.
   */
  #plainString(text: string): boolean {
    const bytes = this.#reserve(text.length + 2);
    let end = this.#end;
    bytes[end++] = QUOTE;
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code < 0x20 || code >= 0x80) return false;
      if (code === QUOTE || code === BACKSLASH) return false;
      bytes[end++] = code;
    }
    bytes[end++] = QUOTE;
    this.#end = end;
    return true;
  }

  #reserve(count: number): Uint8Array {
    if (this.#end + count > this.#bytes.length) {
      this.#renew(2 * this.length + count + this.#spareBytes);
      this.#spareBytes = Math.min(4 * this.#spareBytes, SPARE_BYTES_MAX);
    }
    return this.#bytes;
  }

  /** Moves the current result into a new buffer. */
  #renew(size: number): void {
    const { length } = this;
    // Allocate without zeroing, and outside Node's buffer pool, since the buffer may be transferred
    // to another thread.
    const bytes = new Uint8Array(Buffer.allocUnsafeSlow(size).buffer);
    bytes.set(this.#bytes.subarray(this.#start, this.#end));
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
    this.#start = 0;
    this.#end = length;
  }
}
