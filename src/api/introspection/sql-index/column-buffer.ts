import duckdb, { type Vector } from "@duckdb/node-bindings";
import type { Cell } from "../table.ts";
import type { ColumnStorageType, SqlIndexColumn } from "./index-columns.ts";
import { TextBuffer } from "./text-buffer.ts";

/** The number of rows in one DuckDB data chunk, the unit in which rows are appended. */
export const CHUNK_ROWS = 2_048;

/**
 * The memory layout of a column. `bytes` and `interval` occur only in tables that are filled for a
 * query, not in the SQL index.
 */
export interface BufferedColumn extends Pick<SqlIndexColumn, "words"> {
  readonly form: ColumnStorageType | "bytes" | "interval";
}

/** The size of a value in bytes. Values without a fixed size are in a `TextBuffer`. */
const WIDTHS: Readonly<Record<BufferedColumn["form"], number>> = {
  bytes: 0,
  text: 0,
  interval: 16,
  word: 1,
  boolean: 1,
  uint32: 4,
  uint64: 8,
  micros: 8,
};
const MICROS_PER_MILLI = 1_000;
const TWO_TO_32 = 2 ** 32;

/** Collects the values of one column in the engine's layout, so that one call copies them all. */
export class ColumnBuffer {
  readonly #form: BufferedColumn["form"];
  readonly #view: DataView<ArrayBuffer>;
  readonly #valid = new Uint8Array(CHUNK_ROWS / 8);
  readonly #numbers: ReadonlyMap<unknown, number>;
  readonly #texts: TextBuffer | undefined;
  #validCount = 0;
  #lastWord: Cell;
  #lastNumber = 0;
  /** The total length of the text and binary values added since the caller last reset this to 0. */
  byteCount = 0;

  constructor({ form, words }: BufferedColumn) {
    this.#form = form;
    this.#view = new DataView(new ArrayBuffer(CHUNK_ROWS * WIDTHS[form]));
    this.#numbers = new Map(words.map((word, index) => [word, index]));
    this.#texts = WIDTHS[form] === 0 ? new TextBuffer(CHUNK_ROWS) : undefined;
  }

  /** Sets the value of a row, at most once for each row. A row that is not set is null. */
  set(row: number, cell: NonNullable<Cell>): void {
    this.#valid[row >> 3] = (this.#valid[row >> 3] as number) | (1 << (row & 7));
    this.#validCount++;
    if (this.#texts !== undefined) {
      this.#setText(this.#texts, row, cell);
      return;
    }
    switch (this.#form) {
      case "uint32":
        this.#view.setUint32(row * 4, Number(cell), true);
        break;
      case "micros":
        // Convert to microseconds, and drop any fraction of a millisecond.
        this.#setSafe(row, Math.floor(cell as number) * MICROS_PER_MILLI);
        break;
      case "word":
        this.#view.setUint8(row, this.#numberOf(cell));
        break;
      case "uint64":
        if (typeof cell === "bigint") this.#view.setBigUint64(row * 8, cell, true);
        else this.#setSafe(row, cell as number);
        break;
      case "boolean":
        this.#view.setUint8(row, cell === true ? 1 : 0);
        break;
      case "interval":
        // A DuckDB interval has months, days and then microseconds. Only the microseconds are set.
        this.#setSafe(2 * row + 1, Math.floor(cell as number) * MICROS_PER_MILLI);
    }
  }

  /** Moves the values into a vector of the engine, and empties this buffer. */
  moveTo(vector: Vector, rowCount: number): void {
    if (this.#texts !== undefined) this.#texts.moveTo(vector, rowCount);
    else duckdb.copy_data_to_vector(vector, 0, this.#view.buffer, 0, rowCount * WIDTHS[this.#form]);
    // The engine copies a vector faster if it has no mask for nulls.
    if (this.#validCount < rowCount) {
      duckdb.vector_ensure_validity_writable(vector);
      const validBytes = Math.ceil(rowCount / 64) * 8;
      duckdb.copy_data_to_vector_validity(vector, 0, this.#valid.buffer, 0, validBytes);
    }
    this.#validCount = 0;
    this.#valid.fill(0);
  }

  #setText(texts: TextBuffer, row: number, cell: Cell): void {
    if (typeof cell === "string") {
      this.byteCount += cell.length;
      texts.setText(row, cell);
    } else if (cell instanceof Uint8Array) {
      this.byteCount += cell.length;
      texts.setBytes(row, cell);
    } else this.#setText(texts, row, `[${String(cell)}]`);
  }

  #numberOf(word: Cell): number {
    if (word !== this.#lastWord) {
      this.#lastWord = word;
      this.#lastNumber = this.#numbers.get(word) ?? 0;
    }
    return this.#lastNumber;
  }

  #setSafe(row: number, value: number): void {
    this.#view.setUint32(row * 8, value >>> 0, true);
    this.#view.setInt32(row * 8 + 4, Math.floor(value / TWO_TO_32), true);
  }
}
