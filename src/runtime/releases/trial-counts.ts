import type { Clock } from "#base/clock";
import {
  type AttemptEvent,
  type InvocationId,
  type InvocationResult,
  splitJsonList,
} from "#core/model/index";
import type {
  AttemptResult,
  ReleaseTrial,
  ReleaseTrialFailure,
  ReleaseTrialInfo,
  ReleaseTrialTracker,
} from "#runtime/invoker/index";
import { type Release, releaseNameOf } from "#runtime/schema/release";
import { BLOCKING_FAILURE_MS } from "./standstill.ts";
import {
  addTallyDuration,
  addToTallyCounter,
  type CohortProgress,
  emptyTally,
  type ReleaseCohort,
  type ReleaseTally,
  sumTallies,
  type TallyCounter,
  tallyCellIndex,
} from "./tally.ts";

/** Only calls that began during this many of the latest steps are counted. */
const STEPS_KEPT = 4;
/** Handlers beyond this number are counted together, as `OTHER_HANDLERS_LABEL`. */
const HANDLERS_MAX = 64;
/**
 * Replaces `HANDLERS_MAX`, the limit on separately counted handlers, for handlers whose calls block
 * other calls. It is higher, since a single such call can trigger a rollback.
 */
const BLOCKERS_MAX = 256;
export const OTHER_HANDLERS_LABEL = "other handlers";
const WINDOW_MS = 60_000;
/**
 * New processes are slow, so attempts that end this soon after the start of a release are not
 * timed. The warm-up lasts at most a quarter of the step time.
 */
const WARM_UP_MS = 30_000;
/** An attempt counts as stuck after this time, multiplied by the release policy's `slowdownMax`. */
const HANGS_MS = 5_000;
/** A cohort remembers at most this many stuck calls. With so many, the failure rates decide. */
const STUCK_CALLS_MAX = 10_000;
/** A review reads at most this many calls of a cohort, and the next one goes on with the others. */
const REVIEWED_CALLS_MAX = 250;

export type FailedCall = Pick<ReleaseTrialInfo, "invocationId" | "deploymentId">;

/** A call that has failed and not recovered. */
interface StuckCall extends FailedCall {
  readonly cell: number;
  /** The minute in which this node began to count the call. */
  readonly minute: number;
  /** Set once the call has blocked others for too long. `atMs` is the time of its last failure. */
  blocking?: { readonly progress: CohortProgress; readonly sinceMs: number; readonly atMs: number };
}

/** The counters of one cohort on this node. */
class CohortCounts {
  readonly whole = emptyTally();
  /** The tallies of the current minute and of the previous minute. */
  #windows: [ReleaseTally, ReleaseTally] = [emptyTally(), emptyTally()];
  #minute = 0;
  readonly progress: CohortProgress = { suspended: 0, endedLater: 0, movedAtMs: 0 };
  /** Attempts in progress. Those of calls that already count as stuck are left out. */
  readonly open = new Set<OpenTrial>();
  /** The call that has waited longest for a review comes first. */
  readonly stuck = new Map<InvocationId, StuckCall>();

  windowsAt(nowMs: number): readonly [ReleaseTally, ReleaseTally] {
    const minute = minuteOf(nowMs);
    if (minute !== this.#minute)
      this.#windows = [emptyTally(), minute === this.#minute + 1 ? this.#windows[0] : emptyTally()];
    this.#minute = minute;
    return this.#windows;
  }
}

/**
 * Follows one attempt, and adds its start, duration and outcome to the counters for its handler and
 * release step.
 */
class OpenTrial implements ReleaseTrial {
  readonly #info: ReleaseTrialInfo;
  readonly #counts: CohortCounts;
  /**
   * Set if this attempt belongs to a call that blocks others (it holds a key or singleton), or to
   * that call's callee: the progress counters of the blocking call's handler.
   */
  readonly #blocker: CohortProgress | undefined;
  readonly #clock: Clock;
  readonly #cell: number;
  readonly #isNew: boolean;
  #startMs: number;
  #isTerminal: boolean;

  constructor(
    info: ReleaseTrialInfo,
    counts: CohortCounts,
    blocker: CohortProgress | undefined,
    clock: Clock,
  ) {
    this.#blocker = blocker;
    this.#info = info;
    this.#counts = counts;
    this.#clock = clock;
    this.#isNew = info.deploymentId === info.release.deploymentId;
    this.#cell = tallyCellIndex(this.#isNew, info.group);
    this.#isTerminal = info.output !== undefined && this.#isFailure(info.output);
    this.#startMs = clock.monotonicMs();
    if (info.isFirst) this.#count("calls");
    if (info.isRetry) this.#markStuck();
    else if (!counts.stuck.has(info.invocationId)) counts.open.add(this);
  }

