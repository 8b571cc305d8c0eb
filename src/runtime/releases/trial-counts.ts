import type { Clock } from "#base/clock";
import type { AttemptEvent } from "#core/model/index";
import type { Trial, TrialFacts, Trials } from "#runtime/invoker/index";
import { type Release, releaseNameOf } from "#runtime/schema/release";
import {
  add,
  addDuration,
  type Cohort,
  type Count,
  cellOf,
  emptyTally,
  sumOf,
  type Tally,
} from "./tally.ts";

/** Calls that began at an earlier share than these no longer count. */
const STEPS_KEPT = 4;
/** Further handlers of a release are counted together. */
const HANDLERS_MAX = 32;
export const OTHER_HANDLERS = "other handlers";
const WINDOW_MS = 60_000;
/** New processes are slow. Attempts that end this early are not timed, unless steps are short. */
const WARM_UP_MS = 30_000;
/** A first attempt counts as stuck after this time, multiplied by the slowdown that is allowed. */
const HANGS_MS = 5_000;

/** A cohort as one node counts it. */
class CohortCounts {
  readonly whole = emptyTally();
  /** Of the present minute, and of the one before. */
  #windows: [Tally, Tally] = [emptyTally(), emptyTally()];
  #minute = 0;
  /** First attempts that are under way. */
  readonly open = new Set<OpenTrial>();

  windowsAt(nowMs: number): readonly [Tally, Tally] {
    const minute = Math.floor(nowMs / WINDOW_MS);
    if (minute !== this.#minute)
      this.#windows = [emptyTally(), minute === this.#minute + 1 ? this.#windows[0] : emptyTally()];
    this.#minute = minute;
    return this.#windows;
  }
}

class OpenTrial implements Trial {
  readonly #facts: TrialFacts;
  readonly #counts: CohortCounts;
  readonly #clock: Clock;
  readonly #cell: number;
  #startMs: number;
  #isTerminal = false;

  constructor(facts: TrialFacts, counts: CohortCounts, clock: Clock) {
    this.#facts = facts;
    this.#counts = counts;
    this.#clock = clock;
    this.#cell = cellOf(facts.deploymentId === facts.release.deploymentId, facts.group);
    this.#startMs = clock.monotonicMs();
    if (!facts.isFirst) return;
    this.#count("calls");
    counts.open.add(this);
  }

  timeFromNow(): void {
    this.#startMs = this.#clock.monotonicMs();
  }

  note(events: readonly AttemptEvent[]): void {
    for (const event of events) {
      if (event.kind === "command" && event.command.kind === "output")
        this.#isTerminal = event.command.result.kind === "failure";
    }
  }

  end(result: Parameters<Trial["end"]>[0]): void {
    const { isFirst, isRetry } = this.#facts;
    this.#counts.open.delete(this);
    if (result === "abandoned") return;
    if (result === "failed") {
      // One call that is retried for an hour says no more than one that fails once.
      if (isRetry) return;
      this.#count("failed");
      this.#count("stuck");
      return;
    }
    if (isRetry) this.#count("stuck", -1);
    if (this.#isTerminal) {
      this.#count("terminal");
    } else if (isFirst) {
      this.#count("succeeded");
      this.#time(this.#tallies());
    }
  }

  /** Adds an attempt that is under way. */
  addTo(whole: Tally, recent: Tally): void {
    const ageMs = this.#time([whole, recent]);
    if (ageMs < HANGS_MS * this.#facts.release.policy.slowdownMax) return;
    add(whole, this.#cell, "stuck");
    if (ageMs < 2 * WINDOW_MS) add(recent, this.#cell, "stuck");
  }

  /** Adds how long it has taken so far, and returns that; 0 during the warm-up. */
  #time(tallies: readonly Tally[]): number {
    const { history, policy } = this.#facts.release;
    const warmUpMs = Math.min(WARM_UP_MS, policy.stepMs / 4);
    if (this.#clock.nowMs() < history[0].atMs + warmUpMs) return 0;
    const durationMs = this.#clock.monotonicMs() - this.#startMs;
    for (const tally of tallies) addDuration(tally, this.#cell, durationMs);
    return durationMs;
  }

  #count(count: Count, amount = 1): void {
    for (const tally of this.#tallies()) add(tally, this.#cell, count, amount);
  }

  #tallies(): readonly Tally[] {
    return [this.#counts.whole, this.#counts.windowsAt(this.#clock.nowMs())[0]];
  }
}

type Steps = Map<number, Map<string, CohortCounts>>;

/**
 * Counts the attempts that this node makes for running releases. The counts are in memory only: a
 * node that restarts loses those of both sides alike, and the comparison takes a little longer.
 */
export class TrialCounts implements Trials {
  readonly #clock: Clock;
  readonly #releases = new Map<string, Steps>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  begin(facts: TrialFacts): Trial | undefined {
    const { release, step } = facts;
    if (step < firstKeptStep(release)) return undefined;
    const steps = entryOf(this.#releases, releaseNameOf(release), (): Steps => new Map());
    const handlers = entryOf(steps, step, () => new Map<string, CohortCounts>());
    const hasRoom = handlers.has(facts.handler) || handlers.size < HANDLERS_MAX;
    const counts = entryOf(
      handlers,
      hasRoom ? facts.handler : OTHER_HANDLERS,
      () => new CohortCounts(),
    );
    return new OpenTrial(facts, counts, this.#clock);
  }

  /** Attempts that are under way count with their age, so that handlers that hang show up. */
  cohortsOf(releaseName: string): readonly Cohort[] {
    return [...(this.#releases.get(releaseName) ?? [])].flatMap(([step, handlers]) =>
      [...handlers].map(([handler, counts]) => {
        const whole = [...counts.whole];
        const recent = sumOf(counts.windowsAt(this.#clock.nowMs()));
        for (const trial of counts.open) trial.addTo(whole, recent);
        return { step, handler, whole, recent };
      }),
    );
  }

  /** Forgets all other releases, and the early steps of these. */
  retain(running: readonly Release[]): void {
    for (const [name, steps] of this.#releases) {
      const release = running.find((each) => releaseNameOf(each) === name);
      if (release === undefined) this.#releases.delete(name);
      else for (const step of steps.keys()) if (step < firstKeptStep(release)) steps.delete(step);
    }
  }
}

function firstKeptStep({ history }: Release): number {
  return history.length - STEPS_KEPT;
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => Value): Value {
  const value = map.get(key) ?? create();
  map.set(key, value);
  return value;
}
