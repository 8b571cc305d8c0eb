import { decode, encodeToSharedChunk } from "#base/wire-codec";
import type { InvocationId } from "#core/model/index";
import { streamChunkCodec } from "#core/records/stream-codec";
import type { ChunkRange, StreamChunk } from "#core/state-machine/streams/stream-rows";
import type { KeyValueReader, WriteBatch } from "#engine";
import { CacheMissSignal } from "../cache/miss.ts";
import { concat, invocationKey, readUint64, TABLES, tablePrefix, uint64Key } from "../keys.ts";
import { type RowAssertion, rowAssertion } from "../tables/row-assertion.ts";
import type { StoredTable, TableContext } from "../tables/table-registry.ts";
import type { UndoLog } from "../tables/undo-log.ts";

/** Consecutive appends of one stream. */
interface Run {
  readonly from: number;
  readonly chunks: StreamChunk[];
}

/** The chunks of one stream that were read from the engine, by their position in the stream. */
export type LoadedChunks = Map<number, StreamChunk>;

/**
 * Fewer rows than this are deleted one by one, since a range deletion slows all readers until
 * compaction.
 */
const RANGE_ROWS_MIN = 64;
/** Maximum of bytes per read of the engine. */
const SCAN_BYTES_MAX = 1024 * 1024;

/** The appends of all streams of a partition. The newest are in memory until they are written. */
export class StreamChunks implements StoredTable {
  readonly #prefix: Uint8Array;
  readonly #reader: KeyValueReader;
  readonly #undo: UndoLog;
  readonly #assert: RowAssertion;
  #pending = new Map<InvocationId, Run>();
  #writing = new Map<InvocationId, Run>();
  #removed: { readonly id: InvocationId; readonly from: number; readonly to: number }[] = [];
  /**
   * Caches the stream appends that were read from the engine to apply log records, until the next
   * write begins. A stream that is deleted and recreated meanwhile has all its appends in memory,
   * so it never reads the old stream's from here.
   */
  readonly #loaded = new Map<InvocationId, LoadedChunks>();
  dirtyCount = 0;

  constructor({ partitionId, reader, undo }: TableContext) {
    this.#prefix = tablePrefix(partitionId, TABLES.streamChunk);
    this.#reader = reader;
    this.#undo = undo;
    this.#assert = rowAssertion(partitionId, "streamChunk");
  }

  add(id: InvocationId, position: number, chunk: StreamChunk): void {
    const run = this.#pending.get(id) ?? { from: position, chunks: [] };
    this.#assert(position === run.from + run.chunks.length, "a stream has no gaps", id);
    if (run.chunks.push(chunk) === 1) this.#pending.set(id, run);
    this.dirtyCount++;
    this.#undo.push(() => {
      run.chunks.pop();
      this.dirtyCount--;
      if (run.chunks.length === 0) this.#pending.delete(id);
    });
  }

  /**
   * Removes a stream's appends from position `from` to before `to`. The range must begin at the
   * stream's first stored append.
   */
  remove(id: InvocationId, from: number, to: number): void {
    if (from === to) return;
    for (const runs of [this.#pending, this.#writing]) {
      const run = runs.get(id);
      if (run === undefined || run.from >= to) continue;
      const chunks = run.chunks.slice(to - run.from);
      if (chunks.length === 0) runs.delete(id);
      else runs.set(id, { from: to, chunks });
      this.#undo.push(() => runs.set(id, run));
    }
    this.#removed.push({ id, from, to });
    this.dirtyCount++;
    this.#undo.push(() => {
      this.#removed.pop();
      this.dirtyCount--;
    });
  }

  /**
   * Returns a range of a stream's chunks to the state machine. Throws `CacheMissSignal` if some are
   * not in memory.
   */
  get(id: InvocationId, range: ChunkRange): readonly StreamChunk[] {
    const loaded = this.#loaded.get(id) ?? new Map();
    const found = this.find(id, range, loaded);
    if (Array.isArray(found)) return found;
    const load = async () => {
      await this.loadInto(loaded, id, found);
      this.#assert(loaded.has(found.from), "a stream has all appends after its start", id);
      this.#loaded.set(id, loaded);
    };
    throw new CacheMissSignal({ load });
  }

  /**
   * Returns the appends of a range if all are in memory, or else the part of the range that has to
   * be loaded first.
   */
  find(id: InvocationId, range: ChunkRange, loaded: LoadedChunks): StreamChunk[] | ChunkRange {
    const [pending, writing] = [this.#pending.get(id), this.#writing.get(id)];
    const found: StreamChunk[] = [];
    let { bytesMax } = range;
    for (let at = range.from; at < range.to && bytesMax > 0; at++) {
      const run = pending !== undefined && at >= pending.from ? pending : writing;
      const chunk =
        run !== undefined && at >= run.from ? run.chunks[at - run.from] : loaded.get(at);
      if (chunk === undefined) {
        return {
          from: at,
          to: Math.min(range.to, (writing ?? pending)?.from ?? range.to),
          bytesMax,
        };
      }
      found.push(chunk);
      bytesMax -= chunk.data.length;
    }
    return found;
  }

  async loadInto(loaded: LoadedChunks, id: InvocationId, range: ChunkRange): Promise<void> {
    const end = this.#key(id, range.to);
    let { from, bytesMax } = range;
    while (from < range.to && bytesMax > 0) {
      const options = { bytesMax: Math.min(bytesMax, SCAN_BYTES_MAX) };
      const rows = await this.#reader.scan({ start: this.#key(id, from), end }, options);
      if (rows.length === 0) return;
      for (const { key, value } of rows) {
        const chunk = decode(streamChunkCodec, value);
        from = readUint64(key, key.length - 8) + 1;
        loaded.set(from - 1, chunk);
        bytesMax -= chunk.data.length;
      }
    }
  }

  collect(batch: WriteBatch): void {
    if (this.#loaded.size > 0) this.#loaded.clear();
    if (this.dirtyCount === 0) return;
    for (const { id, from, to } of this.#removed) {
      if (to - from >= RANGE_ROWS_MIN) batch.deleteRange(this.#key(id, from), this.#key(id, to));
      else for (let at = from; at < to; at++) batch.delete(this.#key(id, at));
    }
    for (const [id, { from, chunks }] of this.#pending) {
      const prefix = invocationKey(this.#prefix, id);
      for (const [i, chunk] of chunks.entries()) {
        batch.put(
          concat(prefix, uint64Key(from + i)),
          encodeToSharedChunk(streamChunkCodec, chunk),
        );
      }
    }
    this.#writing = this.#pending;
    this.#pending = new Map();
    this.#removed = [];
    this.dirtyCount = 0;
  }

  flushed(): void {
    if (this.#writing.size > 0) this.#writing = new Map();
  }

  #key(id: InvocationId, position: number): Uint8Array {
    return concat(invocationKey(this.#prefix, id), uint64Key(position));
  }
}
