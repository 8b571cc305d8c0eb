import type { Clock, Scheduler } from "#base/clock";
import type { WatchedQueue } from "#base/watched-queue";

export interface AdmissionControlOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Runs a function in the next event loop iteration, after pending input has been handled. */
  defer(run: () => void): void;
  /** Records that the leaders of this node have proposed and not applied yet. */
  unappliedCount(): number;
  /** Called in each event loop iteration in which unapplied records delay new invocations. */
  onLogBehind?(): void;
  onRefused(): void;
  /** The factor by which memory bounds shrink on a small node. The default is 1. */
  readonly memoryScale?: number;
}

/**
 * Target for the longest event loop iteration. A message between nodes takes several iterations,
 * and after 1.2 s without one a node counts as silent.
 */
const TURN_MS = 120;
/**
 * Invocations that may start per event loop iteration. The minimum keeps a node working when its
 * iterations are long for other reasons.
 */
const QUOTA = { first: 256, min: 32, max: 1_024, shrinkMax: 0.5, grow: 1.2 };
/**
 * While the unapplied log records exceed this many times the start quota (invocations per event
 * loop iteration), starts slow down to the `TRICKLE` rate. Those records may all commit together,
 * and applying them would block each replica's event loop.
 */
const WINDOW_QUOTAS = 16;
/**
 * The rate at which invocations start while too many log records are unapplied. These few starts
 * reveal which partitions still work, and bound how long each call waits.
 */
const TRICKLE = { count: 4, everyMs: 10 };
/**
 * Time between two checks of the call queue. A longer event loop iteration is a stall, and counts
 * as only this long.
 */
const CHECK_MS = 500;
/** A long queue that has not shrunk in this many checks is an overload rather than a burst. */
const OVERLOAD_CHECKS = 4;
/** A queue is long if its calls need `LONG_MS` to start, and number at least `LONG_COUNT_MIN`. */
const LONG_MS = 1_000;
const LONG_COUNT_MIN = 2_048;
/** Limits on the number and payload bytes of the calls that may wait during a burst. */
const WAITING_MAX = 32_768;
const WAITING_BYTES_MAX = 256 * 1024 * 1024;
/**
 * Forwarded calls get higher limits and are refused last, because another node has already spent
 * work on them.
 */
const FORWARDED_FACTOR = 2;

interface Waiter {
  readonly count: number;
  readonly bytes: number;
  readonly start: () => void;
}

/** FIFO queue of invocations that wait to start. */
class AdmissionQueue {
  /**
   * Invocations that may still start in this event loop iteration. Negative after a large batch.
   */
  credit = QUOTA.first;
  readonly waiters: Waiter[] = [];
  bytes = 0;

  /**
   * Adds the credit for one event loop iteration and starts the waiters that it covers. Returns the
   * number of invocations started.
   */
  advance(credit: number): number {
    this.credit = Math.min(this.credit, 0) + credit;
    let started = 0;
    let passed = 0;
    for (const { count, bytes, start } of this.waiters) {
      if (this.credit <= 0) break;
      this.credit -= count;
      this.bytes -= bytes;
      started += count;
      passed++;
      start();
    }
    this.waiters.splice(0, passed);
    return started;
  }
}

/** Distinguishes an overload from a burst, such as the calls that pile up during a stall. */
class OverloadDetector {
  #longCount = LONG_COUNT_MIN;
  #badChecks = 0;
  /** Queue length at the last check. The next two fields count time and starts since then. */
  #length = 0;
  #passedMs = 0;
  #started = 0;

  /** Maximum number of calls that may currently wait. */
  get waitingMax(): number {
    return this.#badChecks >= OVERLOAD_CHECKS ? this.#longCount : WAITING_MAX;
  }

