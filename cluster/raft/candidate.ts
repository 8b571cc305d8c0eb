import { describeRole } from "./describe.ts";
import { campaign, recordVote } from "./election.ts";
import { stepAppend, stepHeartbeat, stepSnapshot } from "./follower.ts";
import { becomeLeader, type ProposalOutcome } from "./leader.ts";
import { type Message, NO_NODE } from "./messages.ts";
import { hexId, type Raft } from "./raft.ts";
import { broadcastAppend } from "./replication.ts";

/** Handles a message to a candidate or pre-candidate, after the term checks have passed it. */
export function stepCandidate(raft: Raft, message: Message): ProposalOutcome {
  switch (message.type) {
    case "propose":
      raft.logSink?.info(`${hexId(raft.id)} no leader at term ${raft.term}; dropping proposal`);
      return "dropped";
    case "append":
      raft.becomeFollower(message.term, message.from);
      stepAppend(raft, message);
      break;
    case "heartbeat":
      raft.becomeFollower(message.term, message.from);
      stepHeartbeat(raft, message);
      break;
    case "snapshot":
      raft.becomeFollower(message.term, message.from);
      stepSnapshot(raft, message);
      break;
    case "vote-response":
    case "pre-vote-response":
      stepVoteResponse(raft, message);
      break;
    case "timeout-now":
      raft.logSink?.debug(
        `${hexId(raft.id)} [term ${raft.term} state ${describeRole(raft.role)}] ` +
          `ignored MsgTimeoutNow from ${hexId(message.from)}`,
      );
      break;
    default:
      // A candidate has no leader to forward requests to.
      break;
  }
  return "accepted";
}

function stepVoteResponse(raft: Raft, message: Message): void {
  const isPreElection = raft.role === "pre-candidate";
  // Late pre-vote responses do not count in the election that follows the pre-vote.
  if (isPreElection !== (message.type === "pre-vote-response")) return;
  // A rejection carries the voter's last committed index and term. If this log has that entry,
  // commit up to it, and step down to apply those entries first, since they may change the voters.
  if (message.reject && raft.log.maybeCommit(message.commit, message.logTerm)) {
    raft.becomeFollower(raft.term, NO_NODE);
    return;
  }
  const { result } = recordVote(raft, message);
  if (result === "won") {
    if (isPreElection) {
      campaign(raft, "election");
    } else {
      becomeLeader(raft);
      broadcastAppend(raft);
    }
  } else if (result === "lost") {
    raft.becomeFollower(raft.term, NO_NODE);
  }
}
