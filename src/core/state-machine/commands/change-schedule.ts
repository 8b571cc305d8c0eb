import { assertNever } from "#base/assert";
import {
  formatRfc3339,
  type InvocationId,
  isSameTiming,
  SCHEDULE_LATE_MS_MAX,
  type ScheduleDefinition,
  type ScheduleFiring,
  type ScheduleStatus,
  unusedTriggerTime,
} from "#core/model/index";
import type { CommandOf, ScheduleChange } from "../command.ts";
import { reply } from "../messages.ts";
import type { PartitionReply, ScheduleRefusal } from "../partition-reply.ts";
import {
  fireDueTime,
  putSchedule,
  recordScheduleResult,
  startQueuedFirings,
  stopScheduleAtCallsMax,
} from "../schedules.ts";
import type { Turn } from "../turn.ts";

const DIFFERS: PartitionReply = { kind: "schedule-refused", reason: "differs" };

/** Creates or changes a schedule. A changed schedule keeps its unfinished runs and its results. */
export function applyPutSchedule(turn: Turn, command: CommandOf<"put-schedule">): void {
  const { scheduleId: id, definition, next, expected, requestId, isStrict, callee } = command;
  const before = turn.state.schedules.get(id);
  const isExpected =
    expected === undefined ||
    (expected === 0 ? before === undefined : before?.revision === expected);
  if (!isExpected) {
    const reason = before === undefined ? "gone" : "differs";
    reply(turn, requestId, { kind: "schedule-refused", reason });
    return;
  }
  const after = {
    ...(before ?? fresh(turn, definition)),
    definition,
    next,
    revision: turn.logIndex,
  };
  const strict = () => {
    const backfill = before && keepPast(before, definition);
    return stopScheduleAtCallsMax(actOnDue(turn, id, before, { ...after, callee, backfill }));
  };
  putSchedule(turn, id, before, isStrict ? strict() : after);
  reply(turn, requestId, { kind: "done" });
}

/**
 * Returns the running backfill, adapted to a changed schedule definition. The backfill keeps the
 * old timing, since the new one would yield past times that were never due.
 */
function keepPast(
  { backfill, definition: { timing } }: ScheduleStatus,
  changed: ScheduleDefinition,
): ScheduleStatus["backfill"] {
  if (backfill === undefined || isSameTiming(timing, changed.timing)) return backfill;
  return { ...backfill, timing: backfill.timing ?? timing };
}

/**
 * Makes sure that a change of the schedule does not lose a due time that has arrived but not fired
 * yet, for example because of jitter.
 */
function actOnDue(
  turn: Turn,
  id: InvocationId,
  before: ScheduleStatus | undefined,
  after: ScheduleStatus,
): ScheduleStatus {
  if (before === undefined) return after;
  const { pause, next: due } = before;
  // The schedule is paused. Keep its due time, which is reported as skipped when it resumes.
  if (pause !== undefined) return { ...after, next: due };
  if (due === undefined || due.dueMs > turn.nowMs || due.dueMs === after.next?.dueMs) return after;
  const firing = { dueMs: due.dueMs, cause: "time" } as const;
  if (after.pause === undefined) {
    if (!isSameTiming(before.definition.timing, after.definition.timing)) {
      return fireDueTime(turn, id, after, firing, true);
    }
    // A due time has arrived but not fired. Keep it and wake the schedule immediately, so that the
    // leader also finds any due times that have arrived since.
    return { ...after, next: { ...due, wakeMs: Math.min(due.wakeMs, turn.nowMs) } };
  }
  // The schedule is being paused while far behind, as after an outage. The overdue times are
  // reported as skipped when it resumes.
  if (turn.nowMs - due.wakeMs > SCHEDULE_LATE_MS_MAX) return { ...after, next: due };
  // The schedule is being paused with a due time that has not fired. Queue that call, and set
  // `next` just after it, so that a resume also finds later due times.
  const dueMs = due.dueMs + 1;
  return { ...after, next: { dueMs, wakeMs: dueMs }, waiting: [...after.waiting, firing] };
}

function fresh(turn: Turn, definition: ScheduleDefinition): ScheduleStatus {
  return {
    definition,
    incarnation: turn.logIndex,
    revision: turn.logIndex,
    createdAtMs: turn.nowMs,
    modifiedAtMs: turn.nowMs,
    pause: undefined,
    next: undefined,
    backfill: undefined,
    callee: undefined,
    callCount: 0,
    dueCallCount: 0,
    calledUpToMs: turn.state.schedules.calledUpToMs(),
    failuresInRow: 0,
    running: [],
    waiting: [],
    results: [],
  };
}

