import { assert } from "#base/assert";
import { describeProgress } from "./describe.ts";
import { EMPTY_BYTES, type Entry, NO_ENTRIES, payloadSizeOf } from "./entry.ts";
import { createMessage } from "./messages.ts";
import type { Progress } from "./progress.ts";
import { hexId, type Raft } from "./raft.ts";

/**
 * Sends a follower the entries or the snapshot that it lacks, unless the follower is paused.
 *
 * @param sendIfEmpty also send without entries, to convey the commit index or to probe
 * @returns true if a message was sent
 */
export function maybeSendAppend(raft: Raft, peer: Progress, sendIfEmpty: boolean): boolean {
  if (peer.isPaused()) return false;
  const { log } = raft;
  if (peer.needsSnapshot) return maybeSendSnapshot(raft, peer);
  const previousTerm = log.term(peer.next - 1);
  if (typeof previousTerm !== "number") return maybeSendSnapshot(raft, peer);

  // When the window is full, an empty message is still sent occasionally. Its response clears the
  // window even if all messages in flight were lost.
  const isWindowFull = peer.state === "replicate" && peer.inflights.isFull();
  const entries = isWindowFull
    ? NO_ENTRIES
    : log.entriesFrom(peer.next, raft.settings.appendBytesMax);
  if (typeof entries === "string") return maybeSendSnapshot(raft, peer);
  if (entries.length === 0 && !sendIfEmpty) return false;
  sendEntries(raft, peer, entries, previousTerm);
  return true;
}

/**
 * Sends an empty append to a follower that has not responded to its probe. The probe's entries may
 * still be in transit or being written, so they are resent only if the response shows that they
 * were lost.
 */
export function resendEmptyProbe(raft: Raft, peer: Progress): void {
  const previousTerm = raft.log.term(peer.next - 1);
  if (typeof previousTerm === "number" && !peer.needsSnapshot) {
    sendEntries(raft, peer, NO_ENTRIES, previousTerm);
    return;
  }
  peer.appendsPaused = false;
  maybeSendSnapshot(raft, peer);
}

/** Sends an append to one follower, even if there are no entries to send. */
export function sendAppend(raft: Raft, peer: Progress): void {
  maybeSendAppend(raft, peer, true);
}

export function broadcastAppend(raft: Raft): void {
  for (const peer of raft.tracker.peers) {
    if (peer.id !== raft.id) maybeSendAppend(raft, peer, true);
  }
}

/** Sends missing entries to new and lagging members, and nothing to members that are up to date. */
export function broadcastMissingEntries(raft: Raft): void {
  for (const peer of raft.tracker.peers) {
    if (peer.id !== raft.id) maybeSendAppend(raft, peer, false);
  }
}

/**
 * Sends a heartbeat to every other member. If reads wait for confirmation, it carries the count of
 * reads received.
 */
export function broadcastHeartbeat(raft: Raft): void {
  const context = raft.readOnly.position() ?? EMPTY_BYTES;
  for (const peer of raft.tracker.peers) {
    if (peer.id === raft.id) continue;
    const message = createMessage("heartbeat", peer.id);
    // Cap the commit index at `match`, because the rest of the follower's log may differ.
    message.commit = Math.min(peer.match, raft.log.committed);
    message.context = context;
    raft.send(message);
    peer.sentCommit = message.commit;
  }
}

/**
 * Commits the entries that a quorum has made durable. Returns true if the commit index advanced.
 */
export function maybeCommit(raft: Raft): boolean {
  return raft.log.maybeCommit(raft.tracker.committedIndex(), raft.term);
}

function sendEntries(
  raft: Raft,
  peer: Progress,
  entries: readonly Entry[],
  previousTerm: number,
): void {
  const { committed } = raft.log;
  const message = createMessage("append", peer.id);
  message.index = peer.next - 1;
  message.logTerm = previousTerm;
  message.entries = entries;
  message.commit = committed;
  raft.send(message);
  peer.sentEntries(entries.length, payloadSizeOf(entries));
  peer.sentCommit = committed;
}

function maybeSendSnapshot(raft: Raft, peer: Progress): boolean {
  const { log, logSink } = raft;
  if (!peer.recentActive) {
    logSink?.debug(`ignore sending snapshot to ${hexId(peer.id)} since it is not recently active`);
    return false;
  }
  const snapshot = log.snapshot();
  if (snapshot === "temporarily-unavailable") {
    logSink?.debug(
      `${hexId(raft.id)} failed to send snapshot to ${hexId(peer.id)} ` +
        "because snapshot is temporarily unavailable",
    );
    return false;
  }
  assert(snapshot.index > 0, "a snapshot to send is not empty");
  logSink?.debug(
    `${hexId(raft.id)} [firstindex: ${log.firstIndex()}, commit: ${log.committed}] ` +
      `sent snapshot[index: ${snapshot.index}, term: ${snapshot.term}] ` +
      `to ${hexId(peer.id)} [${describeProgress(peer.status())}]`,
  );
  peer.becomeSnapshot(snapshot.index);
  logSink?.debug(
    `${hexId(raft.id)} paused sending replication messages to ${hexId(peer.id)} ` +
      `[${describeProgress(peer.status())}]`,
  );
  const message = createMessage("snapshot", peer.id);
  message.snapshot = snapshot;
  raft.send(message);
  return true;
}
