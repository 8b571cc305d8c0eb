import {
  type BufferedChange,
  hasInput,
  type NotedState,
  type RowChange,
  readChanges,
} from "#runtime/partition/feed/sql-index-source";

/** What a table has to do to follow a row. */
export interface PendingRow {
  /** The newest change. */
  readonly change: RowChange;
  /** The table may hold an older form of the row. */
  readonly isStored: boolean;
  /** When that form says that the invocation was created; 0 if that is not known. */
  readonly beforeMs: number;
  /** The change that has told the input, if one of those that wait has. */
  readonly withInput: RowChange | undefined;
}

/** Changes, and what the table is like when it has followed all of them. */
export interface TakenChanges {
  readonly rows: readonly PendingRow[];
  /** By partition; only of those that were told to be complete up to a place of their log. */
  readonly reached: ReadonlyMap<number, NotedState>;
}

/** Changes that wait to be merged, the newest of each row. */
export class PendingChanges {
  readonly #partitions = new Map<number, Map<string, PendingRow>>();
  #reached = new Map<number, NotedState>();
  #resets = new Set<number>();
  /** Bytes of all buffers since the last `take`. */
  byteCount = 0;
  rowCount = 0;

  /**
   * Adds a buffer, which is kept until its rows are taken.
   *
   * @param onFound is given the rows that are no changes
   */
  add(bytes: Uint8Array, onFound: (row: RowChange) => void): void {
    this.byteCount += bytes.length;
    readChanges(bytes, (change) => {
      if (change.kind === "found") onFound(change);
      else this.#addChange(change);
    });
  }

  /** Partitions whose rows were replaced since the last call. */
  takeResets(): ReadonlySet<number> {
    const resets = this.#resets;
    this.#resets = new Set();
    return resets;
  }

  /**
   * Takes what waits of the partitions that are wanted. What follows a reset stays until the rows
   * of the partition are read again, since that forgets all that was taken before.
   */
  take(isWanted: (partitionId: number) => boolean): TakenChanges {
    const taken: PendingRow[] = [];
    const reached = new Map<number, NotedState>();
    for (const [partitionId, state] of this.#reached) {
      if (!isWanted(partitionId) || this.#resets.has(partitionId)) continue;
      this.#reached.delete(partitionId);
      reached.set(partitionId, state);
    }
    for (const [partitionId, rows] of this.#partitions) {
      if (!isWanted(partitionId) || this.#resets.has(partitionId)) continue;
      this.#partitions.delete(partitionId);
      this.rowCount -= rows.size;
      for (const row of rows.values()) taken.push(row);
    }
    return { rows: taken, reached };
  }

  #addChange(change: BufferedChange): void {
    const { partitionId, kind } = change;
    if (kind === "reset") {
      this.rowCount -= this.#partitions.get(partitionId)?.size ?? 0;
      this.#partitions.delete(partitionId);
      this.#reached.delete(partitionId);
      this.#resets.add(partitionId);
      return;
    }
    if (kind === "reached") {
      const session = Buffer.from(change.status).toString();
      this.#reached.set(partitionId, { index: change.beforeMs, session });
      return;
    }
    const rows = this.#rowsOf(partitionId);
    const { name } = change;
    const before = rows.get(name);
    const isStored = before?.isStored ?? kind !== "new";
    const beforeMs = before?.beforeMs ?? change.beforeMs;
    if (kind === "removed" && !isStored) {
      rows.delete(name);
      this.rowCount--;
      return;
    }
    if (before === undefined) this.rowCount++;
    const told = kind !== "removed" && hasInput(change.status) ? change : before?.withInput;
    rows.set(name, {
      change,
      isStored,
      beforeMs,
      withInput: kind === "removed" ? undefined : told,
    });
  }

  #rowsOf(partitionId: number): Map<string, PendingRow> {
    const known = this.#partitions.get(partitionId);
    if (known !== undefined) return known;
    const rows = new Map<string, PendingRow>();
    this.#partitions.set(partitionId, rows);
    return rows;
  }
}
