import type { InvocationStatus } from "#core/model/index";
import {
  forEachRowChange,
  type RowChange,
  readIndexRow,
  type StoredIndexRow,
} from "#runtime/partition/sql-index-feed/sql-index-source";

/** The most invocations that lists get of each stored status. It is their longest page. */
export const NEWEST_ROWS_MAX = 500;
/** After changes of this many stored invocations, only further changes add rows. */
export const CHANGED_IDS_MAX = 100_000;
const EMPTY = new Uint8Array(0);

interface KeptRow {
  readonly row: RowChange;
  readonly createdAtMs: number;
}

/** The newest invocations of one stored status, by `nameOfId`. */
interface Group {
  rows: Map<string, KeptRow>;
  /** The group has dropped rows up to this creation time, so it takes no older ones. */
  droppedUpToMs: number;
}

/**
 * Holds the newest invocations of each stored status, which lists show while the SQL index is being
 * built. Each status has its own share, so that many sleeping calls hide no paused one.
 *
 * It gets the rows that the build reads, and the node's changes keep them current: a row may be
 * missing, but is never older than the last change that has arrived.
 */
export class NewestRows {
  readonly #groups = new Map<InvocationStatus["kind"], Group>();
  /** The build may read outdated rows of these invocations. Undefined if they are too many. */
  #changedIds: Set<string> | undefined = new Set();
  /** The build may read outdated rows of these partitions. */
  readonly #resetIds = new Set<number>();

  /** Returns at most `NEWEST_ROWS_MAX` rows of each stored status. */
  get rows(): readonly RowChange[] {
    return [...this.#groups.values()].flatMap((group) => {
      dropOldest(group);
      return [...group.rows.values()].map(({ row }) => row);
    });
  }

  /** Applies a buffer of the node's changes, and keeps no view of it. */
  addChanges(bytes: Uint8Array): void {
    forEachRowChange(bytes, (change) => {
      const { kind } = change;
      if (kind === "reset") this.#reset(change.partitionId);
      if (kind !== "new" && kind !== "written" && kind !== "removed") return;
      const name = nameOfId(change.id);
      if (kind !== "new") this.#changedIds?.add(name);
      if (kind === "removed") this.#remove(name);
      else this.#put(name, change);
    });
    if ((this.#changedIds?.size ?? 0) >= CHANGED_IDS_MAX) this.#changedIds = undefined;
  }

  /** Adds rows that were read from the store, unless a change may have outdated them. */
  addStored(page: readonly StoredIndexRow[], partitionId: number): void {
    if (this.#changedIds === undefined || this.#resetIds.has(partitionId)) return;
    for (const row of page) {
      const name = nameOfId(row.id);
      if (!this.#changedIds.has(name)) this.#put(name, { ...row, partitionId });
    }
  }

  #put(name: string, change: StoredIndexRow & { readonly partitionId: number }): void {
    this.#remove(name);
    const { status } = readIndexRow(change.status);
    const group = this.#groupFor(status);
    if (group === undefined) return;
    const { partitionId, awaits } = change;
    const copied = { id: new Uint8Array(change.id), status: new Uint8Array(change.status) };
    group.rows.set(name, {
      row: { kind: "found", partitionId, awaits, beforeMs: 0, attempt: EMPTY, ...copied },
      createdAtMs: status.metadata.createdAtMs,
    });
    if (group.rows.size >= 2 * NEWEST_ROWS_MAX) dropOldest(group);
  }

  /** Returns the group that takes an invocation, or undefined if none does. */
  #groupFor(status: InvocationStatus): Group | undefined {
    // Only its leader's invoker knows whether such an invocation runs, waits or is queued.
    if (status.kind === "invoked" && status.retry === undefined) return undefined;
    let group = this.#groups.get(status.kind);
    if (group === undefined) {
      group = { rows: new Map(), droppedUpToMs: 0 };
      this.#groups.set(status.kind, group);
    }
    return status.metadata.createdAtMs >= group.droppedUpToMs ? group : undefined;
  }

  #remove(name: string): void {
    for (const { rows } of this.#groups.values()) rows.delete(name);
  }

  #reset(partitionId: number): void {
    this.#resetIds.add(partitionId);
    for (const { rows } of this.#groups.values()) {
      for (const [name, { row }] of rows) if (row.partitionId === partitionId) rows.delete(name);
    }
  }
}

function dropOldest(group: Group): void {
  if (group.rows.size <= NEWEST_ROWS_MAX) return;
  const sorted = [...group.rows].sort(([, a], [, b]) => b.createdAtMs - a.createdAtMs);
  group.droppedUpToMs = sorted[NEWEST_ROWS_MAX]?.[1].createdAtMs ?? 0;
  group.rows = new Map(sorted.slice(0, NEWEST_ROWS_MAX));
}

/** Returns the bytes of an invocation's id as a string, for use as a key. */
export function nameOfId(id: Uint8Array): string {
  return Buffer.from(id.buffer, id.byteOffset, id.length).toString("latin1");
}
