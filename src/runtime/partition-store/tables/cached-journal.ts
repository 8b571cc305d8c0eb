/** The cached part of a journal that stays in memory even when its written entries are evicted. */
import { type InvocationId, isNotificationType, type JournalEntry } from "#core/model/index";
import {
  type NotificationKey,
  type NotificationOutcome,
  readNotificationHead,
} from "#core/state-machine/index";
import type { CachedUnit } from "../cache/write-behind-cache.ts";

export const JOURNAL_WEIGHT = 400;
export const NOTIFICATION_WEIGHT = 100;
/**
 * Up to this many rows are deleted one by one, since a range deletion slows all readers until
 * compaction.
 */
export const REMOVED_ONE_BY_ONE_MAX = 16;
/**
 * An uncached journal of up to this many entries is deleted with one delete per entry index instead
 * of a range deletion. Any entry may start a row, so most of these deletes hit nothing.
 */
const POSSIBLE_ROWS_MAX = 8;

/**
 * The empty map that all journals without notifications share, which are most. It must not be
 * modified.
 */
const NO_NOTIFICATIONS = new Map<NotificationKey, NotificationOutcome>();

/**
 * The data that stays cached for a journal so that entries can be appended: its notifications, row
 * boundaries and latest entries.
 */
export interface CachedJournal extends CachedUnit {
  readonly name: InvocationId;
  notifications: Map<NotificationKey, NotificationOutcome>;
  /** Index of the first entry of each row that the engine holds, or that is being written. */
  readonly rows: number[];
  /** The last entries: all unwritten ones, and perhaps some that are written. */
  recent: JournalEntry[];
  /** Index of the first entry in `recent`. */
  recentFrom: number;
  /** Entries below this index are in the engine, or in the batch that is being written. */
  writtenLength: number;
  /** The stored size of all entries' bodies. */
  bytes: number;
  /** The append time of the last entry that precedes those in `recent`. */
  earlierAtMs: number | undefined;
  /** True if the journal is stored in its invocation's row, not in the journal table. */
  isInside: boolean;
  /** The journal may leave memory as soon as it is written. */
  isReleased: boolean;
}

export function emptyCachedJournal(id: InvocationId): CachedJournal {
  return {
    // The flags are written out, since spreading `NEW_CACHED_UNIT_FLAGS` here would slow down every
    // invocation.
    isDirty: false,
    isWriting: false,
    isRemoved: false,
    readCount: 0,
    name: id,
    weight: JOURNAL_WEIGHT,
    notifications: NO_NOTIFICATIONS,
    rows: [],
    recent: [],
    recentFrom: 0,
    writtenLength: 0,
    bytes: 0,
    earlierAtMs: undefined,
    isInside: false,
    isReleased: false,
  };
}

/** Adds entries that were read from the engine to a journal that is not in the cache yet. */
export function addStoredEntries(journal: CachedJournal, entries: readonly JournalEntry[]): void {
  for (const entry of entries) {
    if (indexNotification(journal, entry) !== undefined) journal.weight += NOTIFICATION_WEIGHT;
    journal.bytes += entry.body.length;
    journal.earlierAtMs = entry.appendedAtMs;
  }
  journal.recentFrom += entries.length;
  journal.writtenLength = journal.recentFrom;
}

export function cachedJournalLength({ recent, recentFrom }: CachedJournal): number {
  return recentFrom + recent.length;
}

/** Indexes an entry if it is a notification. Returns its key if it is the first with that key. */
export function indexNotification(
  journal: CachedJournal,
  { type, body }: JournalEntry,
): NotificationKey | undefined {
  if (!isNotificationType(type)) return undefined;
  const { key, outcome } = readNotificationHead(body);
  if (journal.notifications.has(key)) return undefined;
  if (journal.notifications === NO_NOTIFICATIONS) journal.notifications = new Map();
  journal.notifications.set(key, outcome);
  return key;
}

/**
 * Remembers the first entry index of a stored row, so that the journal can later be deleted row by
 * row. Stops once there are so many rows that a range deletion will be used.
 */
export function noteJournalRow({ rows }: CachedJournal, first: number): void {
  if (rows.length <= REMOVED_ONE_BY_ONE_MAX) rows.push(first);
}

/**
 * Returns the entry indexes at which the stored rows of an uncached journal may start, for deleting
 * them. For a longer journal, returns just enough indexes to force a range deletion.
 */
export function possibleJournalRows(length: number): readonly number[] {
  const count = length <= POSSIBLE_ROWS_MAX ? length : REMOVED_ONE_BY_ONE_MAX + 1;
  return Array.from({ length: count }, (_, index) => index);
}
