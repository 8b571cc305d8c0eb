import { parseDurationMs } from "#base/duration";
import type { Span, TimeControl } from "./api.ts";
import { stayAwake } from "./stay-awake.ts";
import type { TestMachine } from "./test-machine.ts";
import type { TestTime } from "./test-time.ts";

const UNIT_MS = {
  days: 86_400_000,
  hours: 3_600_000,
  minutes: 60_000,
  seconds: 1_000,
  milliseconds: 1,
} as const;

/** Turns of the event loop without any work after which nothing goes on. */
const QUIET_TURNS = 5;
/** How long a handler may do something before it is asked whether it only waits. */
const ASK_AFTER_MS = 3;
/** How long handlers may do something while time is to pass. */
const PATIENCE_MS = 30_000;

export class ServerTime implements TimeControl {
  readonly #time: TestTime;
  readonly #machine: TestMachine;

  constructor(time: TestTime, machine: TestMachine) {
    this.#time = time;
    this.#machine = machine;
  }

  now(): Date {
    return new Date(this.#time.nowMs());
  }

  stop(): void {
    this.#time.stop();
  }

  run(): void {
    this.#time.run();
  }

  advance(span: Span | "next-timer"): Promise<Date> {
    return stayAwake(() => this.#advance(span));
  }

  settle(): Promise<void> {
    return stayAwake(() => this.#settle());
  }

  async #advance(span: Span | "next-timer"): Promise<Date> {
    await this.#settle();
    const endMs = span === "next-timer" ? this.#nextMs() : this.#time.nowMs() + toMs(span);
    if (endMs === undefined) throw new Error("There is no timer: nothing waits for a time");
    for (;;) {
      const nextMs = this.#nextMs() ?? Number.POSITIVE_INFINITY;
      const nowMs = this.#time.nowMs();
      const leapMs = Math.min(nextMs, endMs) - nowMs;
      if (leapMs > 0) await this.#time.leap(leapMs);
      await this.#settle();
      if (nextMs > endMs || span === "next-timer") return this.now();
    }
  }

  async #settle(): Promise<void> {
    const startMs = performance.now();
    let busySinceMs = startMs;
    for (let quietTurns = 0; quietTurns < QUIET_TURNS; ) {
      await new Promise((resolve) => setImmediate(resolve));
      const nowMs = performance.now();
      if (this.#isQuiet()) {
        quietTurns++;
        continue;
      }
      if (quietTurns > 0) busySinceMs = nowMs;
      quietTurns = 0;
      const mayOnlyWait = nowMs - busySinceMs > ASK_AFTER_MS;
      const [busy] = this.#machine.node.invoker.atWork(mayOnlyWait);
      if (mayOnlyWait) busySinceMs = nowMs;
      if (nowMs - startMs > PATIENCE_MS) {
        const which = busy === undefined ? "the server" : busy.invocationId;
        throw new Error(`Time cannot pass: ${which} has been at work for ${PATIENCE_MS / 1_000} s`);
      }
    }
  }

  #isQuiet(): boolean {
    const { cluster, partitions, invoker } = this.#machine.node;
    if (cluster.statistics().pendingBytes > 0 || invoker.atWork(false).length > 0) return false;
    const leaders = [...partitions.leaderStatistics().values()];
    const nowMs = this.#time.nowMs();
    return leaders.every(
      ({ outboxInFlight, outboxWaiting, nextTimerMs = Number.POSITIVE_INFINITY }) =>
        outboxInFlight + outboxWaiting === 0 && nextTimerMs > nowMs,
    );
  }

  /** When something happens next that waits for a time. */
  #nextMs(): number | undefined {
    const { partitions, invoker } = this.#machine.node;
    const timers = [...partitions.leaderStatistics().values()].map((leader) => leader.nextTimerMs);
    const retries = invoker.attempts().map((attempt) => attempt.status().nextRetryAtMs);
    const times = [...timers, ...retries].filter((timeMs) => timeMs !== undefined);
    return times.length === 0 ? undefined : Math.min(...times);
  }
}

function toMs(span: Span): number {
  if (typeof span === "number") return span;
  if (typeof span === "string") return parseDurationMs(span);
  const units = Object.entries(UNIT_MS) as [keyof typeof UNIT_MS, number][];
  return units.reduce((sum, [unit, unitMs]) => sum + (span[unit] ?? 0) * unitMs, 0);
}
