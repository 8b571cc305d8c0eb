import type { Span, TimeControl } from "./api.ts";
import { type Hangs, SLOW_MS } from "./hangs.ts";
import { toMs } from "./span.ts";
import { stayAwake } from "./stay-awake.ts";
import type { TestMachine } from "./test-machine.ts";
import type { TestTime } from "./test-time.ts";

/** Turns of the event loop without any work after which nothing goes on. */
const QUIET_TURNS = 5;
/** From here on, the process rests between two looks. */
const REST_AFTER_MS = 50;
/** One look counts for this long at most: while the machine stalls, a handler cannot work. */
const LOOK_MS_MAX = 20;
/** How long handlers may do something while time is to pass. */
const PATIENCE_MS = 30_000;
/** `next-timer` passes this many turns of objects at which none expires, and then stops at one. */
const IDLE_TURNS_MAX = 1_000;
const NEVER = Number.POSITIVE_INFINITY;

export interface TimeParts {
  readonly time: TestTime;
  readonly machine: TestMachine;
  readonly hangs: Hangs;
  /** Hears that the test begins to wait for handlers. */
  readonly onWait: () => void;
}

export class ServerTime implements TimeControl {
  readonly #time: TestTime;
  readonly #machine: TestMachine;
  readonly #hangs: Hangs;
  readonly #onWait: () => void;

  constructor({ time, machine, hangs, onWait }: TimeParts) {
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
    const spanMs = span === "next-timer" ? undefined : toMs(span);
    // The work of handlers takes no time, or the second of two sleeps of a day would miss two days.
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
    for (let leftMs = spanMs; leftMs > 0; ) {
      const leapMs = Math.max(0, Math.min(leftMs, this.#nextDueMs() - this.#time.nowMs()));
      await this.#time.leap(leapMs);
      await this.#settleStopped(reason);
      leftMs -= leapMs;
    }
  }

  /** The turn of an object is no timer if the object turns out to be written again, or in use. */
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

  /** Time runs meanwhile for a slow handler, which may be watching the clock. */
  async #settleStopped(reason: object): Promise<void> {
    await this.#settle(() => this.#time.run(reason));
    this.#time.stop(reason);
  }

  async #settle(onSlow?: () => void): Promise<void> {
    let lookedAtMs = performance.now();
    let waitedMs = 0;
    for (let quietTurns = 0; quietTurns < QUIET_TURNS; ) {
      const rests = quietTurns === 0 && waitedMs > REST_AFTER_MS;
      await new Promise((resolve) =>
        rests ? setTimeout(resolve, 1).unref() : setImmediate(resolve),
      );
      const lookMs = Math.min(performance.now() - lookedAtMs, LOOK_MS_MAX);
      lookedAtMs = performance.now();
      waitedMs += lookMs;
      const busy = await this.#hangs.findBusy(this.#machine.node, lookMs);
      const isQuiet = busy === undefined && this.#isServerQuiet();
      quietTurns = isQuiet ? quietTurns + 1 : 0;
      if (busy !== undefined && busy.silentMs > SLOW_MS) onSlow?.();
      if (waitedMs > PATIENCE_MS + (this.#hangs.afterMs ?? 0)) throw stillAtWork(busy?.id);
    }
  }

  #isServerQuiet(): boolean {
    const { cluster, partitions } = this.#machine.node;
    if (cluster.statistics().pendingBytes > 0) return false;
    if (this.#nextDueMs() <= this.#time.nowMs()) return false;
    const leaders = [...partitions.leaderStatistics().values()];
    return leaders.every((leader) => leader.outboxInFlight + leader.outboxWaiting === 0);
  }

  /** When something happens next that waits for a time, timeouts of attempts included. */
  #nextDueMs(): number {
    return Math.min(this.#nextStoredMs(), this.#nextDeadlineMs(), this.#expiry().nextMs);
  }

  /** The same without objects, for tests, which count timeouts only while a handler hangs. */
  #nextTimerMs(): number {
    const { invoker } = this.#machine.node;
    if (invoker.atWork(false).length > 0) {
      return Math.min(this.#nextStoredMs(), this.#nextDeadlineMs());
    }
    const retryMs = Iterator.from(invoker.attempts()).reduce(
      (first, attempt) => Math.min(first, attempt.status().nextRetryAtMs ?? NEVER),
      NEVER,
    );
    // The deadline of a retry may be a millisecond later than the time that it shows.
    return Math.min(this.#nextStoredMs(), Math.max(retryMs, this.#nextDeadlineMs()));
  }

  /** Of sleeps, delayed calls and schedules. */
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
  const text = `${id ?? "the server"} has been at work for ${PATIENCE_MS / 1_000} s${hint}`;
  return new Error(`Time cannot pass: ${text}`);
}
