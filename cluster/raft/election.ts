import { assert } from "#base/assert";
import { voterIds } from "./configuration.ts";
import { describeMessageType } from "./describe.ts";
import { isConfChange } from "./entry.ts";
import { createMessage, type Message, type MessageType } from "./messages.ts";
import { hexId, type Raft } from "./raft.ts";
import type { VoteTally } from "./tracker.ts";

/**
 * The kind of campaign: a pre-vote, a real election, or an election that the leader requested to
 * transfer its leadership.
 */
export type CampaignKind = "pre-election" | "election" | "transfer";

/**
 * The context of vote requests during a leadership transfer. It makes voters ignore the leader's
 * lease.
 */
const TRANSFER_MARK: Uint8Array = Uint8Array.from("CampaignTransfer", (character) =>
  character.charCodeAt(0),
);

/** Starts an election unless this replica must not lead. */
export function startElection(raft: Raft, kind: CampaignKind): void {
  const { logSink } = raft;
  const self = hexId(raft.id);
  if (raft.role === "leader") {
    logSink?.debug(`${self} ignoring MsgHup because already leader`);
    return;
  }
  if (!raft.isPromotable()) {
    logSink?.warn(`${self} is unpromotable and can not campaign`);
    return;
  }
  if (hasUnappliedConfChange(raft)) {
    logSink?.warn(
      `${self} cannot campaign at term ${raft.term} since there are still pending ` +
        "configuration changes to apply",
    );
    return;
  }
  logSink?.info(`${self} is starting a new election at term ${raft.term}`);
  campaign(raft, kind);
}

/**
 * Becomes a candidate or pre-candidate, and requests a vote from every voter, including this
 * replica.
 */
export function campaign(raft: Raft, kind: CampaignKind): void {
  const { logSink, log } = raft;
  if (!raft.isPromotable()) {
    // A pre-candidate can lose its right to lead if a snapshot arrives during the pre-vote.
    logSink?.warn(`${hexId(raft.id)} is unpromotable; campaign() should have been called`);
  }
  const isPreElection = kind === "pre-election";
  if (isPreElection) raft.becomePreCandidate();
  else raft.becomeCandidate();
  // A pre-vote is for the next term, but does not increment this replica's term.
  const term = isPreElection ? raft.term + 1 : raft.term;
  const type: MessageType = isPreElection ? "pre-vote" : "vote";
  for (const id of voterIds(raft.tracker.configuration)) {
    if (id === raft.id) {
      // Like any other vote, this replica's own vote counts only once it is durable.
      const own = createMessage(voteResponseType(type), id);
      own.term = term;
      raft.send(own);
      continue;
    }
    const request = createMessage(type, id);
    request.term = term;
    request.index = log.lastIndex();
    request.logTerm = log.lastTerm();
    if (kind === "transfer") request.context = TRANSFER_MARK;
    logSink?.info(
      `${hexId(raft.id)} [logterm: ${request.logTerm}, index: ${request.index}] sent ` +
        `${describeMessageType(type)} request to ${hexId(id)} at term ${raft.term}`,
    );
    raft.send(request);
  }
}

/** Records one vote response and returns the tally. */
export function recordVote(raft: Raft, message: Message): VoteTally {
  const name = describeMessageType(message.type);
  const rejection = message.reject ? " rejection" : "";
  raft.logSink?.info(
    `${hexId(raft.id)} received ${name}${rejection} from ${hexId(message.from)} ` +
      `at term ${raft.term}`,
  );
  raft.tracker.recordVote(message.from, !message.reject);
  const tally = raft.tracker.tallyVotes();
  raft.logSink?.info(
    `${hexId(raft.id)} has received ${tally.granted} ${name} votes ` +
      `and ${tally.rejected} vote rejections`,
  );
  return tally;
}

/**
 * Responds to a vote or pre-vote request of this term, or to a pre-vote request for a later term.
 *
 * Learners vote too, because the candidate may have seen a promotion that has not reached this
 * replica.
 */
