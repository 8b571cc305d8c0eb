import type { Entry } from "./entry.ts";
import { EMPTY_BYTES } from "./entry.ts";
import { createMessage, type Message, NO_NODE } from "./messages.ts";
import { hexId, type Raft } from "./raft.ts";
import type { PendingRead } from "./read-only.ts";
import { broadcastHeartbeat } from "./replication.ts";

/**
 * The maximum number of reads that a leader keeps waiting for confirmation, or for its first
 * commit. Further requests are dropped like lost messages, and the caller retries.
 */
export const PENDING_READS_MAX = 65_536;

/**
 * Handles a read request by answering it, queueing it for confirmation, or postponing it until the
 * term's first commit.
 */
export function stepReadIndex(raft: Raft, message: Message): void {
  if (!raft.hasCommittedInTerm()) {
    // This leader's commit index may be too low until it commits an entry of its own term. That
    // holds even for a single replica that restarted with an outdated commit index.
    if (raft.postponedReads.length < PENDING_READS_MAX) raft.postponedReads.push(message);
    return;
  }
  if (acceptRead(raft, message)) broadcastHeartbeat(raft);
}

/** Handles the read requests that arrived before this leader's first commit. */
export function releasePostponedReads(raft: Raft): void {
  if (raft.postponedReads.length === 0) return;
  if (!raft.hasCommittedInTerm()) {
    raft.logSink?.error(
      "pending MsgReadIndex should be released only after first commit in current term",
    );
    return;
  }
  const postponed = raft.postponedReads;
  raft.postponedReads = [];
  let needsConfirmation = false;
  for (const message of postponed) {
    if (acceptRead(raft, message)) needsConfirmation = true;
  }
  // One heartbeat round confirms all these reads.
  if (needsConfirmation) broadcastHeartbeat(raft);
}

/**
 * Records a follower's heartbeat response as a confirmation of pending reads, and answers the reads
 * that a quorum has confirmed.
 */
export function stepReadConfirmation(raft: Raft, from: number, position: Uint8Array): void {
  if (!raft.readOnly.acknowledge(from, position)) {
    raft.logSink?.debug(`${hexId(raft.id)} ignored a malformed read position from ${hexId(from)}`);
    return;
  }
  releaseConfirmedReads(raft);
}

/** Answers the reads that a quorum of the current configuration has confirmed. */
export function releaseConfirmedReads(raft: Raft): void {
  const { readOnly } = raft;
  if (readOnly.pendingCount === 0) return;
  const confirmed = raft.tracker.quorumOf(readOnly.ackedOf);
  for (const read of readOnly.release(confirmed)) answer(raft, read);
}

/**
 * Answers a read request immediately, or queues it until a heartbeat round confirms the leadership.
 * Returns true if it was queued.
 */
function acceptRead(raft: Raft, message: Message): boolean {
  const read: PendingRead = {
    from: message.from === raft.id ? NO_NODE : message.from,
    context: message.entries[0]?.data ?? EMPTY_BYTES,
    index: raft.log.committed,
  };
  // Check that the sole voter is this replica: a leader that was removed from the group still needs
  // that voter's confirmation.
  const decidesAlone = raft.tracker.isSingleton() && raft.tracker.isVoter(raft.id);
  if (decidesAlone || raft.settings.readOnlyOption === "lease-based") {
    answer(raft, read);
    return false;
  }
  if (raft.readOnly.pendingCount >= PENDING_READS_MAX) return false;
  raft.readOnly.add(read, raft.id);
  return true;
}

function answer(raft: Raft, read: PendingRead): void {
  const { from, context, index } = read;
  if (from === NO_NODE) {
    raft.readStates.push({ index, context });
    return;
  }
  const message = createMessage("read-index-response", from);
  message.index = index;
  message.entries = [createReadContextEntry(context)];
  raft.send(message);
}

/** Wraps the context of a read-index request in an entry, which is how Raft messages carry it. */
export function createReadContextEntry(context: Uint8Array): Entry {
  return { term: 0, index: 0, type: "normal", data: context };
}
