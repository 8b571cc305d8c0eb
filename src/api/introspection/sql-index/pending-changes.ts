import {
  type BufferedRowChange,
  type ChangeNotePosition,
  forEachRowChange,
  hasInput,
  type RowChange,
} from "#runtime/partition/sql-index-feed/sql-index-source";
import { freeBuffer } from "../results/free-buffer.ts";

/** The pending update of one row of the index. */
export interface PendingRow {
  /** The newest change. */
  readonly change: BufferedRowChange;
  /** True if the table may hold an older version of the row. */
  readonly isStored: boolean;
  /** The invocation's creation time in the row that is already in the index, or 0 if unknown. */
  readonly beforeMs: number;
  /**
   * The latest earlier change of this row that included the invocation's input. It is kept because
   * newer changes may lack the input.
   */
  readonly withInput: RowChange | undefined;
}

/** Changes to merge, and the log positions that the table reaches with them. */
export interface IndexChangeBatch {
  readonly rows: readonly PendingRow[];
  /**
   * The log position that each partition reaches with these changes. Includes only partitions that
   * the node has reported as complete up to a position.
   */
  readonly reached: ReadonlyMap<number, ChangeNotePosition>;
}

/** Buffers changes until they are merged into the index, and keeps only the newest of each row. */
export class PendingChanges {
  /** The pending rows in the order of their arrival, keyed by the id hash from `#slotOf`. */
  #rows = new Map<number, PendingRow>();
  #buffers: Uint8Array[] = [];
  #reached = new Map<number, ChangeNotePosition>();
  #resets = new Set<number>();
  /** Bytes of all buffers since the last `take`. */
  byteCount = 0;
  /**
   * True while a change that announces a new row may duplicate a row that a scan of its partition
   * has already added.
   */
  mayRepeat = false;

  get rowCount(): number {
    return this.#rows.size;
  }

  /**
   * Adds a buffer, and owns its memory from then on.
   * @param onFound receives the rows that come from a scan rather than from a change
   */
  add(bytes: Uint8Array, onFound: (row: RowChange) => void): void {
    this.byteCount += bytes.length;
    let hasFound = false;
    forEachRowChange(bytes, (change) => {
      if (change.kind !== "found") return this.#addChange(change);
      hasFound = true;
      onFound(change);
    });
    // Do not free a buffer with scanned rows, since `onFound` may keep views into it.
    if (!hasFound) this.#buffers.push(bytes);
  }

  /**
   * Returns a function that frees the buffers received so far. Call it once the rows from `take`
   * are merged. If other rows are still pending, it frees nothing and leaves the buffers to the
   * garbage collector.
   */
  takeBuffers(): () => void {
    const buffers = this.#rows.size === 0 ? this.#buffers : [];
    this.#buffers = [];
    return () => buffers.forEach(freeBuffer);
  }

  /**
   * Returns the partitions that were reset since the last call. Their rows in the index are
   * invalid, and have to be scanned again.
   */
  takeResets(): ReadonlySet<number> {
    const resets = this.#resets;
    this.#resets = new Set();
    return resets;
  }

  /**
   * Removes and returns the pending changes of the wanted partitions. It skips partitions that were
   * reset and await a new scan, because that scan would discard changes merged before it.
   */
  take(isWanted: (partitionId: number) => boolean): IndexChangeBatch {
    const reached = new Map<number, ChangeNotePosition>();
    for (const [partitionId, state] of this.#reached) {
      if (!isWanted(partitionId) || this.#resets.has(partitionId)) continue;
      this.#reached.delete(partitionId);
      reached.set(partitionId, state);
    }
    const rows = this.#takeRows((id) => isWanted(id) && !this.#resets.has(id));
    return { rows, reached };
  }

  #takeRows(isWanted: (partitionId: number) => boolean): readonly PendingRow[] {
    const rows = this.#rows;
    const taken: PendingRow[] = [];
    this.#rows = new Map();
    for (const row of rows.values()) {
      if (isVoid(row)) continue;
      if (isWanted(row.change.partitionId)) taken.push(row);
      else this.#rows.set(this.#slotOf(row.change), row);
    }
    return taken;
  }

  #addChange(change: BufferedRowChange): void {
    const { partitionId, kind } = change;
    if (kind === "reset") {
      this.#takeRows((id) => id === partitionId);
      this.#reached.delete(partitionId);
      this.#resets.add(partitionId);
      return;
    }
    if (kind === "reached") {
      const session = Buffer.from(change.status).toString();
      this.#reached.set(partitionId, { index: change.beforeMs, session });
      return;
    }
    const slot = this.#slotOf(change);
    const before = this.#rows.get(slot);
    if (before === undefined || isVoid(before)) {
      const { beforeMs } = change;
      const isStored = kind !== "new" || this.mayRepeat;
      this.#rows.set(slot, { change, isStored, beforeMs, withInput: undefined });
      return;
    }
    const { isStored, beforeMs } = before;
    const withInput = kind === "removed" ? undefined : newestWithInput(before);
    this.#rows.set(slot, { change, isStored, beforeMs, withInput });
  }

  /**
   * Returns the map key for a change's row: the hash of its id, with linear probing on collisions.
   */
  #slotOf(change: BufferedRowChange): number {
    for (let slot = change.idHash; ; slot++) {
      const row = this.#rows.get(slot);
      if (row === undefined || row.change.isOfSameRow(change)) return slot;
    }
  }
}

/** True if the row was added and removed again before the table got it. */
function isVoid({ change, isStored }: PendingRow): boolean {
  return !isStored && change.kind === "removed";
}

function newestWithInput({ change, withInput }: PendingRow): RowChange | undefined {
  return change.kind !== "removed" && hasInput(change.status) ? change : withInput;
}
