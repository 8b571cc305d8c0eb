import {
  type Firing,
  LATE_MS_MAX,
  type MissedTimes,
  type NextDue,
  type ScheduleBackfill,
  type ScheduleDefinition,
  type ScheduleStatus,
  sha256,
  wakeTimeOf,
} from "#core/model/index";
import { dueAfter, dueUpTo } from "./due-times.ts";

/** Time between calls for due times that were missed; tells them from what an operator asks. */
const CATCH_UP_MS = 0;
/** Ranges of missed times that wait for the end of a backfill. */
const LATER_MAX = 100;

/** What a schedule does at some moment. */
export interface WakePlan {
  readonly firings: readonly Firing[];
  /** Due times that are left out, from the first to the last. */
  readonly missed: MissedTimes | undefined;
  readonly next: NextDue | undefined;
  readonly backfill: ScheduleBackfill | undefined;
}

/** The first due time after a moment, within start and end of the schedule. */
export function nextDueOf(definition: ScheduleDefinition, timeMs: number): NextDue | undefined {
  const { timing, startMs, endMs, name, jitterMs } = definition;
  // What is due at the start counts.
  const afterMs = startMs === undefined ? timeMs : Math.max(timeMs, startMs - 1);
  const dueMs = dueAfter(timing, afterMs);
  if (dueMs === undefined || (endMs !== undefined && dueMs > endMs)) return undefined;
  return { dueMs, wakeMs: dueMs + delayOf(name, dueMs, jitterMs) };
}

/**
 * Finds out what a schedule has to do now. Each call acts on one due time at most, in order.
 *
 * The schedule wakes at another time afterwards: that sets the next timer, and keeps a plan from
 * being carried out twice.
 *
 * @param isStrict all nodes know `later` of a backfill
 */
export function planWake(
  status: ScheduleStatus,
  nowMs: number,
  isStrict: boolean | undefined,
): WakePlan {
  const plan = planNow(status, nowMs, isStrict);
  const wakeMs = wakeTimeOf(status);
  if (wakeMs === undefined || wakeMs > nowMs) return plan;
  const delay = <T extends NextDue>(due: T | undefined): T | undefined =>
    due?.wakeMs === wakeMs ? due && { ...due, wakeMs: due.wakeMs + 1 } : due;
  return { ...plan, next: delay(plan.next), backfill: delay(plan.backfill) };
}

function planNow(status: ScheduleStatus, nowMs: number, isStrict: boolean | undefined): WakePlan {
  const { next, backfill, definition } = status;
  const plan = { firings: [], missed: undefined, next, backfill };
  if (next !== undefined && next.wakeMs <= nowMs) {
    return { ...plan, ...planDue(status, next, { nowMs, isStrict }) };
  }
  if (backfill !== undefined && backfill.wakeMs <= nowMs) {
    const following = followingOf(definition, backfill, nowMs);
    const callsLeft = backfill.everyMs === CATCH_UP_MS ? countLeft(status) : Infinity;
    if (callsLeft === 0) return { ...plan, backfill: undefined };
    // Those that were missed count as calls for due times where such are counted.
    const cause = callsLeft === Infinity ? "backfill" : "time";
    const firings = [{ dueMs: backfill.dueMs, cause }] as const;
    return { ...plan, firings, backfill: callsLeft === 1 ? undefined : following };
  }
  return plan;
}

/**
 * Due times of the past, within a range; undefined if there are none. It takes the place of another
 * one that a user has asked for, but not of times that were missed.
 */
export function planBackfill(
  { definition, backfill: before }: ScheduleStatus,
  range: { readonly startMs: number; readonly endMs: number; readonly everyMs: number },
  nowMs: number,
  isStrict: boolean | undefined,
): ScheduleBackfill | undefined {
  const { startMs, endMs, everyMs } = range;
  const dueMs = dueAfter(definition.timing, startMs - 1);
  if (dueMs === undefined || dueMs > endMs) return undefined;
  const isMissed = before?.everyMs === CATCH_UP_MS;
  const rest = isMissed ? [{ dueMs: before.dueMs, untilMs: before.endMs }] : [];
  const later = isStrict === true ? [...rest, ...(before?.later ?? [])] : [];
  return { dueMs, wakeMs: nowMs, endMs, everyMs: Math.max(everyMs, CATCH_UP_MS + 1), later };
}

/** Calls for missed times one after the other, whatever the rule about overlaps. */
function catchUpWith([first, ...later]: readonly MissedTimes[], wakeMs: number) {
  if (first === undefined) return undefined;
  return { dueMs: first.dueMs, wakeMs, endMs: first.untilMs, everyMs: CATCH_UP_MS, later };
}

