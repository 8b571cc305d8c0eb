import type { Span, TimeControl } from "./api.ts";
import { type HangDetector, SLOW_HANDLER_MS } from "./hangs.ts";
import { spanToMs } from "./span.ts";
import { stayAwake } from "./stay-awake.ts";
import type { TestMachine } from "./test-machine.ts";
import type { TestClock } from "./test-time.ts";

/** The server has settled after this many consecutive iterations of the event loop without work. */
const QUIET_TURNS = 5;
/** After waiting this long, the process sleeps between polls instead of spinning. */
const REST_AFTER_MS = 50;
/**
 * The most time that one poll adds to the measured wait for handlers. A longer gap means that the
 * machine stalled, so handlers could not work either.
 */
const POLL_MS_MAX = 20;
/** The longest time that handlers may keep running while the test waits for them to settle. */
const SETTLE_TIMEOUT_MS = 30_000;
/**
 * The most expiry checks without an expiring object that `advance("next-timer")` skips before it
 * returns.
 */
const IDLE_TURNS_MAX = 1_000;
const NEVER = Number.POSITIVE_INFINITY;

export interface TimeControlDependencies {
  readonly time: TestClock;
  readonly machine: TestMachine;
  readonly hangs: HangDetector;
  /** Called when the test begins to wait for handlers. */
  readonly onWait: () => void;
}

/**
 * Implements `TimeControl`. To advance, it stops the clock and jumps from one due time to the next.
 * After each jump, it waits until the handlers and the server are idle, so that the timers which
 * they set fire in the right order.
 */
export class ServerTimeControl implements TimeControl {
  readonly #time: TestClock;
  readonly #machine: TestMachine;
  readonly #hangs: HangDetector;
  readonly #onWait: () => void;

  constructor({ time, machine, hangs, onWait }: TimeControlDependencies) {
    this.#time = time;
    this.#machine = machine;
    this.#hangs = hangs;
    this.#onWait = onWait;
  }

