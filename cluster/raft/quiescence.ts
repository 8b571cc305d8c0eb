import { isJoint } from "./configuration.ts";
import { NO_NODE } from "./messages.ts";
import type { Raft } from "./raft.ts";

/**
 * True if a leader has nothing to send: every member has all entries, the leader has applied them,
 * and no request is waiting. The caller has to check whether the members are alive.
 */
export function isIdleLeader(raft: Raft): boolean {
  const { log, tracker, readOnly } = raft;
  if (raft.role !== "leader" || raft.transferTarget !== NO_NODE) return false;
  const last = log.lastIndex();
  if (log.applied !== last || raft.heldMessages.length > 0) return false;
  if (readOnly.pendingCount > 0 || raft.postponedReads.length > 0) return false;
  if (isJoint(tracker.configuration)) return false;
  for (const peer of tracker.peers) {
    if (peer.id === raft.id) continue;
    if (peer.match !== last || peer.state !== "replicate") return false;
    // A follower cannot quiesce until it has been sent the final commit index.
    if (peer.sentCommit < last) return false;
  }
  return true;
}

/**
 * Restarts the timers after a period without ticks. A leader gets a whole election timeout to hear
 * from its followers, and sends heartbeats at the next tick. A follower waits as if it had just
 * received a message from its leader.
 */
export function restartTimers(raft: Raft): void {
  raft.electionElapsed = 0;
  if (raft.role === "leader") raft.heartbeatElapsed = raft.settings.heartbeatTicks;
}
