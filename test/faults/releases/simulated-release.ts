/** A release under made-up calls and virtual time, with the real draw, counts and verdict. */
import { assertPresent } from "#base/assert";
import {
  type AttemptEvent,
  type BlockingCaller,
  failureOf,
  type InvocationId,
} from "#core/model/index";
import { cart, register } from "#fixtures/release-registry";
import type { ReleaseTrialInfo } from "#runtime/invoker/index";
import { ReleaseCallCounter } from "#runtime/releases/trial-counts";
import { judgeRelease, type ReleaseVerdict } from "#runtime/releases/verdict";
import {
  isReleaseRunning,
  lastReleaseChange,
  type ReleaseChange,
  releaseNameOf,
} from "#runtime/schema/release";
import {
  applyReleaseDecision,
  type RequestedReleaseSettings,
  requireRelease,
} from "#runtime/schema/release-changes";
import { EMPTY_SCHEMA_DOCUMENT } from "#runtime/schema/schema-document";
import { chooseReleaseSide } from "#runtime/schema/split";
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
  /** Its first attempt suspends for so long, and the outcome is that of the next one. */
  readonly sleepMs?: number | undefined;
}

export interface Workload {
  readonly callsPerSecond: number;
  /** Calls that fail are retried, and a key takes no other call until its present one has ended. */
  readonly retries?: boolean | undefined;
  /** With `singleton`, the key stands for the group. */
  readonly blocks?: BlockingCaller["blocks"] | undefined;
  nextCall(atMs: number): Call;
  behave(call: Call, isNew: boolean): Behaviour;
}

export interface Played extends ReleaseChange {
  readonly calls: number;
  readonly newCalls: number;
  readonly waitsFor: string | undefined;
  readonly problem: string | undefined;
}

const TERMINAL = {
  kind: "command",
  command: { kind: "output", result: { kind: "failure", failure: failureOf(500, "no") } },
} as AttemptEvent;

/** The attempts that are under way, and the calls that wait for a retry. */
class Attempts {
  nowMs = 1;
  readonly counts = new ReleaseCallCounter({
    nowMs: () => this.nowMs,
    monotonicMs: () => this.nowMs,
  });
  readonly heldKeys = new Set<string | undefined>();
  readonly #workload: Workload;
  /** The next one comes last. */
  readonly #planned: { readonly atMs: number; act(): void }[] = [];

  constructor(workload: Workload) {
    this.#workload = workload;
  }

  begin(call: Call, facts: ReleaseTrialInfo, backoffMs = 500, sinceMs = this.nowMs): void {
    const isNew = facts.deploymentId === facts.release.deploymentId;
    const behaviour = this.#workload.behave({ ...call, atMs: this.nowMs }, isNew);
    const { outcome, durationMs, sleepMs } = behaviour;
    const trial = assertPresent(this.counts.begin(facts), "the step is a recent one");
    const isRetried = this.#workload.retries && outcome === "fails";
    if (this.#workload.retries && call.key !== undefined) this.heldKeys.add(call.key);
    if (sleepMs !== undefined && facts.isFirst) {
      this.#after(durationMs, () => trial.end("suspended"));
      this.#after(durationMs + sleepMs, () => this.begin(call, { ...facts, isFirst: false }));
      return;
    }
    this.#after(durationMs, () => {
      if (!isRetried) this.heldKeys.delete(call.key);
      if (outcome === "terminal") trial.note([TERMINAL]);
      if (outcome === "fails")
        trial.end("failed", { next: isRetried ? "retry" : "pause", sinceMs });
      else trial.end("completed");
    });
    if (!isRetried) return;
    const retry = { ...facts, isFirst: false, isRetry: true };
    const nextMs = Math.min(2 * backoffMs, 60_000);
    this.#after(durationMs + backoffMs, () => this.begin(call, retry, nextMs, sinceMs));
  }

  #after(delayMs: number, act: () => void): void {
    const atMs = this.nowMs + delayMs;
    const before = this.#planned.findLastIndex((each) => each.atMs > atMs);
    this.#planned.splice(before + 1, 0, { atMs, act });
  }

  passTo(timeMs: number): void {
    for (
      let next = this.#planned.at(-1);
      next && next.atMs <= timeMs;
      next = this.#planned.at(-1)
    ) {
      this.#planned.pop();
      this.nowMs = next.atMs;
      next.act();
    }
    this.nowMs = timeMs;
  }
}

/** Returns the last change of the release, when it has ended or the time is over. */
export function playRelease(
  seed: number,
  workload: Workload,
  wish: RequestedReleaseSettings,
  endMs: number,
): Played {
  const old = register(EMPTY_SCHEMA_DOCUMENT, "old", { services: [cart()], nowMs: 0 });
  let { document, id } = register(old.document, `new-${seed}`, { release: wish, nowMs: 1 });
  const attempts = new Attempts(workload);
  const totals = { calls: 0, newCalls: 0 };
  let verdict: ReleaseVerdict | undefined;
  for (let lookMs = LOOK_MS; lookMs <= endMs; lookMs += LOOK_MS) {
    const release = requireRelease(document, id);
    if (!isReleaseRunning(release)) break;
    for (
      ;
      attempts.nowMs < lookMs;
      attempts.passTo(attempts.nowMs + 1_000 / workload.callsPerSecond)
    ) {
      const call = workload.nextCall(attempts.nowMs);
      if (attempts.heldKeys.has(call.key)) continue;
      const invocationId = `inv_${totals.calls++}` as InvocationId;
      const placed = chooseReleaseSide(
        { release, oldId: old.id },
        invocationId,
        { key: workload.blocks === "singleton" ? undefined : call.key, scope: undefined },
        Math.ceil(call.atMs),
      );
      if (placed.deploymentId === id) totals.newCalls++;
      attempts.begin(call, {
        ...placed,
        invocationId,
        release,
        handler: call.handler,
        isFirst: true,
        isRetry: false,
        blocker: workload.blocks && { handler: call.handler, blocks: workload.blocks },
      });
    }
    const cohorts = attempts.counts.cohortsOf(releaseNameOf(release));
    verdict = judgeRelease(release, cohorts, lookMs);
    const { decision } = verdict;
    if (decision !== undefined)
      document = applyReleaseDecision(document, release, decision, lookMs);
  }
  const { waitsFor, problem } = verdict ?? {};
  return { ...lastReleaseChange(requireRelease(document, id)), ...totals, waitsFor, problem };
}

/**
 * Calls whose outcome does not depend on their side, in all the ways that mislead a comparison:
 * few keys or very busy ones, keys that always fail or are slow, outages, long tails, and sleeps.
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
  const retries = seed % 4 !== 0;
  return {
    callsPerSecond,
    retries,
    blocks: retries && keyCount > 0 ? "key" : undefined,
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
      const sleepMs = seed % 3 === 0 && handler === "Cart/0" ? 1_000 * (seed % 45) : undefined;
      return { outcome, sleepMs, durationMs: Math.min(usualMs / fraction() ** 0.7, 60_000) };
    },
  };
}
