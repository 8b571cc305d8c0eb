import { assertNever } from "#base/assert";
import type { Command, CommandOf, LogRecord } from "./command.ts";
import { applyAppendAudit } from "./commands/append-audit.ts";
import { applyAppendSignal } from "./commands/append-signal.ts";
import { applyAttachInvocation } from "./commands/attach-invocation.ts";
import { applyAttemptEvent } from "./commands/attempt-event.ts";
import { applyCancelInvocation } from "./commands/cancel-invocation.ts";
import { applyChangeSchedule, applyPutSchedule } from "./commands/change-schedule.ts";
import { applyCompletePromise } from "./commands/complete-promise.ts";
import { applyChangeLogCommand } from "./commands/configure-changes.ts";
import { applyDeliver, applyOutboxMessage } from "./commands/deliver.ts";
import { applyFireSchedules } from "./commands/fire-schedules.ts";
import { applyFireTimers } from "./commands/fire-timers.ts";
import { applyImportRows } from "./commands/import-rows.ts";
import { applyIngest } from "./commands/ingest.ts";
import { applyInvoke } from "./commands/invoke.ts";
import { applyKillInvocation } from "./commands/kill-invocation.ts";
import { applyListProducers } from "./commands/list-producers.ts";
import { applyPatchState } from "./commands/patch-state.ts";
import { applyPauseInvocation } from "./commands/pause-invocation.ts";
import { applyPurgeExpired } from "./commands/purge-expired.ts";
import { applyPurgeInvocation, applyPurgeJournal } from "./commands/purge-invocation.ts";
import { applyRestartInvocation } from "./commands/restart-invocation.ts";
import { applyResumeInvocation } from "./commands/resume-invocation.ts";
import { applyRewindTimes } from "./commands/rewind-times.ts";
import { applySweepTimers } from "./commands/sweep-timers.ts";
import { applyObjectMaintenance } from "./commands/tend-objects.ts";
import { applyUpdateRules } from "./commands/update-rules.ts";
import { eventIdsIn } from "./event-rules.ts";
import { applyReviewClaims } from "./flow-control/claim-review.ts";
import { applyChangeLevel } from "./flow-control/coordinator/change-level.ts";
import { applyWakeLimits } from "./flow-control/coordinator/limit-coordinator.ts";
import { applyRepeatTickets } from "./flow-control/repair.ts";
import { keepsLineages } from "./lineage.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { PartitionState } from "./partition-state.ts";
import { rememberReply, replyIfRepeated } from "./repeated-request.ts";
import { applyRenewRetries } from "./retries.ts";
import { applyWriteStreams } from "./streams/client-writes.ts";
import type { Turn } from "./turn.ts";

/** Position of a record in the log. */
export interface LogRecordPosition {
  readonly logIndex: number;
  /** Raft term of the record: the leader epoch of its proposer. */
  readonly epoch: number;
}

/**
 * Applies one committed record to the state of a partition.
 *
 * Deterministic and synchronous: the result depends on the arguments alone. Runs on every replica;
 * only the leader carries the effects out.
 *
 * @param effects receives the effects, in order
 */
export function apply(
  state: PartitionState,
  record: LogRecord,
  {
    position,
    effects,
    ends,
  }: { readonly position: LogRecordPosition } & Pick<Turn, "effects" | "ends">,
): void {
  const loopback: OutboxMessage[] = [];
  const { logIndex, epoch } = position;
  const turn: Turn = { state, nowMs: record.timeMs, logIndex, epoch, effects, ends, loopback };
  const { command } = record;
  if (replyIfRepeated(turn, command)) return;
  const limitsDue = state.limits.order.firstDue;
  const firstEffect = effects.length;
  if (command.kind !== "check-digest") applyCommand(turn, command);
  else if (command.slice !== undefined) state.setDigestSlice(command.slice);
  rememberReply(turn, command, firstEffect);
  if (loopback.length > 1 && keepsLineages(state)) state.invocations.expect(eventIdsIn(loopback));
  // Apply the messages that this partition has sent to itself, including those added along the way.
  // The loop ends, since a newly called handler sends nothing until its attempt runs.
  for (let i = 0; i < loopback.length; i++) applyOutboxMessage(turn, loopback[i] as OutboxMessage);
  if (state.limits.order.firstDue !== limitsDue) effects.push({ kind: "limits-due" });
}

