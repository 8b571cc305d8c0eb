import type { DuckDBAppender } from "@duckdb/node-api";
import { DuckDBDataChunk } from "@duckdb/node-api";
import duckdb from "@duckdb/node-bindings";
import type { Cell, TableContext } from "../table.ts";
import { type BufferedColumn, CHUNK_ROWS, ColumnBuffer } from "./column-buffer.ts";

/**
 * `append` flushes after this many bytes of text and binary values, because the memory limit covers
 * the table but not the appender's buffer.
 */
const HELD_BYTES_MAX = 8 * 1024 * 1024;

interface Memory {
  readonly chunk: DuckDBDataChunk;
  readonly buffers: readonly ColumnBuffer[];
}

/**
 * Buffers (several megabytes) of closed appenders, for reuse by the next appender with the same
 * columns.
 */
const spareMemory = new WeakMap<readonly BufferedColumn[], Memory>();

/** Appends rows to a table of the engine, some thousands at a time. */
export class RowAppender {
  readonly #appender: DuckDBAppender;
  readonly #columns: readonly BufferedColumn[];
  readonly #chunk: DuckDBDataChunk;
  readonly #buffers: readonly ColumnBuffer[];
  #rowCount = 0;

  /** @param columns all columns of the table, in their order */
  constructor(appender: DuckDBAppender, columns: readonly BufferedColumn[]) {
    this.#appender = appender;
    this.#columns = columns;
    const { chunk, buffers } = spareMemory.get(columns) ?? {
      chunk: DuckDBDataChunk.create(columns.map((_column, index) => appender.columnType(index))),
      buffers: columns.map((column) => new ColumnBuffer(column)),
    };
    spareMemory.delete(columns);
    this.#chunk = chunk;
    this.#buffers = buffers;
  }

  /** Sets a value of the current row. */
  set(column: number, cell: Cell): void {
    if (cell !== undefined && cell !== null) this.#buffers[column]?.set(this.#rowCount, cell);
  }

  /** Appends whole rows, given by column. */
  append(columns: readonly (readonly Cell[])[]): void {
    const count = columns[0]?.length ?? 0;
    for (let from = 0; from < count;) {
      const taken = Math.min(count - from, CHUNK_ROWS - this.#rowCount);
      for (const [index, buffer] of this.#buffers.entries()) {
        const cells = columns[index] ?? [];
        for (let row = 0; row < taken; row++) {
          const cell = cells[from + row];
          if (cell !== undefined && cell !== null) buffer.set(this.#rowCount + row, cell);
        }
      }
      from += taken;
      this.#rowCount += taken;
      if (this.#rowCount === CHUNK_ROWS) this.#appendChunk();
    }
    const bytes = this.#buffers.reduce((sum, { byteCount }) => sum + byteCount, 0);
    if (bytes >= HELD_BYTES_MAX) this.flush();
  }

  endRow(): void {
    this.#rowCount++;
    if (this.#rowCount === CHUNK_ROWS) this.#appendChunk();
  }

  /** Moves the rows so far from memory into the table. */
  flush(): void {
    this.#appendChunk();
    this.#appender.flushSync();
    for (const buffer of this.#buffers) buffer.byteCount = 0;
  }

  /** Flushes all rows into the table, and closes the appender. */
  close(): void {
    this.#appendChunk();
    this.#appender.closeSync();
    for (const buffer of this.#buffers) buffer.byteCount = 0;
    spareMemory.set(this.#columns, { chunk: this.#chunk, buffers: this.#buffers });
  }

  #appendChunk(): void {
    if (this.#rowCount === 0) return;
    const { chunk } = this.#chunk;
    duckdb.data_chunk_set_size(chunk, this.#rowCount);
    for (const [index, buffer] of this.#buffers.entries()) {
      buffer.moveTo(duckdb.data_chunk_get_vector(chunk, index), this.#rowCount);
    }
    this.#appender.appendDataChunk(this.#chunk);
    duckdb.data_chunk_reset(chunk);
    this.#rowCount = 0;
  }
}

/**
 * Compiles a function that sets the cells of a row, from column `first` on. It has a statement for
 * each column, so V8 can inline the columns' functions, which it cannot do in a loop over them.
 */
export function compileCellSetter<Row>(
  columns: readonly { readonly value: (row: Row, context: TableContext) => Cell }[],
  first: number,
): (appender: RowAppender, row: Row, context: TableContext) => void {
  const names = columns.map((_column, at) => `value${at}`);
  const statements = names.map(
    (name, at) =>
      `if ((cell = ${name}(row, context)) !== undefined) appender.set(${first + at}, cell);`,
  );
  const source = `return (appender, row, context) => { let cell; ${statements.join("\n")} };`;
  return new Function(...names, source)(...columns.map(({ value }) => value));
}
