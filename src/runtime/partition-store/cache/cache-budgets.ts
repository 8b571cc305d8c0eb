import { CacheBudget } from "./generational-cache.ts";

const MEBIBYTE = 1024 * 1024;
const JOURNAL_PIECE_BYTES = MEBIBYTE;

/**
 * The size limits of the partitions' caches. A cache has two generations, young and old, and each
 * may use the full limit.
 */
export interface CacheBudgets {
  /** Number of invocation statuses. Here and in the next two, a large row counts as several. */
  readonly invocations: CacheBudget;
  /** The most keyed instances (virtual objects and workflows) to cache. */
  readonly instances: CacheBudget;
  /** Number of cached stream heads (the metadata rows of users' streams). */
  readonly streams: CacheBudget;
  /** Bytes of the cached state, promises and inboxes of objects and workflows. */
  readonly groups: CacheBudget;
  /**
   * The most bytes to cache of the data needed to append to journals, such as their notifications.
   */
  readonly journals: CacheBudget;
  /** Bytes of journal entries that are already written to the engine. */
  readonly entries: CacheBudget;
  /** A journal with more bytes than this is not cached, and is read in pieces of this size. */
  readonly journalPieceBytes: number;
}

/**
 * Creates the budgets that all partitions of a node share.
 *
 * @param memoryScale the factor for the bounds of a small node. Caches shrink only by its square
 *   root, since every miss costs a read.
 */
export function createCacheBudgets(
  journalPieceBytes = JOURNAL_PIECE_BYTES,
  memoryScale = 1,
): CacheBudgets {
  const budgetOf = (weight: number) => new CacheBudget(weight * Math.sqrt(memoryScale));
  return {
    invocations: budgetOf(24 * 1024),
    instances: budgetOf(24 * 1024),
    streams: budgetOf(12 * 1024),
    groups: budgetOf(64 * MEBIBYTE),
    journals: budgetOf(16 * MEBIBYTE),
    entries: budgetOf(32 * MEBIBYTE),
    journalPieceBytes,
  };
}

/** Ends each generation that has lasted since the previous call. Stores evict when they trim. */
export function ageCacheBudgets({ journalPieceBytes: _, ...budgets }: CacheBudgets): void {
  for (const budget of Object.values(budgets)) budget.age();
}
