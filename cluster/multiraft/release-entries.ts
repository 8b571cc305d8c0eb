import type { RawNode } from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";
import type { GroupMembers } from "./group-members.ts";

/** Applied entries stay cached up to this many bytes, since followers may still need them. */
const CACHED_BYTES_MAX = 1024 * 1024;
/**
 * The higher cache limit for entries that a live follower has not received yet, such as large
 * entries in flight.
 */
const AWAITED_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Evicts applied entries that no replica needs soon. They can be read back from disk, but that
 * blocks the event loop, and for a long time if they are large.
 */
export function evictCachedEntries(
  log: GroupLog,
  appliedIndex: number,
  { members, node }: { readonly members: GroupMembers; readonly node: RawNode | undefined },
): void {
  if (members.peers.length === 0) {
    log.release(appliedIndex, 0);
    return;
  }
  if (log.cachedBytes <= CACHED_BYTES_MAX) return;
  let neededFrom = appliedIndex;
  for (const { match } of members.liveFollowers(node) ?? []) {
    neededFrom = Math.min(neededFrom, match);
  }
  log.release(neededFrom, CACHED_BYTES_MAX);
  log.release(appliedIndex, AWAITED_BYTES_MAX);
}