  noteTurn(durationMs: number, started: number, length: number): void {
    this.#passedMs += Math.min(durationMs, CHECK_MS);
    this.#started += started;
    if (length > 0 && this.#passedMs < CHECK_MS) return;
    const count = length > 0 ? (this.#started * LONG_MS) / this.#passedMs : 0;
    this.#longCount = Math.min(Math.max(count, LONG_COUNT_MIN), WAITING_MAX);
    // During an overload, refusing calls keeps the queue just below the length that counts as long.
    // So the overload ends only when the queue is below half of that length.
    if (2 * length < this.#longCount) this.#badChecks = 0;
    else if (length >= this.#length) this.#badChecks++;
    this.#length = length;
    this.#passedMs = 0;
    this.#started = 0;
  }
}

/**
 * Admission control: starts new invocations only as fast as the node completes its work.
 *
 * Each event loop iteration handles everything that arrived during the previous one. Under
 * overload, iterations therefore grow longer and longer, until pings and heartbeats are late. This
 * class starts only a quota of invocations per iteration, and shrinks the quota while iterations
 * are long. The remaining invocations queue behind all work that has already begun. Calls are
 * refused only when the queue is long and does not shrink.
 */
export class AdmissionControl implements WatchedQueue {
  readonly #options: AdmissionControlOptions;
  readonly #calls = new AdmissionQueue();
  /**
   * Records ingested from sources such as Kafka queue separately, so their backlog neither delays
   * calls nor causes refusals.
   */
  readonly #records = new AdmissionQueue();
  readonly #overload = new OverloadDetector();
  #quota = QUOTA.first;
  /**
   * Invocations started from a queue since the quota last changed, except those started at the
   * `TRICKLE` rate.
   */
  #startedCount = 0;
  #isTurnAwaited = false;
  /**
   * True while the log, not the event loop, is the bottleneck. The loop may then sleep until more
   * invocations can start.
   */
  #isTrickling = false;

  constructor(options: AdmissionControlOptions) {
    this.#options = options;
  }

  /** Number of calls that wait to start. */
  get waitingCount(): number {
    return this.#calls.waiters.length;
  }

  get hasLostWakeUp(): boolean {
    return this.#isAnyWaiting && !this.#isTurnAwaited;
  }

  wake(): void {
    this.#awaitTurn();
  }

  /** Returns true if a new call must be refused, and counts the refusal. */
  refuses(from: "client" | "node"): boolean {
    const { waiters, bytes } = this.#calls;
    if (waiters.length === 0) return false;
    const factor = from === "node" ? FORWARDED_FACTOR : 1;
    const countMax = this.#overload.waitingMax * factor;
    const bytesMax = WAITING_BYTES_MAX * (this.#options.memoryScale ?? 1) * factor;
    if (waiters.length < countMax && bytes < bytesMax) return false;
    this.#options.onRefused();
    return true;
  }

  /**
   * Resolves when a call with this payload size may start. Returns undefined if the call may start
   * immediately.
   */
  enterCall(bytes: number): Promise<void> | undefined {
    return this.#enter(this.#calls, 1, bytes);
  }

  /**
   * Like `enterCall`, for a batch of ingested records. They are never refused, because their source
   * limits how many are in flight.
   */
  enterRecords(count: number): Promise<void> | undefined {
    return this.#enter(this.#records, count, 0);
  }

  #enter(queue: AdmissionQueue, count: number, bytes: number): Promise<void> | undefined {
    // A queue with credit left in this event loop iteration has no waiters, so starting now
    // overtakes nobody.
    if (queue.credit > 0) {
      queue.credit -= count;
      // Measure the event loop iteration only once half the quota is used, which is rare under
      // light load.
      if (2 * queue.credit < this.#quota) this.#awaitTurn();
      return undefined;
    }
    this.#awaitTurn();
    queue.bytes += bytes;
    return new Promise((start) => queue.waiters.push({ count, bytes, start }));
  }

  #awaitTurn(): void {
    if (this.#isTurnAwaited) return;
    this.#isTurnAwaited = true;
    const { clock, scheduler, defer } = this.#options;
    const sinceMs = clock.monotonicMs();
    const end = () => this.#endTurn(clock.monotonicMs() - sinceMs);
    if (this.#isTrickling) scheduler.after(TRICKLE.everyMs, end);
    else defer(end);
  }

  get #isAnyWaiting(): boolean {
    return this.#calls.waiters.length > 0 || this.#records.waiters.length > 0;
  }

  #endTurn(durationMs: number): void {
    this.#isTurnAwaited = false;
    this.#adaptQuota(durationMs);
    const capacity = this.#quota * WINDOW_QUOTAS - this.#options.unappliedCount();
    const credit = Math.max(Math.min(this.#quota, capacity), TRICKLE.count);
    const started = this.#calls.advance(credit);
    this.#overload.noteTurn(durationMs, started, this.waitingCount);
    const startedRecords = this.#records.advance(credit);
    if (capacity > 0) this.#startedCount += started + startedRecords;
    this.#isTrickling = capacity < QUOTA.min;
    if (this.#isTrickling) this.#options.onLogBehind?.();
    if (this.#isAnyWaiting) this.#awaitTurn();
  }

  /**
   * Shrinks the quota after a long event loop iteration. Grows it only after many starts, because
   * most of an invocation's work happens several iterations after its start.
   */
  #adaptQuota(durationMs: number): void {
    const isLong = durationMs > TURN_MS;
    if (!isLong && 2 * this.#startedCount < this.#quota * WINDOW_QUOTAS) return;
    const factor = isLong ? Math.max(TURN_MS / durationMs, QUOTA.shrinkMax) : QUOTA.grow;
    this.#quota = Math.min(Math.max(Math.floor(this.#quota * factor), QUOTA.min), QUOTA.max);
    this.#startedCount = 0;
  }
}
