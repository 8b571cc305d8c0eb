import { assertNever } from "#base/assert";
import { type Failure, type InvocationId, KILLED } from "#core/model/index";
import type { CommandOf, RequestId } from "../command.ts";
import { completeInvocation, completeUnstarted, type StartedStatus } from "../completion.ts";
import { hasRunBefore } from "../flow-control/admission.ts";
import { reply, sendThroughOutbox } from "../messages.ts";
import type { OutboxMessage } from "../outbox-message.ts";
import type { PartitionReply } from "../partition-reply.ts";
import type { Turn } from "../turn.ts";
import { killCallees } from "./kill-callees.ts";
import { leaveQueueAsPaused, pauseWithoutJournalEvent } from "./pause-invocation.ts";

/** The most journal entries that one record scans for callees. */
const ENTRIES_PER_RECORD_MAX = 256;

/** Kills an invocation at an operator's request, without involving its handler. */
export function applyKillInvocation(turn: Turn, command: CommandOf<"kill-invocation">): void {
  const answered = kill(turn, command.invocationId, command);
  if (answered !== "goes-on") reply(turn, command.requestId, answered);
}

/**
 * Continues to kill an invocation whose journal is too long for one record. If another kill has
 * ended it meanwhile, and perhaps spared its sends, this one is answered as if it had come later.
 */
export function continueKill(
  turn: Turn,
  message: OutboxMessage & { readonly kind: "continue-kill" },
): void {
  const { targetId, incarnation, from, requestId, sparesSends } = message;
  const status = turn.state.invocations.get(targetId);
  const isSame = status !== undefined && status.metadata.incarnation === incarnation;
  const answered = isSame ? kill(turn, targetId, { requestId, from, sparesSends }) : NOT_FOUND;
  if (answered !== "goes-on") reply(turn, requestId, answered);
}

const DONE: PartitionReply = { kind: "done" };
const NOT_FOUND: PartitionReply = { kind: "not-found" };

/** The progress of a kill, and the request that waits for it. */
interface KillProgress {
  readonly requestId: RequestId | undefined;
  /** The journal entries before this index have been scanned. */
  readonly from?: number;
  /** Replaces KILLED, and spares the callees. */
  readonly failure?: Failure | undefined;
  /**
   * Leaves out the sends of the invocation and of its callees, which may undo their work. Stet sets
   * it where its own kill stands in for a cancellation. Needs `spared-sends`.
   */
  readonly sparesSends?: boolean | undefined;
}

/**
 * Ends an invocation and, through the outbox, everything that it called.
 *
 *   scheduled, inboxed          -> free        waiting callers get KILLED, nothing is retained
 *   invoked, suspended, paused  -> completed   with KILLED; its callees are killed too
 *   completed, free             -> (same)      only reply
 *
 * An invocation with a long journal is paused first, and ends in a later record. The function then
 * returns `goes-on`.
 */
export function kill(
  turn: Turn,
  id: InvocationId,
  progress: KillProgress,
): PartitionReply | "goes-on" {
  const status = turn.state.invocations.get(id);
  if (status === undefined) {
    // An attempt may outlive its invocation: aborting one that does not exist is harmless.
    turn.effects.push({ kind: "abort", invocationId: id });
    return NOT_FOUND;
  }
  const result = { kind: "failure", failure: progress.failure ?? KILLED } as const;
  switch (status.kind) {
    case "scheduled":
      completeUnstarted(turn, id, status, result);
      return DONE;
    case "inboxed": {
      if (!hasRunBefore(status)) {
        completeUnstarted(turn, id, status, result);
        return DONE;
      }
      return killStarted(turn, { id, status: leaveQueueAsPaused(turn, id, status) }, progress);
    }
    case "invoked":
    case "suspended":
    case "paused":
      return killStarted(turn, { id, status }, progress);
    case "completed":
      return { kind: "already-completed" };
    default:
      return assertNever(status);
  }
}

function killStarted(
  turn: Turn,
  { id, status }: { readonly id: InvocationId; readonly status: StartedStatus },
  { requestId, failure, sparesSends, from = failure ? status.journal.length : 0 }: KillProgress,
): PartitionReply | "goes-on" {
  const { length } = status.journal;
  const end = Math.min(length, from + ENTRIES_PER_RECORD_MAX);
  killCallees(turn, { id, status }, { from, end, sparesSends });
  turn.effects.push({ kind: "abort", invocationId: id });
  if (end < length) {
    // Pause the invocation, so that it does not run while its remaining callees are killed.
    pauseWithoutJournalEvent(turn, id, status);
    const { incarnation } = status.metadata;
    sendThroughOutbox(turn, {
      kind: "continue-kill",
      targetId: id,
      incarnation,
      from: end,
      requestId,
      sparesSends,
    });
    return "goes-on";
  }
  const { journal, pin } = status;
  completeInvocation(turn, {
    id,
    status,
    journal,
    pin,
    result: { kind: "failure", failure: failure ?? KILLED },
  });
  return DONE;
}
