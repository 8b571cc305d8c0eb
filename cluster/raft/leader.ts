import { assert } from "#base/assert";
import { type ConfChange, decodeConfChange, isLeaveJoint } from "./conf-change.ts";
import { isJoint } from "./configuration.ts";
import { changeConfiguration } from "./configuration-change.ts";
import { describeConfChange, describeConfiguration, describeProgress } from "./describe.ts";
import { EMPTY_BYTES, type Entry, isConfChange } from "./entry.ts";
import { releasePostponedReads, stepReadConfirmation, stepReadIndex } from "./leader-reads.ts";
import { createMessage, type Message, NO_NODE } from "./messages.ts";
import type { Progress } from "./progress.ts";
import { hexId, type Raft } from "./raft.ts";
import {
  broadcastAppend,
  broadcastHeartbeat,
  maybeCommit,
  maybeSendAppend,
  resendEmptyProbe,
  sendAppend,
} from "./replication.ts";

/** Outcome of a proposal. "accepted" means appended or forwarded, not committed. */
export type ProposalOutcome = "accepted" | "dropped";

/** The proposed part of an entry. The leader assigns the term and index. */
export type ProposedEntry = Pick<Entry, "type" | "data">;

/** Becomes the leader of the current term after winning the election. */
export function becomeLeader(raft: Raft): void {
  assert(raft.role === "candidate", "only a candidate becomes leader");
  raft.reset(raft.term);
  raft.leaderId = raft.id;
  raft.role = "leader";
  const own = raft.tracker.memberProgress(raft.id);
  own.becomeReplicate();
  own.recentActive = true;
  // The uncommitted entries may include a membership change, so accept no new membership change
  // until all existing entries are applied.
  raft.pendingConfIndex = raft.log.lastIndex();
  // Entries of older terms commit only together with an entry of this term, so append an empty
  // entry.
  const accepted = appendEntries(raft, [{ type: "normal", data: EMPTY_BYTES }]);
  assert(accepted, "an empty entry always fits");
  raft.logSink?.info(`${hexId(raft.id)} became leader at term ${raft.term}`);
}

/** Appends proposals to the log of the leader and sends them out. */
export function proposeEntries(raft: Raft, proposed: readonly ProposedEntry[]): ProposalOutcome {
  assert(proposed.length > 0, "a proposal has at least one entry");
  if (raft.tracker.progressOf(raft.id) === undefined) return "dropped";
  if (raft.transferTarget !== NO_NODE) {
    raft.logSink?.debug(
      `${hexId(raft.id)} [term ${raft.term}] transfer leadership to ` +
        `${hexId(raft.transferTarget)} is in progress; dropping proposal`,
    );
    return "dropped";
  }
  if (!appendEntries(raft, validateConfChanges(raft, proposed))) return "dropped";
  raft.proposalsInTick += 1;
  broadcastAppend(raft);
  return "accepted";
}

/** Handles a message to a leader, after the term checks have passed it. */
export function stepLeader(raft: Raft, message: Message): ProposalOutcome {
  switch (message.type) {
    case "beat":
      broadcastHeartbeat(raft);
      return "accepted";
    case "check-quorum":
      checkQuorum(raft);
      return "accepted";
    case "propose":
      return proposeEntries(raft, message.entries);
    case "read-index":
      stepReadIndex(raft, message);
      return "accepted";
    case "forget-leader":
      return "accepted";
    default:
      stepFromPeer(raft, message);
      return "accepted";
  }
}

function stepFromPeer(raft: Raft, message: Message): void {
  const peer = raft.tracker.progressOf(message.from);
  if (peer === undefined) {
    raft.logSink?.debug(`${hexId(raft.id)} no progress available for ${hexId(message.from)}`);
    return;
  }
  switch (message.type) {
    case "append-response":
      peer.recentActive = true;
      if (message.reject) stepAppendRejected(raft, peer, message);
      else stepAppendAccepted(raft, peer, message.index);
      break;
    case "heartbeat-response":
      stepHeartbeatResponse(raft, peer, message);
      break;
    case "snapshot-status":
      stepSnapshotStatus(raft, peer, message.reject);
      break;
    case "unreachable":
      // The pipelined appends were probably lost. Probe for the index to resend from.
      if (peer.state === "replicate") peer.becomeProbe();
      // Abort the transfer: it blocks all proposals, and only the unreachable target could complete
      // it.
      if (peer.id === raft.transferTarget) raft.transferTarget = NO_NODE;
      raft.logSink?.debug(
        `${hexId(raft.id)} failed to send message to ${hexId(peer.id)} ` +
          `because it is unreachable [${describeProgress(peer.status())}]`,
      );
      break;
    case "transfer-leader":
      stepTransferLeader(raft, peer);
      break;
    default:
      // Ignore responses to finished elections, and messages for other roles.
      break;
  }
}

