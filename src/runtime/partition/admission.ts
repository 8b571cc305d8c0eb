import type { Clock, Scheduler } from "#base/clock";

export interface AdmissionOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Runs a function in the next turn of the event loop, after pending input was handled. */
  defer(run: () => void): void;
  /** Records that the leaders of this node have proposed and not applied yet. */
  unappliedCount(): number;
  /** Called in each turn in which those records hold up new invocations. */
  onLogBehind?(): void;
  onRefused(): void;
}

/** Turns are kept shorter: a message between nodes takes several, and 1.2 s count as silence. */
const TURN_MS = 120;
/** Invocations that start in one turn. The least is for nodes whose turns are long anyway. */
const QUOTA = { first: 256, min: 32, max: 1_024, shrinkMax: 0.5, grow: 1.2 };
/**
 * While so many quotas of records wait for disks or followers, invocations start only in a trickle:
 * all of them may be committed at once, and then make one turn on each replica.
 */
const WINDOW_QUOTAS = 16;
/** It shows which partitions still work, and bounds the time of each wait. */
const TRICKLE = { count: 4, everyMs: 10 };
/** Time between two looks at the line of calls. A longer turn is a stall, and counts as this. */
const LOOK_MS = 500;
/** A long line that has not shrunk at so many looks is an overload, and no burst. */
const OVERLOAD_LOOKS = 4;
/** A line is long if its calls take this time to start, and it has at least so many. */
const LONG_MS = 1_000;
const LONG_COUNT_MIN = 2_048;
/** Bounds of a burst. */
const WAITING_MAX = 32_768;
const WAITING_BYTES_MAX = 256 * 1024 * 1024;
/** Another node has already worked for the calls that it forwards, so they are refused last. */
const FORWARDED_FACTOR = 2;

interface Waiter {
  readonly count: number;
  readonly bytes: number;
  readonly start: () => void;
}

/** Those that wait for their turn, in the order in which they came. */
class Line {
  /** Invocations that may still start in this turn; a large batch leaves a debt. */
  credit = QUOTA.first;
  readonly waiters: Waiter[] = [];
  bytes = 0;

  /** Adds the credit of a turn, and starts those that it pays for; returns their invocations. */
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

/** Tells an overload from a burst, such as the calls that have gathered during a stall. */
class OverloadDetector {
  #longCount = LONG_COUNT_MIN;
  #badLooks = 0;
  /** The length of the line at the last look, and what has happened since. */
  #length = 0;
  #passedMs = 0;
  #started = 0;

  /** Calls that may wait now. */
  get waitingMax(): number {
    return this.#badLooks >= OVERLOAD_LOOKS ? this.#longCount : WAITING_MAX;
  }

  noteTurn(durationMs: number, started: number, length: number): void {
    this.#passedMs += Math.min(durationMs, LOOK_MS);
    this.#started += started;
    if (length > 0 && this.#passedMs < LOOK_MS) return;
    const count = length > 0 ? (this.#started * LONG_MS) / this.#passedMs : 0;
    this.#longCount = Math.min(Math.max(count, LONG_COUNT_MIN), WAITING_MAX);
    // Refusals keep the line just below long, which does not end the overload.
    if (2 * length < this.#longCount) this.#badLooks = 0;
    else if (length >= this.#length) this.#badLooks++;
    this.#length = length;
    this.#passedMs = 0;
    this.#started = 0;
  }
}

/**
 * Starts new invocations at the pace at which the node gets through its work.
 *
 * A turn of the event loop handles all that has arrived during the turn before, so under overload
 * each is longer than the last, until pings and heartbeats are late. Here only a quota of
 * invocations starts in each turn, which shrinks while turns are long. The others wait in line,
 * behind all work that has begun. Calls are refused only when the line is long and does not shrink.
 */
export class Admission {
  readonly #options: AdmissionOptions;
  readonly #calls = new Line();
  /** A line of their own, so that a backlog in Kafka neither delays calls nor has them refused. */
  readonly #records = new Line();
  readonly #overload = new OverloadDetector();
  #quota = QUOTA.first;
  /** Invocations that have left a line since the quota last changed, except in a trickle. */
  #startedCount = 0;
  #isTurnAwaited = false;
  /** The log is behind, and not the event loop, which may sleep until more can start. */
  #isTrickling = false;

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  /** Calls that wait for their turn. */
  get waitingCount(): number {
    return this.#calls.waiters.length;
  }

  /** True if a new call has to be refused, which is then counted. */
  refuses(from: "client" | "node"): boolean {
    const { waiters, bytes } = this.#calls;
    if (waiters.length === 0) return false;
    const factor = from === "node" ? FORWARDED_FACTOR : 1;
    const countMax = this.#overload.waitingMax * factor;
    if (waiters.length < countMax && bytes < WAITING_BYTES_MAX * factor) return false;
    this.#options.onRefused();
    return true;
  }

  /** Resolves when a call with a payload of that size may start; undefined if it may at once. */
  enterCall(bytes: number): Promise<void> | undefined {
    return this.#enter(this.#calls, 1, bytes);
  }

  /** The same for records of a stream. They are never refused: their source bounds them. */
  enterRecords(count: number): Promise<void> | undefined {
    return this.#enter(this.#records, count, 0);
  }

  #enter(line: Line, count: number, bytes: number): Promise<void> | undefined {
    // A line with credit is empty.
    if (line.credit > 0) {
      line.credit -= count;
      // Under light load, many turns pass before one has to be watched.
      if (2 * line.credit < this.#quota) this.#awaitTurn();
      return undefined;
    }
    this.#awaitTurn();
    line.bytes += bytes;
    return new Promise((start) => line.waiters.push({ count, bytes, start }));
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
    const room = this.#quota * WINDOW_QUOTAS - this.#options.unappliedCount();
    const credit = Math.max(Math.min(this.#quota, room), TRICKLE.count);
    const started = this.#calls.advance(credit);
    this.#overload.noteTurn(durationMs, started, this.waitingCount);
    const startedRecords = this.#records.advance(credit);
    if (room > 0) this.#startedCount += started + startedRecords;
    this.#isTrickling = room < QUOTA.min;
    if (this.#isTrickling) this.#options.onLogBehind?.();
    if (this.#isAnyWaiting) this.#awaitTurn();
  }

  /** Most work of an invocation comes turns after its start, so the quota grows only after that. */
  #adaptQuota(durationMs: number): void {
    const isLong = durationMs > TURN_MS;
    if (!isLong && 2 * this.#startedCount < this.#quota * WINDOW_QUOTAS) return;
    const factor = isLong ? Math.max(TURN_MS / durationMs, QUOTA.shrinkMax) : QUOTA.grow;
    this.#quota = Math.min(Math.max(Math.floor(this.#quota * factor), QUOTA.min), QUOTA.max);
    this.#startedCount = 0;
  }
}
