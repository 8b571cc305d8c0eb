import type { InvocationId } from "#core/model/index";
import { senderLastBatchCodec, streamHeadCodec } from "#core/records/stream-codec";
import type {
  ChunkRange,
  LastStreamWriteBatch,
  StreamChunk,
  StreamHead,
  StreamTables,
} from "#core/state-machine/streams/stream-rows";
import { CacheMissSignal } from "../cache/miss.ts";
import { ResidentTable } from "../tables/resident-table.ts";
import { type RowAssertion, rowAssertion } from "../tables/row-assertion.ts";
import {
  KEYED_BY_ID,
  KEYED_BY_TEXT,
  prefixOfLayout,
  type RowLayout,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import { type RowFormat, RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";
import { type LoadedChunks, StreamChunks } from "./stream-chunks.ts";

export const STREAM_HEAD_LAYOUT: RowLayout<InvocationId, StreamHead> = {
  table: "streamHead",
  ...KEYED_BY_ID,
  ...valueFormOfCodec(streamHeadCodec),
};

const STREAM_SENDERS: RowLayout<string, LastStreamWriteBatch> = {
  table: "streamSender",
  ...KEYED_BY_TEXT,
  ...valueFormOfCodec(senderLastBatchCodec),
};

/**
 * A stream's head (metadata row) is evicted from the cache once written if its lists have more
 * items than this in total. The cache limits the number of heads, not their size.
 */
const CACHED_ITEMS_MAX = 100;

/** Computes a reader's result from a stream's head, and from the appends that it fetches. */
export type StreamQuery<T> = (
  head: StreamHead | undefined,
  fetch: (range: ChunkRange) => readonly StreamChunk[],
) => T;

/** The streams of a partition, used both by the state machine and by readers. */
export class StreamRows implements StreamTables {
  readonly #heads: RowTable<StreamHead>;
  readonly #chunks: StreamChunks;
  readonly #senders: ResidentTable<string, LastStreamWriteBatch>;
  readonly #watchers = new Map<InvocationId, Set<() => void>>();
  readonly #assert: RowAssertion;

  constructor(context: TableContext) {
    const { partitionId, reader, undo, tables, budgets } = context;
    const prefix = prefixOfLayout(STREAM_HEAD_LAYOUT, partitionId);
    this.#assert = rowAssertion(partitionId, "streamHead");
    const format: RowFormat<StreamHead> = {
      assert: this.#assert,
      budget: budgets.streams,
      key: (name) => STREAM_HEAD_LAYOUT.key(prefix, name as InvocationId),
      encode: STREAM_HEAD_LAYOUT.encode,
      decode: STREAM_HEAD_LAYOUT.decode,
    };
    this.#heads = tables.add(new RowTable(format, reader, undo));
    this.#chunks = tables.add(new StreamChunks(context));
    this.#senders = tables.add(new ResidentTable(STREAM_SENDERS, context));
  }

  head(id: InvocationId): StreamHead | undefined {
    return this.#heads.get(id);
  }

  expect(ids: readonly InvocationId[]): void {
    this.#heads.require(ids);
  }

  putHead(id: InvocationId, head: StreamHead | undefined): void {
    if (head === undefined) this.#heads.delete(id);
    else this.#heads.put(id, head);
    const items = head && head.producers.length + head.discarded.length + head.waiting.length;
    if ((items ?? 0) > CACHED_ITEMS_MAX) this.#heads.release(id);
    const watchers = this.#watchers.get(id);
    if (watchers === undefined) return;
    this.#watchers.delete(id);
    for (const watcher of watchers) watcher();
  }

  chunks(id: InvocationId, range: ChunkRange): readonly StreamChunk[] {
    return this.#chunks.get(id, range);
  }

  addChunk(id: InvocationId, position: number, chunk: StreamChunk): void {
    this.#chunks.add(id, position, chunk);
  }

  removeChunks(id: InvocationId, from: number, to: number): void {
    this.#chunks.remove(id, from, to);
  }

  senders(): ReadonlyMap<string, LastStreamWriteBatch> {
    return this.#senders.rows;
  }

  putSender(name: string, sender: LastStreamWriteBatch | undefined): void {
    this.#senders.set(name, sender);
  }

  /**
   * Calls `watcher` once, when a record changes the stream. The record is then still being applied
   * and may be rolled back, so the watcher must not read the store.
   * @returns a function that ends the watch
   */
  watch(id: InvocationId, watcher: () => void): () => void {
    const watchers = this.#watchers.get(id) ?? new Set();
    this.#watchers.set(id, watchers.add(watcher));
    return () => {
      watchers.delete(watcher);
      if (watchers.size === 0 && this.#watchers.get(id) === watchers) this.#watchers.delete(id);
    };
  }

  /** Calls every watcher, since no record will change a stream of this store again. */
  wakeAll(): void {
    for (const watchers of this.#watchers.values()) for (const watcher of watchers) watcher();
    this.#watchers.clear();
  }

  /**
   * Builds a query for `PartitionStore.readStored` that reads a stream's head and appends. Log
   * records may be applied while appends load, so the query holds them in a private map, and
   * discards them if the stream is recreated.
   */
  reader<T>(id: InvocationId, query: StreamQuery<T>): () => T {
    let loaded: LoadedChunks = new Map();
    let born: number | undefined;
    let requestedFrom: number | undefined;
    const fetch = (range: ChunkRange) => {
      const found = this.#chunks.find(id, range, loaded);
      if (Array.isArray(found)) return found;
      this.#assert(requestedFrom !== found.from, "a stream has all appends after its start", id);
      requestedFrom = found.from;
      throw new CacheMissSignal({ load: () => this.#chunks.loadInto(loaded, id, found) });
    };
    return () => {
      const head = this.head(id);
      if (head?.born !== born && requestedFrom !== undefined)
        [loaded, requestedFrom] = [new Map(), undefined];
      born = head?.born;
      return query(head, fetch);
    };
  }
}