  timeFromNow(): void {
    this.#startMs = this.#clock.monotonicMs();
  }

  note(events: readonly AttemptEvent[]): void {
    for (const event of events) {
      if (event.kind === "fail") this.#isTerminal = true;
      if (event.kind === "command" && event.command.kind === "output")
        this.#isTerminal = this.#isFailure(event.command.result);
    }
  }

  #isFailure(result: InvocationResult): boolean {
    const { parts = [] } = this.#info;
    return result.kind === "failure" || (parts.length > 0 && !splitJsonList(result.value, parts));
  }

  end(result: AttemptResult | "abandoned", failure?: ReleaseTrialFailure): void {
    const { invocationId, isFirst, isRetry } = this.#info;
    const { open, stuck, progress } = this.#counts;
    open.delete(this);
    if (result === "abandoned") return;
    // Count only the first failure: a call that is retried for an hour is no more evidence than a
    // call that fails once.
    if (failure !== undefined && !isRetry) this.#count("failed");
    if (failure !== undefined && failure.next !== "kill") {
      this.#stayStuck(failure);
      return;
    }
    stuck.delete(invocationId);
    this.#unblock(result);
    const isTerminal = this.#isTerminal || failure !== undefined;
    if (isFirst && !isTerminal) this.#time(this.#tallies());
    if (result === "suspended") {
      if (this.#isNew && isFirst) progress.suspended++;
      return;
    }
    this.#count(isTerminal ? "terminal" : "succeeded");
    if (this.#isNew && !isFirst) progress.endedLater++;
  }

  #markStuck(): StuckCall | undefined {
    const { invocationId, deploymentId } = this.#info;
    const { stuck } = this.#counts;
    if (!stuck.has(invocationId) && stuck.size < STUCK_CALLS_MAX) {
      const minute = minuteOf(this.#clock.nowMs());
      stuck.set(invocationId, { invocationId, deploymentId, cell: this.#cell, minute });
    }
    return stuck.get(invocationId);
  }

  #stayStuck({ next, sinceMs }: ReleaseTrialFailure): void {
    const call = this.#markStuck();
    const atMs = this.#clock.nowMs();
    const mayRecover = next === "retry" && atMs < sinceMs + BLOCKING_FAILURE_MS;
    if (call !== undefined && this.#blocker !== undefined && this.#isNew && !mayRecover)
      call.blocking = { progress: this.#blocker, sinceMs, atMs };
  }

  /** Records progress when a blocking call has ended, or has continued after a failure. */
  #unblock(result: AttemptResult): void {
    const { isFirst, isRetry, handler, blocker } = this.#info;
    // The end of the blocking call itself counts as progress. The end of its callee counts only in
    // a later attempt than the first, since that callee may have been paused.
    const hasEnded = result !== "suspended" && (blocker?.handler === handler || !isFirst);
    if (this.#blocker === undefined || !(isRetry || hasEnded)) return;
    this.#blocker.movedAtMs = this.#clock.nowMs();
  }

  /** Adds this unfinished attempt to the tallies: its duration so far, and whether it hangs. */
  addTo(whole: ReleaseTally, recent: ReleaseTally): void {
    if (this.#info.isFirst) this.#time([whole, recent]);
    const ageMs = this.#clock.monotonicMs() - this.#startMs;
    if (this.#warmsUp() || ageMs < HANGS_MS * this.#info.release.policy.slowdownMax) return;
    addToTallyCounter(whole, this.#cell, "stuck");
    if (ageMs < 2 * WINDOW_MS) addToTallyCounter(recent, this.#cell, "stuck");
  }

  /** Adds the attempt's duration so far to the tallies, except during the warm-up. */
  #time(tallies: readonly ReleaseTally[]): void {
    if (this.#warmsUp()) return;
    const durationMs = this.#clock.monotonicMs() - this.#startMs;
    for (const tally of tallies) addTallyDuration(tally, this.#cell, durationMs);
  }

  #warmsUp(): boolean {
    const { history, policy } = this.#info.release;
    return this.#clock.nowMs() < history[0].atMs + Math.min(WARM_UP_MS, policy.stepMs / 4);
  }

  #count(count: TallyCounter): void {
    for (const tally of this.#tallies()) addToTallyCounter(tally, this.#cell, count);
  }

  #tallies(): readonly ReleaseTally[] {
    return [this.#counts.whole, this.#counts.windowsAt(this.#clock.nowMs())[0]];
  }
}

type Steps = Map<number, Map<string, CohortCounts>>;

/**
 * Counts how the invocations of running releases begin, fail and end on this node. An invocation
 * that ends under another leader is counted on that node, and the release controller adds up all
 * nodes. The counts are in memory only. A node that restarts loses the counts of both sides
 * equally, so the comparison just takes longer.
 */
export class ReleaseCallCounter implements ReleaseTrialTracker {
  readonly #clock: Clock;
  readonly #releases = new Map<string, Steps>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  begin(info: ReleaseTrialInfo): ReleaseTrial | undefined {
    const { release, step } = info;
    if (step < firstKeptStep(release)) return undefined;
    const steps = entryOf(this.#releases, releaseNameOf(release), (): Steps => new Map());
    const handlers = entryOf(steps, step, () => new Map<string, CohortCounts>());
    const find = (handler: string, countMax = HANDLERS_MAX) =>
      handlers.has(handler) || handlers.size < countMax
        ? entryOf(handlers, handler, () => new CohortCounts())
        : undefined;
    const blocker = info.blocker && find(info.blocker.handler, BLOCKERS_MAX)?.progress;
    const counts =
      find(info.handler) ?? entryOf(handlers, OTHER_HANDLERS_LABEL, () => new CohortCounts());
    if (blocker !== undefined) blocker.blocks = info.blocker?.blocks;
    return new OpenTrial(info, counts, blocker, this.#clock);
  }

  /**
   * Returns this node's counts for a release. Attempts in progress count with their age, so that
   * handlers that hang show up.
   */
  cohortsOf(releaseName: string): readonly ReleaseCohort[] {
    const nowMs = this.#clock.nowMs();
    return [...(this.#releases.get(releaseName) ?? [])].flatMap(([step, handlers]) => {
      const blockedSince = findBlockedSince(handlers.values());
      return [...handlers].map(([handler, counts]) => {
        const whole = [...counts.whole];
        const recent = sumTallies(counts.windowsAt(nowMs));
        for (const trial of counts.open) trial.addTo(whole, recent);
        for (const { cell, minute } of counts.stuck.values()) {
          addToTallyCounter(whole, cell, "stuck");
          if (minute >= minuteOf(nowMs) - 1) addToTallyCounter(recent, cell, "stuck");
        }
        const progress = { ...counts.progress, blockedSinceMs: blockedSince.get(counts.progress) };
        return { step, handler, whole, recent, progress };
      });
    });
  }

  /** Forgets the calls that are no longer stuck. A call that cannot be read stays counted. */
  async review(
    releaseName: string,
    isStuck: (call: FailedCall) => Promise<boolean>,
  ): Promise<void> {
    const steps = [...(this.#releases.get(releaseName)?.values() ?? [])];
    const reviews = steps
      .flatMap((handlers) => [...handlers.values()])
      .flatMap(({ stuck }) =>
        [...stuck.values().take(REVIEWED_CALLS_MAX)].map(async (call) => {
          stuck.delete(call.invocationId);
          stuck.set(call.invocationId, call);
          if (!(await isStuck(call))) stuck.delete(call.invocationId);
        }),
      );
    await Promise.allSettled(reviews);
  }

  /** Drops the counts of releases that are not in `running`, and of steps that are too old. */
  retain(running: readonly Release[]): void {
    for (const [name, steps] of this.#releases) {
      const release = running.find((each) => releaseNameOf(each) === name);
      if (release === undefined) this.#releases.delete(name);
      else for (const step of steps.keys()) if (step < firstKeptStep(release)) steps.delete(step);
    }
  }
}

/** Returns, for each handler that a stuck call blocks, since when the latest such call fails. */
function findBlockedSince(cohorts: Iterable<CohortCounts>): ReadonlyMap<CohortProgress, number> {
  const found = new Map<CohortProgress, number>();
  for (const { stuck } of cohorts) {
    for (const { blocking } of stuck.values()) {
      if (blocking === undefined) continue;
      const { progress, sinceMs, atMs } = blocking;
      if (progress.movedAtMs <= atMs)
        found.set(progress, Math.max(found.get(progress) ?? 0, sinceMs));
    }
  }
  return found;
}

function minuteOf(timeMs: number): number {
  return Math.floor(timeMs / WINDOW_MS);
}

function firstKeptStep({ history }: Release): number {
  return history.length - STEPS_KEPT;
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => Value): Value {
  const value = map.get(key) ?? create();
  map.set(key, value);
  return value;
}
