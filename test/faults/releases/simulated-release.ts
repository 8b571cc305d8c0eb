/** A release under made-up calls and virtual time, with the real draw, counts and verdict. */
import { assertPresent } from "#base/assert";
import { type AttemptEvent, failureOf, type InvocationId } from "#core/model/index";
import { cart, register } from "#fixtures/release-registry";
import type { Trial } from "#runtime/invoker/index";
import { TrialCounts } from "#runtime/releases/trial-counts";
import { judge } from "#runtime/releases/verdict";
import {
  isRunning,
  lastChangeOf,
  type ReleaseChange,
  releaseNameOf,
} from "#runtime/schema/release";
import { decide, type ReleaseWish, requireRelease } from "#runtime/schema/release-changes";
import { EMPTY_SCHEMA_DOCUMENT } from "#runtime/schema/schema-document";
import { placeOf } from "#runtime/schema/split";
import { SimRandom } from "../../simulation/sim-random.ts";

const LOOK_MS = 2_000;

export interface Call {
  readonly handler: string;
  readonly key: string | undefined;
  /** Since the start of the release. */
  readonly atMs: number;
}

export interface Behaviour {
  readonly outcome: "succeeds" | "fails" | "terminal";
  readonly durationMs: number;
}

export interface Workload {
  readonly callsPerSecond: number;
  nextCall(atMs: number): Call;
  behave(call: Call, isNew: boolean): Behaviour;
}

export interface Played extends ReleaseChange {
  readonly calls: number;
  readonly newCalls: number;
  readonly waitsFor: string | undefined;
}

const TERMINAL = {
  kind: "command",
  command: { kind: "output", result: { kind: "failure", failure: failureOf(500, "no") } },
} as AttemptEvent;

/** Returns the last change of the release, when it has ended or the time is over. */
export function playRelease(
  seed: number,
  workload: Workload,
  wish: ReleaseWish,
  endMs: number,
): Played {
  const old = register(EMPTY_SCHEMA_DOCUMENT, "old", { services: [cart()], nowMs: 0 });
  let { document, id } = register(old.document, `new-${seed}`, { release: wish, nowMs: 1 });
  let nowMs = 1;
  const counts = new TrialCounts({ nowMs: () => nowMs, monotonicMs: () => nowMs });
  let open: (Behaviour & { readonly trial: Trial; readonly endMs: number })[] = [];
  const totals = { calls: 0, newCalls: 0, waitsFor: undefined as string | undefined };
  for (let lookMs = LOOK_MS; lookMs <= endMs; lookMs += LOOK_MS) {
    const release = requireRelease(document, id);
    if (!isRunning(release)) break;
    for (; nowMs < lookMs; nowMs += 1_000 / workload.callsPerSecond) {
      const call = workload.nextCall(nowMs);
      const invocationId = `inv_${totals.calls++}` as InvocationId;
      const placed = placeOf(
        { release, oldId: old.id },
        invocationId,
        { ...call, scope: undefined },
        Math.ceil(nowMs),
      );
      if (placed.deploymentId === id) totals.newCalls++;
      const facts = { ...placed, release, handler: call.handler, isFirst: true, isRetry: false };
      const behaviour = workload.behave(call, placed.deploymentId === id);
      const trial = assertPresent(counts.begin(facts), "the step is the present one");
      open.push({ ...behaviour, trial, endMs: nowMs + behaviour.durationMs });
    }
    const nextCallMs = nowMs;
    for (const each of open
      .filter((one) => one.endMs <= lookMs)
      .sort((a, b) => a.endMs - b.endMs)) {
      nowMs = each.endMs;
      if (each.outcome === "terminal") each.trial.note([TERMINAL]);
      each.trial.end(each.outcome === "fails" ? "failed" : "completed");
    }
    open = open.filter((one) => one.endMs > lookMs);
    nowMs = nextCallMs;
    const { decision, waitsFor } = judge(release, counts.cohortsOf(releaseNameOf(release)), lookMs);
    totals.waitsFor = waitsFor;
    if (decision !== undefined) document = decide(document, release, decision, lookMs);
  }
  return { ...lastChangeOf(requireRelease(document, id)), ...totals };
}

/**
 * Calls whose outcome does not depend on their side, in all the ways that mislead a comparison:
 * few keys or very busy ones, keys that always fail or are slow, outages, and long tails.
 */
export function equalWorkload(seed: number, callsPerSecond: number): Workload {
  const random = new SimRandom(seed);
  const fraction = () => (random.nextBelow(2 ** 30) + 0.5) / 2 ** 30;
  const keyCount = random.pick([0, 0, 30, 300, 100_000]);
  const skew = random.pick([1, 2, 5]);
  const handlerCount = random.pick([1, 3, 12]);
  const [failRate, terminalRate] = [0, 1].map(() => random.pick([0, 0.001, 0.02, 0.2]));
  const oddKeysOneIn = random.pick([0, 10, 50]);
  const outages = Array.from({ length: random.between(0, 3) }, () => {
    const startMs = random.nextBelow(300_000);
    return { startMs, endMs: startMs + random.between(1_000, 90_000), rate: random.pick([0.5, 1]) };
  });
  return {
    callsPerSecond,
    nextCall: (atMs) => ({
      handler: `Cart/${Math.floor(fraction() ** 2 * handlerCount)}`,
      key: keyCount === 0 ? undefined : `${Math.floor(fraction() ** skew * keyCount)}`,
      atMs,
    }),
    behave({ handler, key, atMs }) {
      const oddity =
        key === undefined || oddKeysOneIn === 0 ? -1 : (Number(key) + seed) % oddKeysOneIn;
      const outage = outages.find(({ startMs, endMs }) => atMs >= startMs && atMs < endMs);
      const fails = fraction() < (outage?.rate ?? (failRate as number));
      const isTerminal = oddity === 0 || fraction() < (terminalRate as number);
      const usualMs = 10 * handler.length * (oddity === 1 ? 50 : 1);
      const outcome = fails ? "fails" : isTerminal ? "terminal" : "succeeds";
      return { outcome, durationMs: Math.min(usualMs / fraction() ** 0.7, 60_000) };
    },
  };
}