/** Applies an operator's action to a schedule. */
export function applyChangeSchedule(turn: Turn, command: CommandOf<"change-schedule">): void {
  const { scheduleId: id, requestId } = command;
  const status = turn.state.schedules.get(id);
  reply(
    turn,
    requestId,
    status === undefined ? { kind: "not-found" } : change(turn, command, status),
  );
}

function change(
  turn: Turn,
  { scheduleId: id, change: action, isStrict }: CommandOf<"change-schedule">,
  status: ScheduleStatus,
): PartitionReply {
  switch (action.kind) {
    case "delete":
      putSchedule(turn, id, status, undefined);
      return { kind: "done" };
    case "pause": {
      const { isJoint } = action;
      // Pausing all schedules together does not change those that were already paused.
      if (isJoint === true && status.pause !== undefined) return { kind: "done" };
      const atMs = (isStrict && status.pause?.atMs) || turn.nowMs;
      const pause = { atMs, reason: "operator", isJoint } as const;
      const paused = { ...status, pause };
      const strict = () => actOnDue(turn, id, status, { ...paused, next: undefined });
      putSchedule(turn, id, status, isStrict ? strict() : paused);
      return { kind: "done" };
    }
    case "resume": {
      const { next, callee } = action;
      const noted = { ...notePause(turn, status, action), pause: undefined, failuresInRow: 0 };
      // A schedule that is not paused keeps its next due time.
      const kept = status.pause === undefined ? status.next : next;
      const resumed = isStrict
        ? stopScheduleAtCallsMax({ ...noted, callee, next: kept })
        : { ...noted, next };
      putSchedule(turn, id, status, startQueuedFirings(turn, id, resumed));
      return { kind: "done" };
    }
    case "backfill":
      putSchedule(turn, id, status, { ...status, backfill: action.backfill });
      return { kind: "done" };
    case "trigger":
      if (action.revision !== undefined && action.revision !== status.revision) return DIFFERS;
      return trigger(turn, id, { ...status, callee: action.callee }, isStrict);
    default:
      return assertNever(action);
  }
}

/**
 * Records the due times that a pause skipped, so that operators can see why there were no calls.
 */
function notePause(
  turn: Turn,
  status: ScheduleStatus,
  { missed }: ScheduleChange & { readonly kind: "resume" },
): ScheduleStatus {
  const { pause } = status;
  if (pause === undefined || missed === undefined) return status;
  const { dueMs, untilMs } = missed;
  const reason = `it was paused since ${formatRfc3339(pause.atMs)}`;
  return recordScheduleResult(
    turn,
    status,
    { dueMs, cause: "time" },
    { outcome: "skipped", reason, untilMs },
  );
}

/** Makes a call now, if the overlap policy allows it. */
function trigger(
  turn: Turn,
  id: InvocationId,
  status: ScheduleStatus,
  isStrict: boolean | undefined,
): PartitionReply {
  const { callee } = status;
  const dueMs = unusedTriggerTime(status, callee?.readForMs ?? turn.nowMs);
  if (dueMs !== (callee?.readForMs ?? dueMs)) return DIFFERS;
  const firing = { dueMs, cause: "trigger" } as const;
  const after = fireDueTime(turn, id, status, firing, isStrict);
  putSchedule(turn, id, status, after);
  const run = after.running.find((candidate) => isSame(candidate, firing));
  if (run !== undefined) {
    const { invocationId } = run;
    const executionTimeMs = undefined;
    return { kind: "submitted", invocationId, executionTimeMs, status: "accepted" };
  }
  if (after.waiting.some((other) => isSame(other, firing))) return { kind: "accepted" };
  const isCalled = after.callCount > status.callCount;
  return { kind: "schedule-refused", reason: isCalled ? refusalOf(callee) : "busy" };
}

function refusalOf(callee: ScheduleStatus["callee"]): ScheduleRefusal {
  if (callee === undefined) return "handler-unknown";
  return callee.lacksScope === true ? "scope-required" : "invalid-call";
}

function isSame(left: ScheduleFiring, right: ScheduleFiring): boolean {
  return left.dueMs === right.dueMs && left.cause === right.cause;
}
