import { CacheRoom } from "./generational-cache.ts";

const MEBIBYTE = 1024 * 1024;

/** What the caches of partitions may hold, in each of two generations. */
export interface CacheRooms {
  /** Statuses of invocations, counted. */
  readonly invocations: CacheRoom;
  /** Keyed instances, counted. */
  readonly instances: CacheRoom;
  /** Bytes of states, promises and inboxes. */
  readonly groups: CacheRoom;
  /** Bytes of what it takes to append to journals. */
  readonly journals: CacheRoom;
  /** Bytes of journal entries that are written. */
  readonly entries: CacheRoom;
}

/** Room for all partitions of a node. */
export function cacheRooms(): CacheRooms {
  return {
    invocations: new CacheRoom(24 * 1024),
    instances: new CacheRoom(24 * 1024),
    groups: new CacheRoom(64 * MEBIBYTE),
    journals: new CacheRoom(16 * MEBIBYTE),
    entries: new CacheRoom(32 * MEBIBYTE),
  };
}
