/** Computes how invocations spent their time. Runs on the partition that stores them. */

import type { TimeCategory } from "#core/api-types/views";
import {
  criticalPath,
  type Step,
  StepReader,
  stepGroupKeyOf,
  stepNamePatternOf,
  type TimeSpan,
} from "#core/journal/index";
import { type InvocationId, type InvocationStatus, parseAwakeableId } from "#core/model/index";
import { forEachInSlices, mapInSlices } from "#platform/in-slices";
import type { InspectedPartition } from "#runtime/partition/index";
import { decodeJournalRun, type StoredJournalRun } from "#runtime/partition/stored-runs";
import { readFailedAttempts } from "./failed-attempts.ts";
import { type InspectorContext, startedAtOf } from "./invocation-view.ts";
import { hasNoJournal } from "./journal-view.ts";

/** Steps of one invocation that have the same kind and a similar name. */
export interface StepGroupTiming {
  readonly kind: TimeCategory;
  readonly name: string;
  readonly count: number;
  readonly totalMs: number;
  /** The part of `totalMs` that is on the critical path. */
  readonly pathMs: number;
  readonly failedTries: number;
  /**
   * The group's longest step, preferring steps on the critical path. Null for time outside of
   * steps.
   */
  readonly longest: TimedStep | null;
}

/**
 * The time span of a journal step. For a signal, it is the time that the handler waited for the
 * signal.
 */
export interface TimedStep extends TimeSpan {
  readonly index: number;
  readonly kind: TimeCategory;
  readonly name: string;
  readonly isOpen: boolean;
  readonly calledId: string | null;
}

export interface InvocationTiming {
  readonly id: InvocationId;
  readonly service: string;
  readonly handler: string;
  readonly hasEnded: boolean;
  /** Time from the first attempt to the end of the invocation, or to its latest activity. */
  readonly tookMs: number;
  /** Size of the payloads in the invocation's journal. */
  readonly bytes: number;
  /** The groups of steps, in order of their first occurrence. */
  readonly groups: readonly StepGroupTiming[];
}

export interface InvocationTimingQuery {
  readonly ids: readonly InvocationId[];
  /** Once this many bytes of journals have been read, the remaining invocations are left out. */
  readonly bytesMax?: number;
}

const NAME_CHARACTERS_MAX = 200;
/** Maximum groups per invocation. The groups that took least time are left out. */
const GROUPS_MAX = 200;
const TIMED_KINDS: ReadonlySet<string> = new Set([
  "run",
  "call",
  "sleep",
  "attach",
  "get-promise",
  "signal",
]);

/**
 * Returns the timing of invocations. Leaves out those that are unknown, have not started, or no
 * longer have a journal.
 */
export async function readInvocationTimings(
  partition: InspectedPartition,
  { ids, bytesMax = Number.POSITIVE_INFINITY }: InvocationTimingQuery,
  { nowMs }: InspectorContext,
): Promise<readonly InvocationTiming[]> {
  const found: InvocationTiming[] = [];
  const statuses = await partition.read((state) => ids.map((id) => state.invocations.get(id)));
  const tables = await partition.tables();
  for (const [at, id] of ids.entries()) {
    if (totalPayloadBytes(found) >= bytesMax) break;
    const status = statuses[at];
    if (status === undefined || hasNoJournal(status) || startedAtOf(status) === undefined) continue;
    const { reader, ...read } = await readTimedSteps(tables.journalRuns(id), id, status);
    const attempts = await readFailedAttempts(partition, id, { status, reader });
    const failedAt = attempts.map(({ step_index }) => step_index);
    found.push(await computeInvocationTiming(id, { ...read, status, failedAt, nowMs }));
  }
  return found;
}

/** Reads the steps from disk and drops their payloads, since a journal may have gigabytes. */
async function readTimedSteps(
  pages: AsyncIterable<readonly StoredJournalRun[]>,
  id: InvocationId,
  { metadata: { restartedFrom, createdAtMs } }: InvocationStatus,
) {
  const reader = new StepReader(id);
  const steps: Step[] = [];
  let bytes = 0;
  const add = (step: Step | undefined): void => {
    // Skip the steps that a restart copied from the earlier invocation.
    if (step === undefined || (restartedFrom !== undefined && step.startMs <= createdAtMs)) return;
    const isNew = step.index === reader.length - 1;
    bytes +=
      (isNew ? step.name.length : 0) + (step.input?.length ?? 0) + (step.result?.length ?? 0);
    Object.assign(step, { input: undefined, result: undefined, failure: undefined });
    if (isNew && TIMED_KINDS.has(step.kind)) steps.push(step);
  };
  for await (const page of pages) {
    await forEachInSlices(page, (run) => {
      for (const entry of decodeJournalRun(run)) add(reader.add(entry));
    });
  }
  return { reader, steps, bytes };
}

export function totalPayloadBytes(runs: readonly InvocationTiming[]): number {
  return runs.reduce((sum, { bytes }) => sum + bytes, 0);
}

