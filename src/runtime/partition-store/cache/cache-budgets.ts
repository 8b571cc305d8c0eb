import { CacheBudget } from "./generational-cache.ts";

const MEBIBYTE = 1024 * 1024;
const JOURNAL_PIECE_BYTES = MEBIBYTE;

/** The budgets of the partitions' caches. Each applies to each of a cache's two generations. */
export interface CacheBudgets {
  /** Number of invocation statuses. */
  readonly invocations: CacheBudget;
  /** Number of keyed instances. */
  readonly instances: CacheBudget;
  /** Number of cached stream heads (the metadata rows of users' streams). */
  readonly streams: CacheBudget;
  /** Bytes of the cached state, promises and inboxes of objects and workflows. */
  readonly groups: CacheBudget;
  /** Bytes of the per-journal state that appending needs. */
  readonly journals: CacheBudget;
  /** Bytes of journal entries that are already written to the engine. */
  readonly entries: CacheBudget;
  /** A journal with more bytes than this is not cached, and is read in pieces of this size. */
  readonly journalPieceBytes: number;
}

/** Creates the budgets that all partitions of a node share. */
export function createCacheBudgets(journalPieceBytes = JOURNAL_PIECE_BYTES): CacheBudgets {
  return {
    invocations: new CacheBudget(24 * 1024),
    instances: new CacheBudget(24 * 1024),
    streams: new CacheBudget(12 * 1024),
    groups: new CacheBudget(64 * MEBIBYTE),
    journals: new CacheBudget(16 * MEBIBYTE),
    entries: new CacheBudget(32 * MEBIBYTE),
    journalPieceBytes,
  };
}
