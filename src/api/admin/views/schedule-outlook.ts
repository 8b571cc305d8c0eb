/** Finds the schedules that are due in the next minutes, and those that are failing. */
import { createHash } from "node:crypto";
import type { FailingSchedule, NextSchedule } from "#core/api-types/overview";
import { formatRfc3339, type ScheduleStatus, scheduleProblemOf } from "#core/model/index";
import { nextDueOf } from "#core/schedules/index";
import type { SleepCountsQuery } from "./coming-timers.ts";

const MINUTE_MS = 60_000;
const NEXT_MAX = 5;
const FAILING_MAX = 20;
/**
 * The most due times of schedules that are computed for one response. Each due time of a cron
 * schedule counts `CRON_COST` times.
 */
const BUDGET = 20_000;
const CRON_COST = 50;
const FINGERPRINT_CHARACTERS = 12;

/** Counts the scheduled calls in each of the coming minutes. */
export function countScheduledCalls(
  schedules: readonly ScheduleStatus[],
  { fromMs, minutes }: SleepCountsQuery,
): { readonly counts: readonly number[]; readonly isWhole: boolean } {
  const counts = new Array<number>(minutes).fill(0);
  let budget = BUDGET;
  for (const { definition, next, pause, dueCallCount } of schedules) {
    let due = pause === undefined ? next : undefined;
    let left = (definition.callsMax ?? Infinity) - dueCallCount;
    while (due !== undefined && due.dueMs < fromMs + minutes * MINUTE_MS && left-- > 0) {
      const minute = Math.max(0, Math.floor((due.dueMs - fromMs) / MINUTE_MS));
      counts[minute] = (counts[minute] ?? 0) + 1;
      budget -= definition.timing.kind === "cron" ? CRON_COST : 1;
      due = budget > 0 ? nextDueOf(definition, due.dueMs) : undefined;
    }
  }
  return { counts, isWhole: budget > 0 };
}

export function findNextSchedules(schedules: readonly ScheduleStatus[]): readonly NextSchedule[] {
  return schedules
    .flatMap(({ definition: { name }, next, pause }) =>
      next === undefined || pause !== undefined ? [] : [{ name, dueMs: next.dueMs }],
    )
    .sort((left, right) => left.dueMs - right.dueMs)
    .slice(0, NEXT_MAX)
    .map(({ name, dueMs }) => ({ name, at: formatRfc3339(dueMs) }));
}

/**
 * Lists the failing schedules. Schedules that an operator paused or that have finished need no
 * attention, and are left out.
 */
export function findFailingSchedules(
  schedules: readonly ScheduleStatus[],
): readonly FailingSchedule[] {
  const goesOn = ({ pause, next }: ScheduleStatus) => pause === undefined && next !== undefined;
  return schedules
    .filter(
      (each) => each.failuresInRow > 0 && (goesOn(each) || scheduleProblemOf(each) === "stopped"),
    )
    .sort((left, right) => right.failuresInRow - left.failuresInRow)
    .slice(0, FAILING_MAX)
    .map(failingOf);
}

function failingOf(status: ScheduleStatus): FailingSchedule {
  const { definition, failuresInRow, results, next, pause, modifiedAtMs } = status;
  const failures = results.filter(({ outcome }) => outcome === "failed").slice(0, failuresInRow);
  const [last] = failures;
  const hash = createHash("sha256").update(JSON.stringify(["schedule", definition.name]));
  return {
    name: definition.name,
    fingerprint: hash.digest("hex").slice(0, FINGERPRINT_CHARACTERS),
    failures_in_row: failuresInRow,
    is_stopped: pause !== undefined,
    reason: last?.reason ?? null,
    since: formatRfc3339(failures.at(-1)?.atMs ?? modifiedAtMs),
    last_at: formatRfc3339(last?.atMs ?? modifiedAtMs),
    next_at: next === undefined || pause !== undefined ? null : formatRfc3339(next.dueMs),
    invocation: last?.invocationId ?? null,
    service: definition.call.service,
  };
}