function applyCommand(turn: Turn, command: Exclude<Command, CommandOf<"check-digest">>): void {
  switch (command.kind) {
    case "invoke":
      applyInvoke(turn, command);
      return;
    case "attempt-event":
      applyAttemptEvent(turn, command);
      return;
    case "renew-retries":
      applyRenewRetries(turn, command);
      return;
    case "fire-timers":
      applyFireTimers(turn, command);
      return;
    case "deliver":
    case "truncate-outbox":
    case "mark-cut":
      applyAfterCut(turn, command);
      return;
    case "attach-invocation":
      applyAttachInvocation(turn, command);
      return;
    case "append-signal":
      applyAppendSignal(turn, command);
      return;
    case "cancel-invocation":
      applyCancelInvocation(turn, command);
      return;
    case "kill-invocation":
      applyKillInvocation(turn, command);
      return;
    case "pause-invocation":
      applyPauseInvocation(turn, command);
      return;
    case "resume-invocation":
      applyResumeInvocation(turn, command);
      return;
    case "restart-invocation":
      applyRestartInvocation(turn, command);
      return;
    case "purge-invocation":
      applyPurgeInvocation(turn, command);
      return;
    case "purge-journal":
      applyPurgeJournal(turn, command);
      return;
    case "purge-expired":
      applyPurgeExpired(turn, command);
      return;
    case "patch-state":
      applyPatchState(turn, command);
      return;
    case "complete-promise":
      applyCompletePromise(turn, command);
      return;
    case "configure-changes":
    case "move-change-sink":
      applyChangeLogCommand(turn, command);
      return;
    case "import-rows":
      applyImportRows(turn, command);
      return;
    case "update-rules":
      applyUpdateRules(turn, command);
      return;
    default:
      applyOwnTablesCommand(turn, command);
  }
}

/**
 * Applies a log record caused by other partitions. If they had already passed a backup cut (a
 * consistent point across partitions), this partition first marks the same cut, so that nothing
 * before the cut depends on anything after it.
 */
function applyAfterCut(
  turn: Turn,
  command: CommandOf<"deliver" | "truncate-outbox" | "mark-cut">,
): void {
  if (command.cut !== undefined) turn.state.passCut(command.cut, turn.logIndex - 1);
  if (command.kind === "deliver") applyDeliver(turn, command);
  if (command.kind === "truncate-outbox") turn.state.outbox.truncate(command.upTo);
}

type OwnTablesKind =
  | "ingest"
  | "list-producers"
  | "fire-schedules"
  | "put-schedule"
  | "change-schedule"
  | "append-audit"
  | "tend-objects"
  | "wake-limits"
  | "change-level"
  | "rewind-times"
  | "sweep-timers"
  | "review-claims"
  | "write-streams";

/** Applies the commands of features that have separate tables, such as schedules and streams. */
function applyOwnTablesCommand(turn: Turn, command: CommandOf<OwnTablesKind>): void {
  switch (command.kind) {
    case "ingest":
      applyIngest(turn, command);
      return;
    case "list-producers":
      applyListProducers(turn, command);
      return;
    case "fire-schedules":
      applyFireSchedules(turn, command);
      return;
    case "put-schedule":
      applyPutSchedule(turn, command);
      return;
    case "change-schedule":
      applyChangeSchedule(turn, command);
      return;
    case "wake-limits":
      applyWakeLimits(turn, command);
      applyRepeatTickets(turn, command);
      return;
    case "change-level":
      applyChangeLevel(turn, command);
      return;
    case "rewind-times":
      applyRewindTimes(turn, command);
      return;
    case "sweep-timers":
      applySweepTimers(turn, command);
      return;
    case "review-claims":
      applyReviewClaims(turn, command);
      return;
    case "write-streams":
      applyWriteStreams(turn, command);
      return;
    case "tend-objects":
      applyObjectMaintenance(turn, command);
      return;
    case "append-audit":
      applyAppendAudit(turn, command);
      return;
    default:
      assertNever(command);
  }
}