export function stepVoteRequest(raft: Raft, message: Message): void {
  const { log } = raft;
  const isFree = raft.vote === 0 && raft.leaderId === 0;
  const isFuture = message.type === "pre-vote" && message.term > raft.term;
  const mayVote = raft.vote === message.from || isFree || isFuture;
  const granted = mayVote && log.isUpToDate({ index: message.index, term: message.logTerm });
  raft.logSink?.info(
    `${describeVoter(raft)} ${granted ? "cast" : "rejected"} ` +
      `${describeRequest(message, granted ? "for" : "from")} at term ${raft.term}`,
  );
  const response = createMessage(voteResponseType(message.type), message.from);
  // A grant carries the request's term, because a candidate discards responses of other terms. A
  // rejection carries this replica's term, so that a stale candidate learns it.
  response.term = granted ? message.term : raft.term;
  response.reject = !granted;
  if (!granted && raft.settings.refusalsTellCommit) {
    const commitTerm = log.term(log.committed);
    response.commit = log.committed;
    response.logTerm = typeof commitTerm === "number" ? commitTerm : 0;
  }
  raft.send(response);
  if (granted && message.type === "vote") {
    raft.electionElapsed = 0;
    raft.vote = message.from;
  }
}

/**
 * True if a vote request for a higher term must be ignored because the current leader is alive.
 *
 * Otherwise a replica that was disconnected could depose a leader that all other replicas can
 * reach.
 */
export function isIgnoredInLease(raft: Raft, message: Message): boolean {
  const { electionTicks, checkQuorum } = raft.settings;
  const inLease = checkQuorum && raft.leaderId !== 0 && raft.electionElapsed < electionTicks;
  if (!inLease || isTransferMark(message.context)) return false;
  raft.logSink?.info(
    `${describeVoter(raft)} ignored ${describeRequest(message, "from")} at term ${raft.term}: ` +
      `lease is not expired (remaining ticks: ${electionTicks - raft.electionElapsed})`,
  );
  return true;
}

/** Rejects a pre-vote request of a lower term, so that the sender learns the current term. */
export function rejectOutdatedPreVote(raft: Raft, message: Message): void {
  raft.logSink?.info(
    `${describeVoter(raft)} rejected ${describeRequest(message, "from")} at term ${raft.term}`,
  );
  const response = createMessage("pre-vote-response", message.from);
  response.term = raft.term;
  response.reject = true;
  raft.send(response);
}

function voteResponseType(type: MessageType): MessageType {
  assert(type === "vote" || type === "pre-vote", "only vote requests have vote responses");
  return type === "vote" ? "vote-response" : "pre-vote-response";
}

function describeVoter(raft: Raft): string {
  const { log } = raft;
  return (
    `${hexId(raft.id)} [logterm: ${log.lastTerm()}, index: ${log.lastIndex()}, ` +
    `vote: ${hexId(raft.vote)}]`
  );
}

function describeRequest(message: Message, preposition: "for" | "from"): string {
  return (
    `${describeMessageType(message.type)} ${preposition} ` +
    `${hexId(message.from)} [logterm: ${message.logTerm}, index: ${message.index}]`
  );
}

function isTransferMark(context: Uint8Array): boolean {
  return (
    context.length === TRANSFER_MARK.length &&
    context.every((byte, position) => byte === TRANSFER_MARK[position])
  );
}

/**
 * True if a committed membership change waits to be applied.
 *
 * A leader elected meanwhile would decide with an outdated set of voters.
 */
function hasUnappliedConfChange(raft: Raft): boolean {
  const { log } = raft;
  let next = log.applied + 1;
  // Scan in pages, because the unapplied entries may be too large to hold in memory together.
  while (next <= log.committed) {
    const page = log.slice(next, log.committed + 1, log.applyingBytesMax);
    // These entries are compacted, but not yet reported as applied. They may include a membership
    // change, so this replica must not campaign yet.
    if (typeof page === "string") return true;
    assert(page.length > 0, "a page of entries holds at least one");
    if (page.some((entry) => isConfChange(entry.type))) return true;
    next += page.length;
  }
  return false;
}