function followingOf(
  { timing }: ScheduleDefinition,
  backfill: ScheduleBackfill,
  nowMs: number,
): ScheduleBackfill | undefined {
  const dueMs = dueAfter(backfill.timing ?? timing, backfill.dueMs);
  const wakeMs = nowMs + backfill.everyMs;
  const isOver = dueMs === undefined || dueMs > backfill.endMs;
  return isOver ? catchUpWith(backfill.later, wakeMs) : { ...backfill, dueMs, wakeMs };
}

/** Calls for due times until the schedule is over. */
function countLeft({ definition, dueCallCount, waiting }: ScheduleStatus): number {
  const { callsMax = Infinity } = definition;
  const waitingCount = waiting.filter(({ cause }) => cause === "time").length;
  return Math.max(0, callsMax - dueCallCount - waitingCount);
}

function planDue(
  { definition, backfill }: ScheduleStatus,
  { dueMs, wakeMs }: NextDue,
  { nowMs, isStrict }: { readonly nowMs: number; readonly isStrict: boolean | undefined },
): Omit<WakePlan, "backfill"> & Partial<Pick<WakePlan, "backfill">> {
  if (nowMs - wakeMs <= LATE_MS_MAX) return actOn(definition, dueMs);
  switch (definition.catchUp) {
    case "none":
      return leaveOut(definition, dueMs, nowMs);
    case "last": {
      const lastMs = lastDueOf(definition, nowMs) ?? dueMs;
      if (lastMs <= dueMs) return actOn(definition, dueMs);
      const untilMs = lastDueOf(definition, lastMs - 1) ?? dueMs;
      return { ...actOn(definition, lastMs), missed: { dueMs, untilMs } };
    }
    case "all": {
      const oldestMs = nowMs - definition.catchUpWindowMs;
      if (dueMs < oldestMs) return leaveOut(definition, dueMs, oldestMs);
      const lastMs = lastDueOf(definition, nowMs) ?? dueMs;
      if (lastMs <= dueMs) return actOn(definition, dueMs);
      const missed = { dueMs, untilMs: lastMs };
      const plan = { ...actOn(definition, lastMs), firings: [] };
      if (backfill === undefined) return { ...plan, backfill: catchUpWith([missed], nowMs) };
      // One that is under way has other times: those between were called for.
      if (isStrict !== true) return { ...plan, backfill: { ...backfill, endMs: lastMs } };
      if (backfill.later.length === LATER_MAX) return { ...plan, missed };
      return { ...plan, backfill: { ...backfill, later: [...backfill.later, missed] } };
    }
  }
}

function actOn(definition: ScheduleDefinition, dueMs: number): Omit<WakePlan, "backfill"> {
  const firings = [{ dueMs, cause: "time" }] as const;
  return { firings, missed: undefined, next: nextDueOf(definition, dueMs) };
}

/** Due times between two moments; undefined if there are none. */
export function dueBetween(
  definition: ScheduleDefinition,
  fromMs: number,
  toMs: number,
): MissedTimes | undefined {
  const first = nextDueOf(definition, fromMs);
  if (first === undefined || first.dueMs > toMs) return undefined;
  const { dueMs } = first;
  return { dueMs, untilMs: Math.max(dueMs, lastDueOf(definition, toMs) ?? dueMs) };
}

/** Leaves out all due times up to a moment. */
function leaveOut(
  definition: ScheduleDefinition,
  dueMs: number,
  timeMs: number,
): Omit<WakePlan, "backfill"> {
  const untilMs = Math.max(dueMs, lastDueOf(definition, timeMs) ?? dueMs);
  return { firings: [], missed: { dueMs, untilMs }, next: nextDueOf(definition, untilMs) };
}

function lastDueOf({ timing, endMs }: ScheduleDefinition, timeMs: number): number | undefined {
  return dueUpTo(timing, endMs === undefined ? timeMs : Math.min(timeMs, endMs));
}

const encoder = new TextEncoder();

/** A delay that looks random and is the same on every node. */
function delayOf(name: string, dueMs: number, jitterMs: number): number {
  if (jitterMs === 0) return 0;
  const hash = sha256(encoder.encode(`${name} ${dueMs}`));
  const fraction = new DataView(hash.buffer, hash.byteOffset).getUint32(0) / 2 ** 32;
  return Math.floor(fraction * (jitterMs + 1));
}
