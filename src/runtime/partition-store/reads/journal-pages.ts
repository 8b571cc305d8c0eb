import { decode } from "#base/wire-codec";
import type { InvocationId, JournalEntry, JournalSize } from "#core/model/index";
import { journalChunkCodec } from "#core/records/row-codec";
import type { KeyValueReader } from "#engine";
import {
  invocationKey,
  keyAfter,
  numberedInvocationKey,
  numberOfInvocationKey,
  prefixEnd,
} from "../keys.ts";
import { journalEntriesInRow } from "../rows/ended-rows.ts";
import { AdaptivePageSize, readRangeInPages } from "./large-rows.ts";

const PAGE_ROWS_MAX = 256;
const FIRST_ROWS = 8;
/**
 * Many journals are read at once, and each read holds a page while it fetches the next. Small pages
 * keep that within the 1 MiB that the invoker counts for a read. They also become garbage before V8
 * moves them to its old generation, where hundreds of megabytes would wait for a full collection.
 */
const PAGE_BYTES = 256 * 1024;

/** The entries of one stored row of a journal. */
export interface JournalRow {
  /** The index of the row's first entry. */
  readonly first: number;
  readonly entries: readonly JournalEntry[];
}

/** Reads the journals of a partition from the engine, and holds one page of rows at a time. */
export class StoredJournals {
  readonly #reader: KeyValueReader;
  readonly #prefixes: Readonly<Record<"journal" | "invocation", Uint8Array>>;

  constructor(reader: KeyValueReader, prefixes: Record<"journal" | "invocation", Uint8Array>) {
    this.#reader = reader;
    this.#prefixes = prefixes;
  }

  /** Yields a journal's rows in order, from the one that has the entry with the index `from`. */
  async *rows(id: InvocationId, from = 0): AsyncIterable<JournalRow> {
    const all = invocationKey(this.#prefixes.journal, id);
    let start = all;
    if (from > 0) {
      const end = keyAfter(numberedInvocationKey(this.#prefixes.journal, id, from));
      const [row] = await this.#reader.scan({ start, end }, LAST_KEY);
      start = row?.key ?? start;
    }
    const size = new AdaptivePageSize(PAGE_ROWS_MAX, FIRST_ROWS, PAGE_BYTES);
    const paging = { size, isUneven: true };
    for await (const page of readRangeInPages(
      this.#reader,
      { start, end: prefixEnd(all) },
      paging,
    )) {
      for (const { key, value } of page) {
        yield { first: numberOfInvocationKey(key), entries: entriesIn(value) };
      }
    }
  }

  /**
   * Reads a journal that fits into a first page by point lookups, which are cheaper than a scan.
   * Resolves with undefined if it is larger, or if the rows do not end at the expected length.
   */
  async fewRows(id: InvocationId, size?: JournalSize): Promise<JournalRow[] | undefined> {
    const { length = 0, bytes = Number.POSITIVE_INFINITY } = size ?? {};
    const isSmall = length === 1 || (length > 1 && length <= FIRST_ROWS && bytes <= PAGE_BYTES);
    if (!isSmall) return undefined;
    const keyOf = (_: unknown, at: number) => numberedInvocationKey(this.#prefixes.journal, id, at);
    const values = await this.#reader.getMany(Array.from({ length }, keyOf));
    const rows = values.flatMap((value, first) =>
      value === undefined ? [] : { first, entries: entriesIn(value) },
    );
    const last = rows.at(-1);
    return last !== undefined && last.first + last.entries.length === length ? rows : undefined;
  }

  /** Reads a short journal that is stored in the row of its ended invocation. */
  async inInvocationRow(id: InvocationId): Promise<readonly JournalEntry[]> {
    const row = await this.#reader.get(invocationKey(this.#prefixes.invocation, id));
    return row === undefined ? [] : journalEntriesInRow(row);
  }
}

const LAST_KEY = { reverse: true, limit: 1, keysOnly: true };

function entriesIn(row: Uint8Array): readonly JournalEntry[] {
  return decode(journalChunkCodec, row).entries;
}
