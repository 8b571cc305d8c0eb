import { assert } from "#base/assert";
import { stepCandidate } from "./candidate.ts";
import { confChangeEntryType, encodeConfChange, LEAVE_JOINT } from "./conf-change.ts";
import { describeConfiguration, describeMessageType } from "./describe.ts";
import {
  isIgnoredInLease,
  rejectOutdatedPreVote,
  startElection,
  stepVoteRequest,
} from "./election.ts";
import { type Entry, totalEncodedSize } from "./entry.ts";
import { stepFollower } from "./follower.ts";
import { type ProposalOutcome, proposeEntries, stepLeader } from "./leader.ts";
import { createMessage, type Message, NO_NODE } from "./messages.ts";
import { hexId, type Raft } from "./raft.ts";
import { sendAppend } from "./replication.ts";
import type { Snapshot } from "./snapshot.ts";

/**
 * Handles one message. It checks the message's term first, and then dispatches by type and role.
 */
export function step(raft: Raft, message: Message): ProposalOutcome {
  const { term } = message;
  if (term !== 0 && term !== raft.term) {
    if (term > raft.term) {
      if (!acceptHigherTerm(raft, message)) return "accepted";
    } else {
      stepLowerTerm(raft, message);
      return "accepted";
    }
  }
  switch (message.type) {
    case "hup":
      startElection(raft, raft.settings.preVote ? "pre-election" : "election");
      return "accepted";
    case "vote":
    case "pre-vote":
      stepVoteRequest(raft, message);
      return "accepted";
    case "storage-append-response":
      stepStored(raft, message);
      return "accepted";
    case "storage-apply-response":
      markEntriesApplied(raft, message.entries);
      return "accepted";
    default:
      return stepByRole(raft, message);
  }
}

/** Records that the application has applied these committed entries. */
export function markEntriesApplied(raft: Raft, entries: readonly Entry[]): void {
  const last = entries[entries.length - 1];
  if (last === undefined) return;
  const bounded = raft.log.applyingBytesMax !== Number.POSITIVE_INFINITY;
  appliedTo(raft, last.index, bounded ? totalEncodedSize(entries) : 0);
  raft.releaseUncommitted(entries);
}

/** Advances logical time by one tick. */
export function tick(raft: Raft): void {
  if (raft.role === "leader") tickLeader(raft);
  else tickFollower(raft);
}

function stepByRole(raft: Raft, message: Message): ProposalOutcome {
  switch (raft.role) {
    case "leader":
      return stepLeader(raft, message);
    case "follower":
      return stepFollower(raft, message);
    case "candidate":
    case "pre-candidate":
      return stepCandidate(raft, message);
  }
}

/**
 * Moves to a message's higher term, unless the message must not cause that. Returns false if the
 * message is to be ignored.
 */
function acceptHigherTerm(raft: Raft, message: Message): boolean {
  const { type } = message;
  const isRequest = type === "vote" || type === "pre-vote";
  if (isRequest && isIgnoredInLease(raft, message)) return false;
  // Neither a pre-vote request nor a granted pre-vote starts the later term.
  if (type === "pre-vote" || (type === "pre-vote-response" && !message.reject)) return true;
  raft.logSink?.info(
    `${hexId(raft.id)} [term: ${raft.term}] received a ${describeMessageType(type)} message with ` +
      `higher term from ${hexId(message.from)} [term: ${message.term}]`,
  );
  const isLeader = type === "append" || type === "heartbeat" || type === "snapshot";
  raft.becomeFollower(message.term, isLeader ? message.from : NO_NODE);
  return true;
}

