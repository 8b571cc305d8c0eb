/**
 * Computes the critical path through an invocation and its callees, and compares it with the
 * handler's usual timing.
 */
import { decodeJson } from "#base/json-bytes";
import type { CriticalPathStep, HandlerStepStats, TimingView } from "#core/api-types/views";
import { stepGroupKeyOf } from "#core/journal/index";
import { formatRfc3339, type InvocationId } from "#core/model/index";
import type { AdminServices } from "../admin-services.ts";
import { describeTiming } from "./describe-timing.ts";
import { queryPartition } from "./inspectors.ts";
import type { InvocationTiming, StepGroupTiming } from "./time-spent.ts";
import { sampleHandlerTimings, typicalStepTimings } from "./usual-steps.ts";

/** Maximum callees that are read. The longest calls are read first. */
const CALLED_MAX = 32;
/** A callee's timing is read only if the call takes at least this share of the total time. */
const CALL_SHARE_MIN = 0.05;
/** Minimum number of other runs from which the usual timing is computed. */
const USUAL_RUNS_MIN = 3;

type Called = ReadonlyMap<StepGroupTiming, InvocationTiming>;

export async function viewTiming(id: InvocationId, services: AdminServices): Promise<TimingView> {
  const nowMs = Math.floor(services.clock.nowMs());
  const as_of = formatRfc3339(nowMs);
  const run = await readOne(id, services);
  if (run === undefined) return { as_of, sentence: [], path: [], usual: null };
  const [called, usual] = await Promise.all([readCalled(run, services), usualFor(run, services)]);
  const found = longestIn(run, called, true);
  const usualThere = found && (found.run === run ? usual : await usualFor(found.run, services));
  const culprit = found && { ...found, usualMs: usualOf(found.group, usualThere ?? null) };
  const usualMs = usual?.median_ms ?? undefined;
  const sentence = describeTiming({ run, culprit, usualMs, nowMs });
  return { as_of, sentence, path: pathOf(run, called, usual), usual };
}

async function readOne(id: InvocationId, { inspection }: AdminServices) {
  const partitionId = inspection.partitionOf(id);
  const answer = await queryPartition(inspection, "console.times", { partitionId, id });
  return answer && decodeJson<readonly InvocationTiming[]>(answer)[0];
}

async function readCalled(root: InvocationTiming, services: AdminServices): Promise<Called> {
  const called = new Map<StepGroupTiming, InvocationTiming>();
  const calls = [...root.groups];
  for (let reads = 0; reads < CALLED_MAX;) {
    const group = calls.sort((left, right) => left.pathMs - right.pathMs).pop();
    if (group === undefined || group.pathMs < root.tookMs * CALL_SHARE_MIN) break;
    const id = group.longest?.calledId;
    if (typeof id !== "string") continue;
    reads++;
    const run = await readOne(id as InvocationId, services);
    if (run === undefined) continue;
    called.set(group, run);
    calls.push(...run.groups);
  }
  return called;
}

/**
 * Returns the handler's typical timing, or null if there are too few other runs. A failure of the
 * SQL index also gives null, since the comparison is optional.
 */
async function usualFor(
  run: InvocationTiming,
  services: AdminServices,
): Promise<HandlerStepStats | null> {
  const sample = await sampleHandlerTimings(run, services).catch(() => []);
  const others = sample.filter(({ id }) => id !== run.id);
  return others.length < USUAL_RUNS_MIN ? null : typicalStepTimings(others);
}

function usualOf(group: StepGroupTiming, usual: HandlerStepStats | null): number | undefined {
  const step = usual?.steps.find((each) => stepGroupKeyOf(each) === stepGroupKeyOf(group));
  // Concurrent steps overlap, so scale their typical total duration by the share of their time that
  // is on the critical path.
  return step && Math.round((step.median_ms * group.count * group.pathMs) / (group.totalMs || 1));
}

/**
 * Finds the group of similarly named steps that took longest. Descends into a call as long as one
 * such group in the callee took most of the call's time.
 */
function longestIn(
  run: InvocationTiming,
  called: Called,
  isRoot = false,
): { readonly run: InvocationTiming; readonly group: StepGroupTiming } | undefined {
  const hasSteps = run.groups.some(({ longest }) => longest !== null);
  const [group] = run.groups
    .filter(({ kind, pathMs }) => pathMs > 0 && (kind === "queue" ? !isRoot : hasSteps))
    .sort((left, right) => right.pathMs - left.pathMs);
  if (group === undefined) return undefined;
  const callee = group.count === 1 ? called.get(group) : undefined;
  const inner = callee && longestIn(callee, called);
  return inner !== undefined && inner.group.pathMs > group.pathMs / 2 ? inner : { run, group };
}

function pathOf(
  run: InvocationTiming,
  called: Called,
  usual: HandlerStepStats | null,
  depth = 0,
): CriticalPathStep[] {
  return run.groups.flatMap((group) => {
    const { kind, name, count, pathMs, failedTries, longest } = group;
    if (pathMs === 0) return [];
    const step: CriticalPathStep = {
      invocation: run.id,
      depth,
      index: longest?.index ?? null,
      kind,
      name,
      count,
      took_ms: pathMs,
      usual_ms: usualOf(group, usual) ?? null,
      failed_tries: failedTries,
    };
    const callee = called.get(group);
    return [step, ...(callee === undefined ? [] : pathOf(callee, called, null, depth + 1))];
  });
}