interface Recorded {
  readonly status: InvocationStatus;
  readonly steps: readonly Step[];
  /** Size of the payloads in the invocation's journal. */
  readonly bytes: number;
  /** For each failed attempt, the journal index of the step at which it failed. */
  readonly failedAt: readonly (number | null)[];
  readonly nowMs: number;
}

export async function computeInvocationTiming(
  id: InvocationId,
  recorded: Recorded,
): Promise<InvocationTiming> {
  const { status, steps, bytes, failedAt } = recorded;
  const { target, createdAtMs, executionTimeMs = 0 } = status.metadata;
  const startMs = startedAtOf(status) ?? createdAtMs;
  const hasEnded = status.kind === "completed";
  const timed = await timedSteps(steps, startMs, hasEnded ? undefined : recorded.nowMs);
  const lastMs = timed.reduce((last, { endMs }) => Math.max(last, endMs), startMs);
  const tookMs = (hasEnded ? status.completedAtMs : lastMs) - startMs;
  const failures = Map.groupBy(failedAt, (index) => index);
  const groups = await groupSteps(timed, (index) => failures.get(index)?.length ?? 0);
  const inSteps = groups.reduce((sum, { pathMs }) => sum + pathMs, 0);
  const triedInSteps = groups.reduce((sum, { failedTries }) => sum + failedTries, 0);
  const kept = new Set(groups.toSorted((a, b) => b.totalMs - a.totalMs).slice(0, GROUPS_MAX));
  return {
    id,
    service: target.service,
    handler: target.handler,
    hasEnded,
    tookMs,
    bytes,
    groups: [
      ...outside("queue", startMs - Math.max(createdAtMs, executionTimeMs), 0),
      ...groups.filter((group) => kept.has(group)),
      ...outside("between", tookMs - inSteps, failedAt.length - triedInSteps),
    ],
  };
}

function outside(
  kind: TimeCategory,
  totalMs: number,
  failedTries: number,
): readonly StepGroupTiming[] {
  const group = { kind, name: "", count: 1, totalMs, pathMs: totalMs, failedTries, longest: null };
  return totalMs > 0 ? [group] : [];
}

/**
 * Returns the time spans of an invocation's steps.
 *
 * @param nowMs undefined if the invocation has ended, in which case steps without a result were not
 *   awaited
 */
async function timedSteps(steps: readonly Step[], startMs: number, nowMs?: number) {
  // Of the unfinished steps, only the last `run` step or call gets the time until now. Unfinished
  // sleeps get none, since they mostly serve as timeouts.
  const open = steps.findLast(({ kind, endMs }) => endMs === undefined && isAtWork(kind));
  const timedOf = (step: Step): TimedStep | undefined => {
    const { index, kind, called, previousMs } = step;
    const endMs = step === open ? nowMs : step.endMs;
    if (endMs === undefined || !TIMED_KINDS.has(kind)) return undefined;
    return {
      index,
      kind: kind as TimeCategory,
      name: nameOf(step),
      isOpen: step === open,
      endMs,
      // A journal does not record when the wait for a signal began. Use the time of the preceding
      // entry, which is the latest possible start.
      startMs: Math.max(startMs, kind === "signal" ? previousMs : step.startMs),
      calledId: kind === "call" ? (called?.id ?? null) : null,
    };
  };
  const timed: TimedStep[] = [];
  await forEachInSlices(steps, (step) => {
    const span = timedOf(step);
    if (span !== undefined) timed.push(span);
  });
  return timed;
}

function isAtWork(kind: string): boolean {
  return kind === "run" || kind === "call";
}

/**
 * Returns a step's name without the parts that differ between invocations, such as keys and
 * awakeable ids.
 */
function nameOf({ kind, name, called }: Step): string {
  if (called?.target) return `${called.target.service} / ${called.target.handler}`;
  if (kind === "signal" && parseAwakeableId(name).ok) return "";
  return name.slice(0, NAME_CHARACTERS_MAX).toWellFormed();
}

async function groupSteps(timed: readonly TimedStep[], failuresAt: (index: number) => number) {
  const path = new Set(criticalPath(timed));
  const lengthOf = ({ startMs, endMs }: TimeSpan) => Math.max(0, endMs - startMs);
  const sum = (steps: readonly TimedStep[]) => steps.reduce((ms, step) => ms + lengthOf(step), 0);
  const alike = new Map<string, TimedStep[]>();
  await forEachInSlices(timed, (step) => {
    const name = stepGroupKeyOf(step);
    if (alike.get(name)?.push(step) === undefined) alike.set(name, [step]);
  });
  const describe = (steps: readonly TimedStep[]): StepGroupTiming => {
    const onPath = steps.filter((step) => path.has(step));
    const longest = (onPath.length > 0 ? onPath : steps).reduce((most, step) =>
      lengthOf(step) > lengthOf(most) ? step : most,
    );
    const { kind, name } = longest;
    return {
      kind,
      count: steps.length,
      totalMs: sum(steps),
      pathMs: sum(onPath),
      longest,
      name: steps.every((step) => step.name === name) ? name : stepNamePatternOf(name),
      failedTries: steps.reduce((count, { index }) => count + failuresAt(index), 0),
    };
  };
  return await mapInSlices(alike.values(), describe);
}
