import { CacheBudget } from "./generational-cache.ts";

const MEBIBYTE = 1024 * 1024;

/** What the caches of partitions may hold, in each of two generations. */
export interface CacheBudgets {
  /** Statuses of invocations, counted. */
  readonly invocations: CacheBudget;
  /** Keyed instances, counted. */
  readonly instances: CacheBudget;
  /** Heads of streams, counted. */
  readonly streams: CacheBudget;
  /** Bytes of states, promises and inboxes. */
  readonly groups: CacheBudget;
  /** Bytes of what it takes to append to journals. */
  readonly journals: CacheBudget;
  /** Bytes of journal entries that are written. */
  readonly entries: CacheBudget;
}

/** Room for all partitions of a node. */
export function cacheRooms(): CacheBudgets {
  return {
    invocations: new CacheBudget(24 * 1024),
    instances: new CacheBudget(24 * 1024),
    streams: new CacheBudget(12 * 1024),
    groups: new CacheBudget(64 * MEBIBYTE),
    journals: new CacheBudget(16 * MEBIBYTE),
    entries: new CacheBudget(32 * MEBIBYTE),
  };
}
