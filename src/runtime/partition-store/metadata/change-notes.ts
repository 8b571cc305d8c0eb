/**
 * Notes of which invocations each flush changed. They let the SQL copy of the invocations catch up,
 * even after a restart. Notes are stored beside the tables, are not part of the state, and are
 * ignored by versions that do not know them.
 */
import { bytes, decode, encode, field, message, string, uint } from "#base/wire-codec";
import { type KeyValueEngine, type KeyValueReader, WriteBatch } from "#engine";
import {
  changeNoteKey,
  changeNoteRange,
  logIndexOfChangeNoteKey,
  partitionOfKey,
  prefixEnd,
  TABLE_PREFIX_BYTES,
} from "../keys.ts";

/** Identifies a state of a partition, by its log index and the process that wrote it. */
export interface ChangeNotePosition {
  readonly index: number;
  /**
   * Unique name of the process that wrote the state. It distinguishes states with the same index
   * from different logs.
   */
  readonly session: string;
}

/** The invocations that one write changed. The note is in the same batch as their rows. */
interface ChangeNote {
  readonly session: string;
  /**
   * The partition's applied log index at the previous flush, which links this change note to the
   * one before.
   */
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
/**
 * The most invocation ids in change notes that the SQL copy of the invocations has not read. Beyond
 * it, rebuilding the copy is cheaper.
 */
const IDS_MAX = 2_000_000;

export interface ChangeNotesOptions {
  readonly engine: KeyValueEngine;
  /** A name that is unique to this process. */
  readonly session: string;
  /**
   * Whether change notes may be written. False while nodes may still be rolled back to the version
   * before an upgrade.
   */
  isAllowed(): boolean;
}

/**
 * Writes change notes, which list the invocations that each flush changed, for all partitions of a
 * node. It does so only while an SQL copy of the invocations exists.
 */
export class ChangeNotes {
  readonly #options: ChangeNotesOptions;
  /**
   * For each partition that writes change notes, the keys of the invocation rows in its next write.
   */
  readonly #noted = new Map<number, Uint8Array[]>();
  /** Partitions whose first change note is not written yet. */
  readonly #starting = new Set<number>();
  #idCount = 0;

  constructor(options: ChangeNotesOptions) {
    this.#options = options;
  }

  get isNoting(): boolean {
    return this.#noted.size > 0;
  }

  /** Continues to write change notes for a partition, if an earlier process has left some. */
  async open(partitionId: number): Promise<void> {
    const [last] = await this.#options.engine.scan(changeNoteRange(partitionId), { limit: 1 });
    if (last !== undefined && this.#options.isAllowed()) this.#noted.set(partitionId, []);
  }

  /**
   * Starts to write change notes for a partition, unless it has them already or they are not
   * allowed.
   * @returns true if the partition must be flushed, even if nothing has changed
   */
  begin(partitionId: number): boolean {
    if (this.#noted.has(partitionId) || !this.#options.isAllowed()) return false;
    this.#noted.set(partitionId, []);
    this.#starting.add(partitionId);
    return true;
  }

  /**
   * Adds an invocation's row, which is about to be written to the engine, to its partition's next
   * change note.
   */
  add(key: Uint8Array): void {
    this.#noted.get(partitionOfKey(key))?.push(key);
  }

  /** Adds the note of a write to its batch. Returns undefined if the write needs no note. */
  collect(
    batch: WriteBatch,
    { partitionId, from, to }: { partitionId: number; from: number; to: number },
  ): ChangeNotePosition | undefined {
    const keys = this.#noted.get(partitionId);
    const isFirst = this.#starting.delete(partitionId);
    if (keys === undefined || (from === to && !isFirst)) return undefined;
    const { session } = this.#options;
    const ids = new Uint8Array(keys.length * ID_BYTES);
    for (const [i, key] of keys.entries()) ids.set(key.subarray(TABLE_PREFIX_BYTES), i * ID_BYTES);
    batch.put(changeNoteKey(partitionId, to), encode(noteCodec, { session, from, ids }));
    this.#idCount += keys.length;
    keys.length = 0;
    return { index: to, session };
  }

  /**
   * Deletes each partition's change notes before the log index that the SQL copy of the invocations
   * has saved. The note at that index stays, so that the copy can be verified against it.
   */
  async forget(saved: ReadonlyMap<number, number>): Promise<void> {
    const batch = new WriteBatch();
    for (const [partitionId, index] of saved) {
      batch.deleteRange(changeNoteRange(partitionId).start, changeNoteKey(partitionId, index));
    }
    this.#idCount = 0;
    await this.#options.engine.write(batch);
  }

  /**
   * True if so many ids were noted that rebuilding the SQL copy of the invocations is cheaper than
   * reading them.
   */
  get isFull(): boolean {
    return this.#idCount > IDS_MAX;
  }

  /** Deletes all change notes of the given partitions, and stops writing new ones. */
  async end(partitionIds: readonly number[]): Promise<void> {
    const batch = new WriteBatch();
    for (const partitionId of partitionIds) {
      const { start, end } = changeNoteRange(partitionId);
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
 * @param appliedIndex the log index of the state in `reader`
 * @returns their ids, possibly with duplicates; undefined unless an unbroken chain of notes leads
 *   from exactly `since` to `appliedIndex`
 */
export async function readChangedIds(
  reader: KeyValueReader,
  partitionId: number,
  { since, appliedIndex }: { readonly since: ChangeNotePosition; readonly appliedIndex: number },
): Promise<readonly Uint8Array[] | undefined> {
  const changed: Uint8Array[] = [];
  let reached: number | undefined;
  const { end } = changeNoteRange(partitionId);
  for await (const row of reader.iterate({ start: changeNoteKey(partitionId, since.index), end })) {
    const index = logIndexOfChangeNoteKey(row.key);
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

/**
 * Returns the log index and writing process of the state at `appliedIndex`, or undefined if there
 * is no change note at that index.
 */
export async function readChangeNotePosition(
  reader: KeyValueReader,
  partitionId: number,
  appliedIndex: number,
): Promise<ChangeNotePosition | undefined> {
  const key = changeNoteKey(partitionId, appliedIndex);
  const [row] = await reader.scan({ start: key, end: prefixEnd(key) }, { limit: 1 });
  if (row === undefined) return undefined;
  return { index: appliedIndex, session: decode(noteCodec, row.value).session };
}