function appendEntries(raft: Raft, proposed: readonly ProposedEntry[]): boolean {
  const { log, term } = raft;
  let index = log.lastIndex();
  const entries: Entry[] = [];
  for (const { type, data } of proposed) {
    index += 1;
    entries.push({ term, index, type, data });
  }
  if (!raft.reserveUncommitted(entries)) {
    raft.logSink?.warn(
      `${hexId(raft.id)} appending new entries to log would exceed uncommitted entry size limit; ` +
        "dropping proposal",
    );
    return false;
  }
  log.append(entries);
  // The leader counts toward the quorum only once the entries are on its disk, so it sends itself
  // an acknowledgement that is held until then.
  const acknowledgement = createMessage("append-response", raft.id);
  acknowledgement.index = index;
  raft.send(acknowledgement);
  return true;
}

/** Replaces membership changes that must not enter the log by empty entries. */
function validateConfChanges(
  raft: Raft,
  proposed: readonly ProposedEntry[],
): readonly ProposedEntry[] {
  let validated: ProposedEntry[] | undefined;
  for (let position = 0; position < proposed.length; position += 1) {
    const entry = proposed[position] as ProposedEntry;
    if (!isConfChange(entry.type)) continue;
    const change = decodeConfChange(entry);
    const refusal = change === undefined ? "malformed conf change" : refusalOf(raft, change);
    const isEnforced = change === undefined || !raft.settings.disableConfChangeValidation;
    if (refusal !== undefined && isEnforced) {
      raft.logSink?.info(
        `${hexId(raft.id)} ignoring conf change ` +
          `${change === undefined ? "" : describeConfChange(change)} at config ` +
          `${describeConfiguration(raft.tracker.configuration)}: ${refusal}`,
      );
      validated ??= proposed.slice();
      validated[position] = { type: "normal", data: EMPTY_BYTES };
    } else {
      raft.pendingConfIndex = raft.log.lastIndex() + position + 1;
    }
  }
  return validated ?? proposed;
}

function refusalOf(raft: Raft, change: ConfChange): string | undefined {
  const { applied } = raft.log;
  if (raft.pendingConfIndex > applied) {
    return (
      `possible unapplied conf change at index ${raft.pendingConfIndex} ` +
      `(applied to ${applied})`
    );
  }
  const { configuration } = raft.tracker;
  const joint = isJoint(configuration);
  if (joint && !isLeaveJoint(change)) return "must transition out of joint config first";
  if (!joint && change.operations.length === 0) {
    return "not in joint state; refusing empty conf change";
  }
  // Validate the change against the current configuration, which is the one that it will apply to,
  // since no other change is pending. Committing an invalid change would stop every replica.
  const result = changeConfiguration(configuration, change);
  return result.ok ? undefined : result.reason;
}

function checkQuorum(raft: Raft): void {
  if (!raft.tracker.isQuorumActive()) {
    raft.logSink?.warn(`${hexId(raft.id)} stepped down to follower since quorum is not active`);
    raft.becomeFollower(raft.term, NO_NODE);
  }
  for (const peer of raft.tracker.peers) {
    if (peer.id !== raft.id) peer.recentActive = false;
  }
}

function stepAppendRejected(raft: Raft, peer: Progress, message: Message): void {
  const { index, rejectHint, logTerm } = message;
  raft.logSink?.debug(
    `${hexId(raft.id)} received MsgAppResp(rejected, hint: (index ${rejectHint}, ` +
      `term ${logTerm})) from ${hexId(peer.id)} for index ${index}`,
  );
  if (index === 0) {
    // Index 0 always matches, so this rejection means that the follower needs a snapshot.
    if (peer.state === "snapshot" || peer.match > 0) return;
    peer.becomeProbe();
    peer.needsSnapshot = true;
    sendAppend(raft, peer);
    return;
  }
  // The follower's entries up to the hint have at most the term `logTerm`, so skip the leader's
  // entries with a higher term.
  const probe = logTerm > 0 ? raft.log.findConflictByTerm(rejectHint, logTerm).index : rejectHint;
  if (!peer.maybeDecrease(index, probe)) return;
  raft.logSink?.debug(
    `${hexId(raft.id)} decreased progress of ${hexId(peer.id)} ` +
      `to [${describeProgress(peer.status())}]`,
  );
  if (peer.state === "replicate") peer.becomeProbe();
  sendAppend(raft, peer);
}