function stepLowerTerm(raft: Raft, message: Message): void {
  const { type, term, from } = message;
  const { checkQuorum, preVote } = raft.settings;
  if ((checkQuorum || preVote) && (type === "heartbeat" || type === "append")) {
    // A leader of a lower term has sent this message. Respond, which moves that leader to this
    // replica's term. Otherwise this replica could never rejoin, since the leader's followers
    // ignore its vote requests.
    raft.send(createMessage("append-response", from));
  } else if (type === "pre-vote") {
    rejectOutdatedPreVote(raft, message);
  } else if (type === "storage-append-response") {
    if (message.index !== 0) {
      // Ignore a storage acknowledgement from an older term. Its entries may have been overwritten
      // and appended again since, by writes that are not durable yet. A later acknowledgement will
      // mark them as stable.
      raft.logSink?.info(
        `${hexId(raft.id)} [term: ${raft.term}] ignored entry appends from a ` +
          `${describeMessageType(type)} message with lower term [term: ${term}]`,
      );
    }
    // A snapshot holds committed state only, so it is valid in every term.
    if (message.snapshot !== undefined) snapshotApplied(raft, message.snapshot);
  } else {
    raft.logSink?.info(
      `${hexId(raft.id)} [term: ${raft.term}] ignored ` +
        `a ${describeMessageType(type)} message with ` +
        `lower term from ${hexId(from)} [term: ${term}]`,
    );
  }
}

function stepStored(raft: Raft, message: Message): void {
  if (message.index !== 0) raft.log.unstable.stableTo(message.index, message.logTerm);
  if (message.snapshot !== undefined) snapshotApplied(raft, message.snapshot);
}

function snapshotApplied(raft: Raft, snapshot: Snapshot): void {
  raft.log.unstable.stableSnapshotTo(snapshot.index);
  appliedTo(raft, snapshot.index, 0);
}

function appliedTo(raft: Raft, index: number, size: number): void {
  const applied = Math.max(index, raft.log.applied);
  raft.log.appliedTo(applied, size);
  const { configuration } = raft.tracker;
  if (!configuration.autoLeave || raft.role !== "leader") return;
  if (applied < raft.pendingConfIndex) return;
  // Propose to leave the joint configuration. The proposal is dropped only during a leadership
  // transfer. Then either the new leader proposes it, or this leader retries when it applies the
  // next entry.
  const outcome = proposeEntries(raft, [
    { type: confChangeEntryType(LEAVE_JOINT), data: encodeConfChange(LEAVE_JOINT) },
  ]);
  const text = describeConfiguration(configuration);
  if (outcome === "accepted") {
    raft.logSink?.info(`initiating automatic transition out of joint configuration ${text}`);
  } else {
    raft.logSink?.debug(
      `not initiating automatic transition out of joint configuration ${text}: ` +
        "raft proposal dropped",
    );
  }
}

function tickFollower(raft: Raft): void {
  raft.electionElapsed += 1;
  if (raft.electionElapsed < raft.randomizedElectionTicks || !raft.isPromotable()) return;
  raft.electionElapsed = 0;
  step(raft, localMessage("hup", raft.id));
}

function tickLeader(raft: Raft): void {
  const { electionTicks, heartbeatTicks, checkQuorum, busyProposals } = raft.settings;
  raft.heartbeatElapsed += 1;
  raft.electionElapsed += 1;
  if (raft.electionElapsed >= electionTicks) {
    raft.electionElapsed = 0;
    if (checkQuorum) step(raft, localMessage("check-quorum", raft.id));
    // Abort a leadership transfer that has not finished within an election timeout. Then stop if
    // the quorum check has made this leader step down.
    raft.transferTarget = NO_NODE;
    if ((raft.role as string) !== "leader") return;
  }
  if (raft.heartbeatElapsed >= heartbeatTicks) {
    raft.heartbeatElapsed = 0;
    step(raft, localMessage("beat", raft.id));
  }
  if (busyProposals > 0) tickCommit(raft);
}

/**
 * Runs at each leader tick: notes whether the leader is busy with proposals, and sends the commit
 * index to followers that have not been sent it yet.
 */
function tickCommit(raft: Raft): void {
  raft.isBusy = raft.proposalsInTick >= raft.settings.busyProposals;
  raft.proposalsInTick = 0;
  for (const peer of raft.tracker.peers) {
    if (peer.id !== raft.id && peer.canRaiseCommit(raft.log.committed)) sendAppend(raft, peer);
  }
}

function localMessage(type: "hup" | "beat" | "check-quorum", id: number): Message {
  assert(id > 0, "a replica has an id");
  const message = createMessage(type, id);
  message.from = id;
  return message;
}
