import { assert } from "#base/assert";
import { invocationIdFromBytes, type JournalEntry } from "#core/model/index";
import type { KeyRange, KeyValueReader, KeyValueRow, ScanOptions } from "#engine";
import { PartitionTables } from "#runtime/partition-store/index";
import type { RowsPage, RowsRequest } from "../inspection/rows-query.ts";

/** Most rows in one page. The responding node limits its bytes. */
const PAGE_ROWS = 256;
/** An invalid node id, which says that no node has flushed its store for this scan yet. */
const NOT_FLUSHED = 0;
/** Limits on the tail of a journal that is kept in memory while the journal is read. */
const LATEST_ENTRIES_MAX = 2_048;
const LATEST_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Typed access to the tables of a partition that another node leads. The underlying
 * `RemoteRowReader` can only scan forwards.
 */
export class RemotePartitionTables extends PartitionTables {
  /** Reads the whole journal, and yields only its last entries, newest first. */
  override async *latestEntries(id: Uint8Array): AsyncIterable<JournalEntry> {
    const latest: JournalEntry[] = [];
    let bytes = 0;
    for await (const [, , entry] of this.journal(invocationIdFromBytes(id))) {
      latest.push(entry);
      bytes += entry.body.length;
      while (latest.length > (bytes > LATEST_BYTES_MAX ? 1 : LATEST_ENTRIES_MAX)) {
        bytes -= latest.shift()?.body.length ?? 0;
      }
    }
    yield* latest.reverse();
  }
}

/**
 * Reads the engine of the node that leads a partition, page by page. A scan is not a snapshot:
 * pages are read at different times and possibly from different leaders, so each row is merely
 * recent.
 */
export class RemoteRowReader implements KeyValueReader {
  readonly #partitionId: number;
  readonly #read: (request: RowsRequest) => Promise<RowsPage>;

  /** @param read requests a page from the leader */
  constructor(partitionId: number, read: (request: RowsRequest) => Promise<RowsPage>) {
    this.#partitionId = partitionId;
    this.#read = read;
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const { rows } = await this.#page({ start: key, end: successor(key) }, 1, NOT_FLUSHED);
    return rows[0]?.value;
  }

  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return Promise.all(keys.map((key) => this.get(key)));
  }

  async scan(range: KeyRange, options: ScanOptions = {}): Promise<KeyValueRow[]> {
    const rows: KeyValueRow[] = [];
    let bytesLeft = options.bytesMax ?? Number.POSITIVE_INFINITY;
    for await (const row of this.iterate(range, options)) {
      rows.push(row);
      bytesLeft -= row.value.length;
      if (bytesLeft <= 0) break;
    }
    return rows;
  }

  /** Iterates forwards only, and always reads the values. */
  async *iterate(range: KeyRange, options: ScanOptions = {}): AsyncGenerator<KeyValueRow> {
    assert(options.reverse !== true, "rows of another node are read forwards");
    let remaining = options.limit ?? Number.POSITIVE_INFINITY;
    let { start } = range;
    let flushedNode = NOT_FLUSHED;
    while (remaining > 0) {
      const rowsMax = Math.min(remaining, PAGE_ROWS);
      const page = await this.#page({ start, end: range.end }, rowsMax, flushedNode);
      const { rows } = page;
      yield* rows;
      const last = rows.at(-1);
      if (page.isLast || last === undefined) return;
      flushedNode = page.node;
      remaining -= rows.length;
      start = successor(last.key);
    }
  }

  #page(range: KeyRange, rowsMax: number, flushedNode: number): Promise<RowsPage> {
    return this.#read({ ...range, partitionId: this.#partitionId, rowsMax, flushedNode });
  }
}

function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}