function stepAppendAccepted(raft: Raft, peer: Progress, index: number): void {
  // Even a repeated acknowledgement shows that a follower in the probe state can switch to
  // replication.
  const isProgress = peer.maybeUpdate(index) || (peer.match === index && peer.state === "probe");
  if (!isProgress) return;
  if (peer.state === "probe") {
    peer.becomeReplicate();
  } else if (peer.state === "replicate") {
    peer.inflights.freeUpTo(index);
  } else if (peer.match + 1 >= raft.log.firstIndex()) {
    // The follower needed a snapshot, but the log now has all entries that it lacks. Resume
    // replication, whichever snapshot it installed.
    raft.logSink?.debug(
      `${hexId(raft.id)} recovered from needing snapshot, resumed sending replication messages ` +
        `to ${hexId(peer.id)} [${describeProgress(peer.status())}]`,
    );
    peer.becomeProbe();
    peer.becomeReplicate();
  }
  const isOther = peer.id !== raft.id;
  if (maybeCommit(raft)) {
    releasePostponedReads(raft);
    if (!canDelayCommitBroadcast(raft)) broadcastAppend(raft);
  } else if (isOther && peer.canRaiseCommit(raft.log.committed) && !canDelayCommitBroadcast(raft)) {
    sendAppend(raft, peer);
  }
  if (!isOther) return;
  // The in-flight window has capacity again, possibly for several messages.
  while (maybeSendAppend(raft, peer, false)) {
    // The loop ends when the window is full, the follower is paused, or all entries are sent.
  }
  if (peer.id === raft.transferTarget && peer.match === raft.log.lastIndex()) {
    raft.logSink?.info(
      `${hexId(raft.id)} sent MsgTimeoutNow to ${hexId(peer.id)} after received MsgAppResp`,
    );
    raft.send(createMessage("timeout-now", peer.id));
  }
}

/**
 * True if the new commit index can wait to be sent with the next entries, which a busy leader
 * appends soon. During a membership change or a leadership transfer it is sent immediately.
 */
function canDelayCommitBroadcast({ isBusy, pendingConfIndex, log, transferTarget }: Raft): boolean {
  return isBusy && pendingConfIndex <= log.applied && transferTarget === NO_NODE;
}

function stepHeartbeatResponse(raft: Raft, peer: Progress, message: Message): void {
  peer.recentActive = true;
  if (raft.settings.probesOnce && peer.state === "probe" && peer.appendsPaused) {
    resendEmptyProbe(raft, peer);
  } else {
    peer.appendsPaused = false;
    if (peer.match < raft.log.lastIndex() || peer.state === "probe") sendAppend(raft, peer);
  }
  if (message.context.length > 0) stepReadConfirmation(raft, peer.id, message.context);
}

function stepSnapshotStatus(raft: Raft, peer: Progress, isFailure: boolean): void {
  if (peer.state !== "snapshot") return;
  // After a failure the follower lacks the snapshot, so probing must not start from the snapshot's
  // index.
  if (isFailure) peer.pendingSnapshot = 0;
  peer.becomeProbe();
  raft.logSink?.debug(
    `${hexId(raft.id)} snapshot ${isFailure ? "failed" : "succeeded"}, resumed sending ` +
      `replication messages to ${hexId(peer.id)} [${describeProgress(peer.status())}]`,
  );
  // Pause appends until the follower acknowledges the snapshot or, if sending it failed, responds
  // to a heartbeat.
  peer.appendsPaused = true;
}

function stepTransferLeader(raft: Raft, peer: Progress): void {
  const { logSink, term } = raft;
  const self = hexId(raft.id);
  const target = hexId(peer.id);
  if (peer.isLearner) {
    logSink?.debug(`${self} is learner. Ignored transferring leadership`);
    return;
  }
  const previous = raft.transferTarget;
  if (previous === peer.id) {
    logSink?.info(
      `${self} [term ${term}] transfer leadership to ${target} is in progress, ` +
        `ignores request to same node ${target}`,
    );
    return;
  }
  if (previous !== NO_NODE) {
    raft.transferTarget = NO_NODE;
    logSink?.info(
      `${self} [term ${term}] abort previous transferring leadership to ${hexId(previous)}`,
    );
  }
  if (peer.id === raft.id) {
    logSink?.debug(`${self} is already leader. Ignored transferring leadership to self`);
    return;
  }
  logSink?.info(`${self} [term ${term}] starts to transfer leadership to ${target}`);
  // The transfer has one election timeout, counted from now.
  raft.electionElapsed = 0;
  raft.transferTarget = peer.id;
  if (peer.match === raft.log.lastIndex()) {
    raft.send(createMessage("timeout-now", peer.id));
    logSink?.info(
      `${self} sends MsgTimeoutNow to ${target} immediately as ${target} ` +
        "already has up-to-date log",
    );
  } else {
    sendAppend(raft, peer);
  }
}
