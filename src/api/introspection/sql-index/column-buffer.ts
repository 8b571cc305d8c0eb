import duckdb, { type Vector } from "@duckdb/node-bindings";
import type { Cell } from "../table.ts";
import type { SqlIndexColumn, StoredForm } from "./index-columns.ts";

/** Rows that the engine takes at a time. */
export const CHUNK_ROWS = 2_048;

/** How a column is laid out; tables that are filled for a query have two more forms. */
export interface BufferedColumn extends Pick<SqlIndexColumn, "words"> {
  readonly form: StoredForm | "bytes" | "interval";
}

const HANDLE_BYTES = 16;
const HANDLE_WORDS = HANDLE_BYTES / 4;
const WIDTHS: Readonly<Record<BufferedColumn["form"], number>> = {
  bytes: HANDLE_BYTES,
  interval: 16,
  text: HANDLE_BYTES,
  word: 1,
  boolean: 1,
  uint32: 4,
  uint64: 8,
  micros: 8,
};
const MICROS_PER_MILLI = 1_000;
const TWO_TO_32 = 2 ** 32;
/** A column whose texts do not repeat is not searched for repetitions. */
const TRIAL_ROWS = 64;
/** Rows of a chunk whose texts repeat, and for each an earlier row with the same text. */
const repeatedRows = new Uint16Array(CHUNK_ROWS);
const sameRows = new Uint16Array(CHUNK_ROWS);

/**
 * Values of one column on their way into the engine, in its own layout: a hundred bytes of a number
 * column are copied at once, and a text that repeats is stored once.
 */
export class ColumnBuffer {
  /** Length of all texts and bytes so far. */
  byteCount = 0;
  readonly #column: BufferedColumn;
  readonly #bytes: Uint8Array<ArrayBuffer>;
  readonly #view: DataView;
  readonly #valid = new Uint8Array(CHUNK_ROWS / 8);
  readonly #numbers: ReadonlyMap<unknown, number>;
  readonly #texts: (string | undefined)[] = [];
  readonly #blobs: (Uint8Array | undefined)[] = [];

  constructor(column: BufferedColumn) {
    this.#column = column;
    this.#bytes = new Uint8Array(CHUNK_ROWS * WIDTHS[column.form]);
    this.#view = new DataView(this.#bytes.buffer);
    this.#numbers = new Map(column.words.map((word, index) => [word, index]));
  }

  set(row: number, cell: Cell): void {
    if (cell === undefined || cell === null) return;
    this.#valid[row >> 3] = (this.#valid[row >> 3] as number) | (1 << (row & 7));
    switch (this.#column.form) {
      case "text":
      case "bytes":
        this.byteCount += (cell as string | Uint8Array).length ?? 0;
        if (typeof cell === "string") this.#texts[row] = cell;
        else if (cell instanceof Uint8Array) this.#blobs[row] = cell;
        else this.#texts[row] = `[${String(cell)}]`;
        break;
      case "interval":
        // Months and days, which come first, stay 0.
        this.#setSafe(2 * row + 1, Math.floor(cell as number) * MICROS_PER_MILLI);
        break;
      case "word":
        this.#bytes[row] = this.#numbers.get(cell) ?? 0;
        break;
      case "boolean":
        this.#bytes[row] = cell === true ? 1 : 0;
        break;
      case "uint32":
        this.#view.setUint32(row * 4, Number(cell), true);
        break;
      case "uint64":
        this.#setUint64(row, cell as number | bigint);
        break;
      case "micros":
        // A fraction of a millisecond is not shown.
        this.#setSafe(row, Math.floor(cell as number) * MICROS_PER_MILLI);
    }
  }

  /** Moves the values of so many rows into a vector of the engine, and starts anew. */
  moveTo(vector: Vector, rowCount: number): void {
    if (this.#column.form === "text" || this.#column.form === "bytes") {
      this.#moveTexts(vector, rowCount);
      this.#moveBlobs(vector);
    } else {
      const byteCount = rowCount * WIDTHS[this.#column.form];
      duckdb.copy_data_to_vector(vector, 0, this.#bytes.buffer, 0, byteCount);
    }
    duckdb.vector_ensure_validity_writable(vector);
    const validBytes = Math.ceil(rowCount / 64) * 8;
    duckdb.copy_data_to_vector_validity(vector, 0, this.#valid.buffer, 0, validBytes);
    this.#valid.fill(0);
    this.#texts.length = 0;
  }

  #setUint64(row: number, value: number | bigint): void {
    if (typeof value === "bigint") this.#view.setBigUint64(row * 8, value, true);
    else this.#setSafe(row, value);
  }

  #setSafe(row: number, value: number): void {
    this.#view.setUint32(row * 8, value >>> 0, true);
    this.#view.setInt32(row * 8 + 4, Math.floor(value / TWO_TO_32), true);
  }

  #moveBlobs(vector: Vector): void {
    for (const [row, bytes] of this.#blobs.entries()) {
      if (bytes !== undefined) duckdb.vector_assign_string_element_len(vector, row, bytes);
    }
    this.#blobs.length = 0;
  }

  #moveTexts(vector: Vector, rowCount: number): void {
    const texts = this.#texts;
    if (texts.length === 0) return;
    const first = new Map<string, number>();
    let repeatedCount = 0;
    let foundCount = 0;
    for (let row = 0, before: string | undefined; row < rowCount; row++) {
      const text = texts[row];
      const isAsBefore = text === before;
      before = text;
      if (text === undefined) continue;
      const isSearched = !isAsBefore && (first.size < TRIAL_ROWS || foundCount > first.size);
      const same = isAsBefore ? row - 1 : isSearched ? first.get(text) : undefined;
      if (same === undefined) {
        if (isSearched) first.set(text, row);
        duckdb.vector_assign_string_element(vector, row, text);
        continue;
      }
      if (isSearched) foundCount++;
      repeatedRows[repeatedCount] = row;
      sameRows[repeatedCount++] = same;
    }
    if (repeatedCount > 0) this.#repeatHandles(vector, rowCount, repeatedCount);
  }

  #repeatHandles(vector: Vector, rowCount: number, repeatedCount: number): void {
    const byteCount = rowCount * HANDLE_BYTES;
    this.#bytes.set(duckdb.vector_get_data(vector, byteCount));
    const words = new Int32Array(this.#bytes.buffer);
    for (let i = 0; i < repeatedCount; i++) {
      const to = (repeatedRows[i] as number) * HANDLE_WORDS;
      const from = (sameRows[i] as number) * HANDLE_WORDS;
      for (let word = 0; word < HANDLE_WORDS; word++)
        words[to + word] = words[from + word] as number;
    }
    duckdb.copy_data_to_vector(vector, 0, this.#bytes.buffer, 0, byteCount);
  }
}
