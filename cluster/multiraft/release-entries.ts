import type { RawNode } from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";
import type { GroupMembers } from "./group-members.ts";

/** A replicated group may cache this much until its next tick. */
const BETWEEN_TICKS_BYTES_MAX = 1024 * 1024;
/**
 * The cache limit for entries that a live follower has not received yet, such as large entries in
 * flight.
 */
const AWAITED_BYTES_MAX = 64 * 1024 * 1024;

interface Group {
  readonly members: GroupMembers;
  readonly node: RawNode | undefined;
}

/**
 * Evicts the applied entries that no live follower lacks. They can be read back from disk, but that
 * blocks the event loop, and for a long time if they are large. Keeping even a short tail would
 * move every entry through V8's old generation.
 */
export function evictCachedEntries(log: GroupLog, appliedIndex: number, group: Group): void {
  if (log.cachedBytes === 0) return;
  let neededFrom = appliedIndex;
  for (const { match } of group.members.liveFollowers(group.node) ?? []) {
    neededFrom = Math.min(neededFrom, match);
  }
  log.release(neededFrom, 0);
  log.release(appliedIndex, AWAITED_BYTES_MAX);
}

/** Evicts entries between ticks. It asks for the followers' progress only if much is cached. */
export function evictExcessEntries(log: GroupLog, appliedIndex: number, group: Group): void {
  if (group.members.peers.length === 0) log.release(appliedIndex, 0);
  else if (log.cachedBytes > BETWEEN_TICKS_BYTES_MAX) evictCachedEntries(log, appliedIndex, group);
}
