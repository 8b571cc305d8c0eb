import type { ChangeNotePosition } from "#runtime/partition/sql-index-feed/sql-index-source";

/** The outcome of reading partitions, apart from their rows. */
export interface ReadResult {
  /** All partitions that are read. */
  readonly partitionIds: ReadonlySet<number>;
  /** Partitions of which only the changed rows were read, since the index had the rest. */
  readonly keptIds: Set<number>;
  /** The log position that the index reaches for each partition. */
  readonly states: Map<number, ChangeNotePosition>;
}

/**
 * Records the log positions that merged changes have reached. It keeps the higher position of each
 * partition, since changes may be older than the scanned rows.
 */
export function reach(
  { states }: ReadResult,
  reached: ReadonlyMap<number, ChangeNotePosition>,
): void {
  for (const [partitionId, state] of reached) {
    if (state.index >= (states.get(partitionId)?.index ?? 0)) states.set(partitionId, state);
  }
}

/** Returns each id once, in the order of the store. */
export function unique(ids: readonly Uint8Array[]): readonly Uint8Array[] {
  const names = new Set(ids.map((id) => Buffer.from(id).toString("latin1")));
  return [...names].sort().map((name) => Buffer.from(name, "latin1"));
}
