import { varintSize } from "#base/byte-writer";

/**
 * The kind of payload in an entry. The Raft core reads the payload of configuration entries only. A
 * large proposal may be split into "part" entries followed by a "last-part" entry.
 */
export type EntryType = "normal" | "conf-change" | "conf-change-v2" | "part" | "last-part";

export function isConfChange(type: EntryType): boolean {
  return type === "conf-change" || type === "conf-change-v2";
}

/** One record of the replicated log. Immutable from the moment it is appended, payload included. */
export interface Entry {
  readonly term: number;
  readonly index: number;
  readonly type: EntryType;
  /** Opaque payload; the log keeps a reference, so it must not be written to afterwards. */
  readonly data: Uint8Array;
}

/** The shared empty payload. */
export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** The shared empty list of entries. */
export const NO_ENTRIES: readonly Entry[] = Object.freeze([]);

/**
 * Returns the size that an entry counts for in message and apply budgets.
 *
 * This is the size of the record in protobuf form (type, term, index, data), regardless of the real
 * encoding, so that budgets mean the same on every node and in every transport.
 */
export function encodedEntrySize(entry: Entry): number {
  const bytes = entry.data.length;
  const header = 4 + varintSize(entry.term) + varintSize(entry.index);
  return bytes === 0 ? header : header + 1 + varintSize(bytes) + bytes;
}

export function totalEncodedSize(entries: readonly Entry[]): number {
  let total = 0;
  for (const entry of entries) total += encodedEntrySize(entry);
  return total;
}

/**
 * Sums the payload lengths. This size counts against the uncommitted limit and the in-flight
 * window.
 */
export function payloadSizeOf(entries: readonly Entry[]): number {
  let total = 0;
  for (const entry of entries) total += entry.data.length;
  return total;
}

/** A range `[from, to)` of positions in a list of entries. */
export interface EntryRange {
  readonly from: number;
  readonly to: number;
}

/**
 * Longest prefix of a range whose encoded size fits `bytesMax`, at least one entry if any.
 *
 * @param entries  the list the range points into; it is not changed
 * @param range    positions in the list, not log indexes
 * @param bytesMax budget in encoded bytes; `Infinity` for no limit
 * @returns a fresh array
 */
export function takeEntriesWithinBytes(
  entries: readonly Entry[],
  range: EntryRange,
  bytesMax: number,
): Entry[] {
  const { from, to } = range;
  if (bytesMax === Number.POSITIVE_INFINITY) return entries.slice(from, to);
  let size = 0;
  let end = from;
  while (end < to) {
    size += encodedEntrySize(entries[end] as Entry);
    if (size > bytesMax && end > from) break;
    end += 1;
  }
  return entries.slice(from, end);
}
