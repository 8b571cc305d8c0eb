/** Computes the usual timing of a handler's steps from its latest successful invocations. */
import { decodeJson } from "#base/json-bytes";
import type { HandlerStepStats, StepStats } from "#core/api-types/views";
import { stepGroupKeyOf, stepNamePatternOf } from "#core/journal/index";
import type { InvocationId } from "#core/model/index";
import type { AdminServices } from "../admin-services.ts";
import { queryPartition } from "./inspectors.ts";
import { searchInvocations } from "./search-invocations.ts";
import { type InvocationTiming, totalPayloadBytes } from "./time-spent.ts";

export interface ServiceAndHandlerName {
  readonly service: string;
  readonly handler: string;
}

const SAMPLE_MAX = 100;
/**
 * Maximum journal steps in a sample of invocations, so a sample of long invocations holds fewer
 * invocations.
 */
const SAMPLE_STEPS_MAX = 30_000;
/**
 * Maximum bytes of payloads in a sample's journals. The invocation that reaches this limit is the
 * last.
 */
const SAMPLE_BYTES_MAX = 16 * 1024 * 1024;
const STEPS_MAX = 200;
/**
 * A sample is cached for this long, since every open page of the handler's invocations requests it.
 */
const KEPT_MS = 5_000;
const KEPT_MAX = 100;

interface Kept {
  readonly untilMs: number;
  readonly sample: Promise<readonly InvocationTiming[]>;
}

const newSamples = () => new Map<string, Kept>();

/**
 * Returns a sample of a handler's successful invocations. It is empty while the index of
 * invocations is being built.
 */
export function sampleHandlerTimings(
  of: ServiceAndHandlerName,
  services: AdminServices,
): Promise<readonly InvocationTiming[]> {
  // The cache is keyed by `inspection`. A client with access restrictions gets a new `inspection`
  // for each request, so it never shares a cached sample.
  const kept = services.caches.of(services.inspection, newSamples);
  const [name, nowMs] = [`${of.service}/${of.handler}`, services.clock.monotonicMs()];
  for (const [each, { untilMs }] of kept) {
    if (untilMs < nowMs || kept.size > KEPT_MAX) kept.delete(each);
  }
  const sample = kept.get(name)?.sample ?? readSample(of, services);
  if (!kept.has(name)) kept.set(name, { untilMs: nowMs + KEPT_MS, sample });
  const forget = () => kept.delete(name);
  sample.then((runs) => runs.length === 0 && forget(), forget);
  return sample;
}

async function readSample(
  { service, handler }: ServiceAndHandlerName,
  services: AdminServices,
): Promise<readonly InvocationTiming[]> {
  const { invocations } = await searchInvocations(services, {
    names: { service, handler },
    others: [{ field: "state", values: ["succeeded"] }],
    sort: "newest",
    limit: SAMPLE_MAX,
  });
  let steps = 0;
  const ids = invocations.flatMap(({ id, step_count: count }) => {
    const fits = steps < SAMPLE_STEPS_MAX;
    steps += count;
    return fits ? [id as InvocationId] : [];
  });
  const { inspection } = services;
  const sample: InvocationTiming[] = [];
  let failure: unknown;
  for (const [partitionId, own] of Map.groupBy(ids, (id) => inspection.partitionOf(id))) {
    const bytesMax = SAMPLE_BYTES_MAX - totalPayloadBytes(sample);
    if (bytesMax <= 0) break;
    try {
      const query = { partitionId, ids: own, bytesMax };
      const answer = await queryPartition(inspection, "console.sampled-times", query);
      if (answer !== undefined) sample.push(...decodeJson<readonly InvocationTiming[]>(answer));
    } catch (error) {
      failure = error;
    }
  }
  // If some partitions fail, the runs from the remaining partitions are still a valid sample.
  if (sample.length === 0 && failure !== undefined) throw failure;
  return sample;
}

/** Summarises the steps of a sample. The steps that take the most time come first. */
export function typicalStepTimings(sample: readonly InvocationTiming[]): HandlerStepStats {
  const all = sample.flatMap(({ id, groups }) => groups.map((group) => ({ ...group, id })));
  const wholeMs = all.reduce((sum, { pathMs }) => sum + pathMs, 0);
  const steps = [...Map.groupBy(all, stepGroupKeyOf).values()].map((groups) => {
    const sum = (of: "count" | "totalMs" | "pathMs" | "failedTries") =>
      groups.reduce((total, group) => total + group[of], 0);
    const slowest = groups.reduce((most, group) => (group.totalMs > most.totalMs ? group : most));
    const { kind, name } = slowest;
    const times = groups.map(({ totalMs, count }) => totalMs / count);
    const step: StepStats = {
      kind,
      name: groups.every((group) => group.name === name) ? name : stepNamePatternOf(name),
      count: sum("count"),
      total_ms: sum("totalMs"),
      median_ms: quantile(times, 0.5),
      p95_ms: quantile(times, 0.95),
      share: Number((sum("pathMs") / Math.max(1, wholeMs)).toFixed(3)),
      failed_tries: sum("failedTries"),
      slowest: { invocation: slowest.id, index: slowest.longest?.index ?? null },
    };
    return step;
  });
  const took = sample.map(({ tookMs }) => tookMs);
  return {
    sampled: sample.length,
    median_ms: sample.length === 0 ? null : quantile(took, 0.5),
    steps: steps.sort((left, right) => right.total_ms - left.total_ms).slice(0, STEPS_MAX),
  };
}

function quantile(values: readonly number[], part: number): number {
  const sorted = values.toSorted((left, right) => left - right);
  return Number((sorted[Math.ceil(part * sorted.length) - 1] ?? 0).toFixed(1));
}
