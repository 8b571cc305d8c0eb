/** Lets a registration continue where `stet schedules drain` has stopped a schedule. */
import { DRAINED_HEADER } from "#core/api-types/schedules";
import { isSameTiming, type ScheduleStatus, type ScheduleTiming } from "#core/model/index";
import { parseDateMs } from "#platform/parse-date";
import type { ScheduleStep } from "./plan-declared.ts";

/** Returns the time up to which a drained schedule has handled its due times, if it is drained. */
export function drainedUpToMs(stored: ScheduleStatus | undefined): number | undefined {
  if (stored === undefined || stored.next !== undefined) return undefined;
  const { definition, running, waiting, results, modifiedAtMs } = stored;
  const [, first = ""] = definition.call.headers.find(([name]) => name === DRAINED_HEADER) ?? [];
  // The drain writes a time. Any other value is a header of the user from before 0.7.0.
  const firstMs = parseDateMs(first);
  if (Number.isNaN(firstMs) || definition.endMs === undefined) return undefined;
  // The drain drops a future `start`, before which no time is owed.
  const owedAfterMs = Math.min(firstMs - 1, modifiedAtMs);
  // A time may have come due between the command's read and its write.
  const handled = [...running, ...waiting, ...results]
    .filter(({ cause }) => cause !== "trigger")
    .map((each: { dueMs: number; untilMs?: number | undefined }) => each.untilMs ?? each.dueMs);
  return Math.max(definition.endMs, owedAfterMs, ...handled);
}

/**
 * Returns the time after which a declared schedule is due, or undefined for now. A new schedule
 * counts as the new name of a drained one with the same times. If that guess is wrong, a new job
 * also runs for a time during its own deploy.
 */
export function continuationMsOf(
  { declared, stored }: ScheduleStep,
  deleted: readonly ScheduleStep[],
): number | undefined {
  if (declared === undefined) return undefined;
  if (stored !== undefined) {
    const endMs = drainedUpToMs(stored);
    if (endMs === undefined || hasTimes(stored, declared.timing)) return endMs;
    // The end may be as early as the last run, and new times before the drain were never due.
    return Math.max(endMs, stored.modifiedAtMs);
  }
  const ends = deleted
    .flatMap((step) => step.stored ?? [])
    .filter((old) => hasTimes(old, declared.timing))
    .flatMap((old) => drainedUpToMs(old) ?? []);
  return ends.length === 0 ? undefined : Math.max(...ends);
}

/** New code may drop explicit times that are over, so only the later ones are compared. */
function hasTimes({ definition }: ScheduleStatus, timing: ScheduleTiming): boolean {
  const { endMs = 0 } = definition;
  const later = (each: ScheduleTiming) =>
    each.kind === "dates" ? { ...each, timesMs: each.timesMs.filter((ms) => ms > endMs) } : each;
  return isSameTiming(later(definition.timing), later(timing));
}
