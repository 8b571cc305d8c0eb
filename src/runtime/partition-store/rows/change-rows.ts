import { decode, encodeToSharedChunk } from "#base/wire-codec";
import { changeHeadCodec, changeRowCodec } from "#core/records/change-codec";
import {
  type ChangeLogHead,
  type ChangeRow,
  type ChangeTable,
  changeLogEndPosition,
} from "#core/state-machine/index";
import type { KeyValueReader, WriteBatch } from "#engine";
import { leadingUint64OfKey, prefixEnd, sequenceKey, TABLES, tablePrefix } from "../keys.ts";
import { rowAssertion } from "../tables/row-assertion.ts";
import type { StoredTable, TableContext } from "../tables/table-registry.ts";
import type { UndoLog } from "../tables/undo-log.ts";
import { WriteOnlyTable } from "../tables/write-only-table.ts";

/** A page of the change feed ends once it reaches this many bytes. */
const PAGE_BYTES = 512 * 1024;
const PAGE_ROWS = 2_000;
/**
 * Byte budget of one engine scan of the change feed. The scan's row limit is this budget divided by
 * the size of the largest change.
 */
const SCAN_BYTES = 8 * 1024 * 1024;

/** The change feed of a partition. Its head is in memory; readers get changes from the engine. */
export class ChangeFeedRows implements ChangeTable, StoredTable {
  head: ChangeLogHead | undefined;
  /** The number of the last change feed entry that is written to the engine. */
  writtenUpTo = 0;
  /** Called after each write that contains changes. */
  readonly listeners = new Set<() => void>();
  readonly #rows: WriteOnlyTable;
  readonly #undo: UndoLog;
  readonly #prefix: Uint8Array;
  readonly #headKey: Uint8Array;
  #reader: KeyValueReader | undefined;
  #collected: ChangeLogHead | undefined;

  constructor({ partitionId, undo, tables }: TableContext) {
    this.#undo = undo;
    this.#rows = new WriteOnlyTable(undo, rowAssertion(partitionId, "change"));
    this.#prefix = tablePrefix(partitionId, TABLES.change);
    this.#headKey = tablePrefix(partitionId, TABLES.changeHead);
    tables.add(this);
  }

  putHead(head: ChangeLogHead): void {
    const before = this.head;
    this.head = head;
    this.#undo.push(() => {
      this.head = before;
    });
  }

  add(row: ChangeRow): void {
    const key = () => sequenceKey(this.#prefix, row.number);
    this.#rows.add(`${row.number}`, key, () => encodeToSharedChunk(changeRowCodec, row));
  }

  removeUpTo(number: number): void {
    const start = sequenceKey(this.#prefix, (this.head?.start.number ?? 0) + 1);
    const range = { start, end: sequenceKey(this.#prefix, number + 1) };
    this.#rows.removeRange(range, (name) => Number(name) <= number);
  }

  /** Reads a page of encoded changes numbered above `after`. Stops at the first missing number. */
  async page(after: number, rowsMax = PAGE_ROWS): Promise<readonly Uint8Array[]> {
    const segments = this.head?.segments.filter(({ number }) => number > after) ?? [];
    const largest = Math.max(1, ...segments.map(({ largestBytes }) => largestBytes));
    const limit = Math.min(rowsMax, Math.ceil(SCAN_BYTES / largest));
    const page: Uint8Array[] = [];
    const end = prefixEnd(this.#prefix);
    for (let bytes = 0; bytes < PAGE_BYTES && page.length < rowsMax;) {
      const start = sequenceKey(this.#prefix, after + page.length + 1);
      const rows = (await this.#reader?.scan({ start, end }, { limit })) ?? [];
      for (const { key, value } of rows) {
        if (bytes >= PAGE_BYTES || leadingUint64OfKey(key) !== after + page.length + 1) return page;
        page.push(value);
        bytes += value.length;
      }
      if (rows.length < limit) break;
    }
    return page;
  }

  get dirtyCount(): number {
    return this.#rows.dirtyCount;
  }

  collect(batch: WriteBatch): void {
    const { head } = this;
    if (head === undefined || head === this.#collected) return;
    this.#rows.collect(batch);
    batch.put(this.#headKey, encodeToSharedChunk(changeHeadCodec, head));
    this.#collected = head;
  }

  flushed(): void {
    if (this.#collected === undefined) return;
    const { number } = changeLogEndPosition(this.#collected);
    if (number === this.writtenUpTo) return;
    this.writtenUpTo = number;
    for (const listener of this.listeners) listener();
  }

  async load(reader: KeyValueReader): Promise<void> {
    this.#reader = reader;
    const stored = await reader.get(this.#headKey);
    this.head = stored && decode(changeHeadCodec, stored);
    this.#collected = this.head;
    this.flushed();
  }
}