  now(): Date {
    return new Date(this.#time.nowMs());
  }

  stop(): void {
    this.#time.stop(this);
  }

  run(): void {
    this.#time.run(this);
  }

  advance(span: Span | "next-timer"): Promise<Date> {
    this.#onWait();
    return stayAwake(() => this.#advance(span));
  }

  settle(): Promise<void> {
    this.#onWait();
    return stayAwake(() => this.#settle());
  }

  async #advance(span: Span | "next-timer"): Promise<Date> {
    const spanMs = span === "next-timer" ? undefined : spanToMs(span);
    // Stop the clock, so that the work of handlers takes no time. Otherwise, advancing by two days
    // would not complete two consecutive sleeps of one day.
    const reason = {};
    const letRun = () => this.#time.run(reason);
    this.#time.stop(reason);
    this.#hangs.onWatched.add(letRun);
    try {
      await this.#settleStopped(reason);
      await (spanMs === undefined ? this.#passToTimer(reason) : this.#pass(spanMs, reason));
      return this.now();
    } finally {
      this.#hangs.onWatched.delete(letRun);
      letRun();
    }
  }

  async #pass(spanMs: number, reason: object): Promise<void> {
    for (let leftMs = spanMs; leftMs > 0;) {
      const leapMs = Math.max(0, Math.min(leftMs, this.#nextDueMs() - this.#time.nowMs()));
      await this.#time.leap(leapMs);
      await this.#settleStopped(reason);
      leftMs -= leapMs;
    }
  }

  /**
   * Advances the clock to the next timer or the next expiry of an object. It continues past expiry
   * checks in which nothing expires, because the object was written again or is in use.
   */
  async #passToTimer(reason: object): Promise<void> {
    const { doneCount } = this.#expiry();
    for (let turns = 0; turns < IDLE_TURNS_MAX; turns++) {
      const timerMs = this.#nextTimerMs();
      const nextMs = Math.min(timerMs, this.#expiry().nextMs);
      if (nextMs === NEVER) throw new Error("There is no timer: nothing waits for a time");
      await this.#pass(nextMs - this.#time.nowMs(), reason);
      if (nextMs === timerMs || this.#expiry().doneCount !== doneCount) return;
    }
  }

  /**
   * Waits until the handlers are idle, and then stops the clock. If a handler is slow, the clock
   * runs during the wait, since the handler may be polling it.
   */
  async #settleStopped(reason: object): Promise<void> {
    await this.#settle(() => this.#time.run(reason));
    this.#time.stop(reason);
  }

  async #settle(onSlow?: () => void): Promise<void> {
    let polledAtMs = performance.now();
    let waitedMs = 0;
    for (let quietTurns = 0; quietTurns < QUIET_TURNS;) {
      const rests = quietTurns === 0 && waitedMs > REST_AFTER_MS;
      await new Promise((resolve) =>
        rests ? setTimeout(resolve, 1).unref() : setImmediate(resolve),
      );
      const elapsedMs = Math.min(performance.now() - polledAtMs, POLL_MS_MAX);
      polledAtMs = performance.now();
      waitedMs += elapsedMs;
      const busy = await this.#hangs.findBusy(this.#machine.node, elapsedMs);
      const isQuiet = busy === undefined && this.#isServerQuiet();
      quietTurns = isQuiet ? quietTurns + 1 : 0;
      if (busy !== undefined && busy.silentMs > SLOW_HANDLER_MS) onSlow?.();
      if (waitedMs > SETTLE_TIMEOUT_MS + (this.#hangs.afterMs ?? 0)) throw stillAtWork(busy?.id);
    }
  }

  #isServerQuiet(): boolean {
    const { cluster, partitions } = this.#machine.node;
    if (cluster.statistics().pendingBytes > 0) return false;
    if (this.#nextDueMs() <= this.#time.nowMs()) return false;
    const leaders = [...partitions.leaderStatistics().values()];
    return leaders.every((leader) => leader.outboxInFlight + leader.outboxWaiting === 0);
  }

  /** Returns the time of the next timer, invoker deadline or expiry check. */
  #nextDueMs(): number {
    return Math.min(this.#nextStoredMs(), this.#nextDeadlineMs(), this.#expiry().nextMs);
  }

  /**
   * Returns the next timer for `next-timer`. It ignores the expiry of objects, and counts the
   * timeouts of attempts only while a handler hangs.
   */
  #nextTimerMs(): number {
    const { invoker } = this.#machine.node;
    if (invoker.atWork(false).length > 0) {
      return Math.min(this.#nextStoredMs(), this.#nextDeadlineMs());
    }
    const retryMs = invoker.nextRetryAtMs();
    // Take the later of the retry time in the attempt's status and the invoker's deadline, since
    // the deadline may be a millisecond later.
    return Math.min(this.#nextStoredMs(), Math.max(retryMs, this.#nextDeadlineMs()));
  }

  /** Returns the time of the next durable timer, such as a sleep, a delayed call or a schedule. */
  #nextStoredMs(): number {
    const leaders = [...this.#machine.node.partitions.leaderStatistics().values()];
    return Math.min(...leaders.map(({ nextTimerMs = NEVER }) => nextTimerMs));
  }

  #expiry(): { readonly nextMs: number; readonly doneCount: number } {
    const leaders = [...this.#machine.node.partitions.leaderStatistics().values()];
    return {
      nextMs: Math.min(...leaders.map(({ expiry }) => expiry?.nextMs ?? NEVER)),
      doneCount: leaders.reduce((sum, { expiry }) => sum + (expiry?.doneCount ?? 0), 0),
    };
  }

  #nextDeadlineMs(): number {
    return this.#time.momentOf(this.#machine.node.invoker.nextDeadlineMs() ?? NEVER);
  }
}

function stillAtWork(id: string | undefined): Error {
  const hint =
    id === undefined ? "" : ". If it is meant to hang, start the server with `hangsAfter`";
  const text = `${id ?? "the server"} has been at work for ${SETTLE_TIMEOUT_MS / 1_000} s${hint}`;
  return new Error(`Time cannot pass: ${text}`);
}
