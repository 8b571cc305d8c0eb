/** Describes schedules in words, which the console and the command line show unchanged. */
import { formatDuration } from "#base/duration";
import { plural } from "#base/plural";
import { formatRfc3339, type ScheduleDefinition, type ScheduleStatus } from "#core/model/index";

/** Returns the state of a schedule as one word. */
export function scheduleStateOf({
  pause,
  next,
  backfill,
  running,
}: ScheduleStatus): "active" | "paused" | "stopped" | "finished" {
  if (pause !== undefined) return pause.reason === "failures" ? "stopped" : "paused";
  const isOver = next === undefined && backfill === undefined && running.length === 0;
  return isOver ? "finished" : "active";
}

/** Describes when a schedule is due. */
export function describeTiming({ timing }: ScheduleDefinition): string {
  switch (timing.kind) {
    case "cron":
      return `${timing.expression} (${timing.zone})`;
    case "interval":
      return `every ${formatDuration(timing.everyMs)}`;
    case "dates": {
      const [first, ...others] = timing.timesMs;
      const more = others.length === 0 ? "" : ` and ${others.length} more`;
      return `at ${seconds(first ?? 0)}${more}`;
    }
  }
}

const OVER = "over: nothing is due any more";

/** Describes what a schedule is doing and what it waits for. */
export function describeSchedule(status: ScheduleStatus): string {
  const { pause, next, backfill, running, waiting, failuresInRow, results } = status;
  const why = results.find(({ outcome }) => outcome === "failed")?.reason ?? "";
  const failures = `${count(failuresInRow, "failure")} in a row: ${why}`;
  const open = running.length === 0 ? [] : [`${count(running.length, "call")} under way`];
  if (pause !== undefined) {
    const isStopped = pause.reason === "failures";
    const since = isStopped ? `after ${failures}` : `since ${seconds(pause.atMs)}`;
    const past = backfill === undefined ? [] : ["calls for the past wait as well"];
    return [`paused ${since}`, ...open, ...past].join(", ");
  }
  const parts = [
    ...(failuresInRow === 0 ? [] : [failures]),
    ...open,
    ...(waiting.length === 0 ? [] : [`${count(waiting.length, "due time")} behind it`]),
    ...(backfill === undefined ? [] : [`calls for the past, now ${seconds(backfill.dueMs)}`]),
    ...(next === undefined ? [] : [`next at ${seconds(next.dueMs)}`]),
  ];
  return parts.length === 0 ? OVER : parts.join(", ");
}

/**
 * Describes a schedule without its next due time. Returns undefined if it only waits for that time.
 */
export function describeActivity(status: ScheduleStatus): string | undefined {
  const sentence = describeSchedule({ ...status, next: undefined });
  return sentence === OVER && status.next !== undefined ? undefined : sentence;
}

/**
 * Says why a schedule has no next call, without the text of the last error. Returns undefined if it
 * is not paused and has a next due time.
 */
export function describeIdleReason(status: ScheduleStatus): string | undefined {
  const { pause, next, failuresInRow } = status;
  const failures = `${count(failuresInRow, "failure")} in a row`;
  if (pause?.reason === "failures") return `paused after ${failures}`;
  if (pause !== undefined) return describeSchedule(status);
  if (next !== undefined) return undefined;
  if (failuresInRow > 0) return failures;
  const sentence = describeSchedule(status);
  return sentence === OVER ? "over" : sentence;
}

function count(number: number, what: string): string {
  return `${number} ${plural(number, what)}`;
}

function seconds(timeMs: number): string {
  return formatRfc3339(timeMs).replace(/\.\d+Z$/, "Z");
}
