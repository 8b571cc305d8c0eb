import duckdb, { type Vector } from "@duckdb/node-bindings";

/**
 * The size of DuckDB's string descriptor (`duckdb_string_t`) in 32-bit words. The first word is the
 * length. The other three hold a short string inline, or a longer string's first four bytes and its
 * address.
 */
const HANDLE_WORDS = 4;
const HANDLE_BYTES = 4 * HANDLE_WORDS;
const INLINE_BYTES_MAX = 12;
/**
 * Values up to this length are copied into the shared buffer. A longer value gets its own call into
 * DuckDB, which costs less than the copy.
 */
export const JOINED_LENGTH_MAX = 1_024;
/** Up to this length, a loop copies a text faster than native code does. */
const LOOPED_LENGTH_MAX = 64;
const UTF8_BYTES_PER_UNIT = 3;
const TWO_TO_32 = 2 ** 32;
const NO_HANDLE = new ArrayBuffer(HANDLE_BYTES);

/**
 * Collects the text or binary values of one column. A native call per value would be slow, so
 * DuckDB gets all values concatenated into one buffer, plus a string descriptor for each value that
 * points into it.
 */
export class TextBuffer {
  /**
   * The `duckdb_string_t` of each row. Until `moveTo`, it holds an offset in `#joined` instead of
   * an address.
   */
  readonly #handles: Uint32Array<ArrayBuffer>;
  readonly #long = new Map<number, string | Uint8Array>();
  #joined = Buffer.alloc(0);
  #view = new DataView(this.#joined.buffer);
  #length = 0;
  #lastText: string | undefined;
  #lastRow = 0;

  constructor(rowsMax: number) {
    this.#handles = new Uint32Array(rowsMax * HANDLE_WORDS);
  }

  setText(row: number, text: string): void {
    if (text.length > JOINED_LENGTH_MAX) this.#long.set(row, text);
    else if (text === this.#lastText) this.#repeatLast(row);
    else {
      this.#lastText = text;
      this.#lastRow = row;
      this.#reserve(text.length * UTF8_BYTES_PER_UNIT);
      this.#endValue(row, this.#write(text));
    }
  }

  /** Sets a row to a binary or UTF-8 value. The bytes must not change before `moveTo`. */
  setBytes(row: number, bytes: Uint8Array): void {
    if (bytes.length > JOINED_LENGTH_MAX) this.#long.set(row, bytes);
    else {
      this.#reserve(bytes.length);
      this.#joined.set(bytes, this.#length);
      this.#endValue(row, bytes.length);
    }
  }

  /** Moves the values into a vector of the engine, and empties this buffer. */
  moveTo(vector: Vector, rowCount: number): void {
    if (this.#length > 0) this.#moveJoined(vector, rowCount);
    duckdb.copy_data_to_vector(vector, 0, this.#handles.buffer, 0, rowCount * HANDLE_BYTES);
    for (const [row, value] of this.#long) {
      if (typeof value === "string") duckdb.vector_assign_string_element(vector, row, value);
      else duckdb.vector_assign_string_element_len(vector, row, value);
    }
    this.#handles.fill(0, 0, rowCount * HANDLE_WORDS);
    this.#long.clear();
    this.#length = 0;
    this.#lastText = undefined;
  }

  #moveJoined(vector: Vector, rowCount: number): void {
    duckdb.copy_data_to_vector(vector, 0, NO_HANDLE, 0, HANDLE_BYTES);
    duckdb.vector_assign_string_element_len(vector, 0, this.#joined.subarray(0, this.#length));
    const handle = new Uint8Array(duckdb.vector_get_data(vector, HANDLE_BYTES));
    const [length, , low = 0, high = 0] = new Uint32Array(handle.buffer);
    if (length !== this.#length) throw new Error("A text for the SQL engine is not valid UTF-8");
    const handles = this.#handles;
    for (let at = 0; at < rowCount * HANDLE_WORDS; at += HANDLE_WORDS) {
      if ((handles[at] as number) <= INLINE_BYTES_MAX) continue;
      const address = low + (handles[at + 2] as number);
      handles[at + 2] = address;
      handles[at + 3] = address < TWO_TO_32 ? high : high + 1;
    }
  }

  #repeatLast(row: number): void {
    const handles = this.#handles;
    const from = this.#lastRow * HANDLE_WORDS;
    for (let word = 0; word < HANDLE_WORDS; word++) {
      handles[row * HANDLE_WORDS + word] = handles[from + word] as number;
    }
  }

  /** Writes a text after the joined values, and returns its length in bytes. */
  #write(text: string): number {
    const joined = this.#joined;
    const start = this.#length;
    const { length } = text;
    if (length > LOOPED_LENGTH_MAX) return joined.write(text, start);
    for (let at = 0; at < length; at++) {
      const code = text.charCodeAt(at);
      if (code >= 0x80) return joined.write(text, start);
      joined[start + at] = code;
    }
    return length;
  }

  /** Builds the handle of the value that was just written after the joined values. */
  #endValue(row: number, byteCount: number): void {
    const handles = this.#handles;
    const view = this.#view;
    const start = this.#length;
    const at = row * HANDLE_WORDS;
    if (byteCount > INLINE_BYTES_MAX) {
      handles[at + 2] = start;
      this.#length += byteCount;
    } else {
      // DuckDB compares all 16 bytes of an inlined string, so its unused bytes must be zero.
      for (let i = 0; i < INLINE_BYTES_MAX; i += 4) view.setUint32(start + byteCount + i, 0);
      handles[at + 2] = view.getUint32(start + 4, true);
      handles[at + 3] = view.getUint32(start + 8, true);
    }
    handles[at] = byteCount;
    handles[at + 1] = view.getUint32(start, true);
  }

  #reserve(byteCount: number): void {
    const needed = this.#length + byteCount + INLINE_BYTES_MAX;
    if (needed <= this.#joined.length) return;
    const grown = Buffer.allocUnsafeSlow(2 * needed);
    this.#joined.copy(grown, 0, 0, this.#length);
    this.#joined = grown;
    this.#view = new DataView(grown.buffer);
  }
}
