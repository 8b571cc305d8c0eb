/**
 * Notes of the invocations that were written, for a copy of them that outlives the process. They
 * lie beside the tables, are no part of the state, and mean nothing to builds without them.
 */
import { bytes, decode, encode, field, message, string, uint } from "#base/wire-codec";
import { type KeyValueEngine, type KeyValueReader, WriteBatch } from "#engine";
import {
  noteKey,
  noteRange,
  partitionOfKey,
  prefixEnd,
  sequenceOfNote,
  TABLE_PREFIX_BYTES,
} from "./keys.ts";

/** A moment in the life of a partition: the one of that process, at that place of the log. */
export interface NotedState {
  readonly index: number;
  /** Name of the process that wrote it: the same place of another log has another one. */
  readonly session: string;
}

/** What one write has changed; in the same batch as its rows. */
interface ChangeNote {
  readonly session: string;
  /** Place in the log of the write before. */
  readonly from: number;
  /** Ids of the invocations, 24 bytes each. */
  readonly ids: Uint8Array;
}

const noteCodec = message<ChangeNote>({
  session: field(1, string),
  from: field(2, uint),
  ids: field(3, bytes),
});

const ID_BYTES = 24;
/** Ids in notes that no copy has taken; beyond, a copy is cheaper made anew. */
const IDS_MAX = 2_000_000;

export interface ChangeNotesOptions {
  readonly engine: KeyValueEngine;
  /** Name of this process, which no other one has had. */
  readonly session: string;
  /** False while nodes may still return to a build before an upgrade. */
  isAllowed(): boolean;
}

/** Writes notes for all partitions of a node, while there is a copy. */
export class ChangeNotes {
  readonly #options: ChangeNotesOptions;
  /** Keys of rows that the next write of a partition brings, by partition. */
  readonly #noted = new Map<number, Uint8Array[]>();
  /** Partitions that have no note yet. */
  readonly #starting = new Set<number>();
  #idCount = 0;

  constructor(options: ChangeNotesOptions) {
    this.#options = options;
  }

  get isNoting(): boolean {
    return this.#noted.size > 0;
  }

  /** Goes on with the notes of a partition, if an earlier process has left some. */
  async open(partitionId: number): Promise<void> {
    const [last] = await this.#options.engine.scan(noteRange(partitionId), { limit: 1 });
    if (last !== undefined && this.#options.isAllowed()) this.#noted.set(partitionId, []);
  }

  /**
   * Begins to note the changes of a partition, unless that is done already.
   *
   * @returns true if its next write has to come, whether anything changes or not
   */
  begin(partitionId: number): boolean {
    if (this.#noted.has(partitionId) || !this.#options.isAllowed()) return false;
    this.#noted.set(partitionId, []);
    this.#starting.add(partitionId);
    return true;
  }

  /** Notes a row that is on its way to the engine. */
  add(key: Uint8Array): void {
    this.#noted.get(partitionOfKey(key))?.push(key);
  }

  /** Adds the note of a write; undefined if the partition has none. */
  collect(
    batch: WriteBatch,
    { partitionId, from, to }: { partitionId: number; from: number; to: number },
  ): NotedState | undefined {
    const keys = this.#noted.get(partitionId);
    const isFirst = this.#starting.delete(partitionId);
    if (keys === undefined || (from === to && !isFirst)) return undefined;
    const { session } = this.#options;
    const ids = new Uint8Array(keys.length * ID_BYTES);
    for (const [i, key] of keys.entries()) ids.set(key.subarray(TABLE_PREFIX_BYTES), i * ID_BYTES);
    batch.put(noteKey(partitionId, to), encode(noteCodec, { session, from, ids }));
    this.#idCount += keys.length;
    keys.length = 0;
    return { index: to, session };
  }

  /** Forgets what a copy has taken and saved; the note of its state stays, and proves it. */
  async forget(saved: ReadonlyMap<number, number>): Promise<void> {
    const batch = new WriteBatch();
    for (const [partitionId, index] of saved) {
      batch.deleteRange(noteRange(partitionId).start, noteKey(partitionId, index));
    }
    this.#idCount = 0;
    await this.#options.engine.write(batch);
  }

  /** True if more was noted than is worth reading. */
  get isFull(): boolean {
    return this.#idCount > IDS_MAX;
  }

  /** Removes all notes of partitions, and writes no more of them. */
  async end(partitionIds: readonly number[]): Promise<void> {
    const batch = new WriteBatch();
    for (const partitionId of partitionIds) {
      const { start, end } = noteRange(partitionId);
      batch.deleteRange(start, end);
      this.#noted.delete(partitionId);
      this.#starting.delete(partitionId);
    }
    this.#idCount = 0;
    await this.#options.engine.write(batch);
  }
}

/**
 * Reads which invocations were written since a state.
 *
 * @param appliedIndex place in the log of what the reader has
 * @returns their ids, some of them several times; undefined unless an unbroken row of notes leads
 *          from exactly that state to what the reader has
 */
export async function readChangedIds(
  reader: KeyValueReader,
  partitionId: number,
  { since, appliedIndex }: { readonly since: NotedState; readonly appliedIndex: number },
): Promise<readonly Uint8Array[] | undefined> {
  const changed: Uint8Array[] = [];
  let reached: number | undefined;
  const { end } = noteRange(partitionId);
  for await (const row of reader.iterate({ start: noteKey(partitionId, since.index), end })) {
    const index = sequenceOfNote(row.key);
    const { session, from, ids } = decode(noteCodec, row.value);
    if (reached === undefined) {
      if (index !== since.index || session !== since.session) return undefined;
    } else {
      if (from !== reached) return undefined;
      for (let at = 0; at < ids.length; at += ID_BYTES) {
        changed.push(ids.subarray(at, at + ID_BYTES));
      }
    }
    reached = index;
  }
  return reached === appliedIndex ? changed : undefined;
}

/** The newest state that has a note, if that is what the reader has. */
export async function readNotedState(
  reader: KeyValueReader,
  partitionId: number,
  appliedIndex: number,
): Promise<NotedState | undefined> {
  const key = noteKey(partitionId, appliedIndex);
  const [row] = await reader.scan({ start: key, end: prefixEnd(key) }, { limit: 1 });
  if (row === undefined) return undefined;
  return { index: appliedIndex, session: decode(noteCodec, row.value).session };
}
