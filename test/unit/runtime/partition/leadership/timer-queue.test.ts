// Timers fire once and in order, however many there are; memory holds a window of them.
import { expect, test } from "vitest";
import type { Scheduler } from "#base/clock";
import type { Timer } from "#core/state-machine/index";
import { local } from "#fixtures/partition-commands";
import { TimerQueue, type TimerQueueOptions } from "#runtime/partition/leadership/timer-queue";

const WINDOW = 4_096;

/** A queue over a table, with a clock that goes to the next timer of the system. */
class Lab {
  nowMs = 0;
  readonly fired: Timer[] = [];
  /** Ordered by time; each has one of its own. */
  readonly table = new Map<number, Timer>();
  isRefusing = false;
  readonly queue: TimerQueue;
  readonly #alarms = new Set<{ readonly atMs: number; readonly run: () => void }>();

  constructor(select?: TimerQueueOptions["select"]) {
    const scheduler: Scheduler = {
      after: (delayMs, run) => {
        const alarm = { atMs: this.nowMs + delayMs, run };
        this.#alarms.add(alarm);
        return { cancel: () => this.#alarms.delete(alarm) };
      },
    };
    this.queue = new TimerQueue({
      clock: { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs },
      scheduler,
      select,
      pages: async (after, limit) => {
        const rows = [...this.table.values()].sort((a, b) => a.timeMs - b.timeMs);
        return rows.filter(({ timeMs }) => timeMs > (after?.timeMs ?? -1)).slice(0, limit);
      },
      fire: (timers) => {
        if (this.isRefusing) return false;
        this.fired.push(...timers);
        for (const { timeMs } of timers) this.table.delete(timeMs);
        return true;
      },
      onError: (error) => expect.unreachable(String(error)),
      fireDelay: { observe: () => undefined },
    });
  }

  set(timeMs: number): void {
    const timer: Timer = { kind: "start", timeMs, invocationId: local(`i${timeMs}`) };
    this.table.set(timeMs, timer);
    this.queue.set(timer);
  }

  /** Lets time pass until nothing is due any more. */
  async run(untilMs = Number.POSITIVE_INFINITY): Promise<void> {
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      const [next] = [...this.#alarms].sort((a, b) => a.atMs - b.atMs);
      if (next === undefined || next.atMs > untilMs) return;
      this.#alarms.delete(next);
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.run();
    }
  }

  get firedTimes(): number[] {
    return this.fired.map(({ timeMs }) => timeMs);
  }
}

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}

test.each([
  { order: "the earliest first", times: upTo(9_000) },
  { order: "the latest first", times: upTo(9_000).reverse() },
])("more timers than fit into memory all fire, set with $order", async ({ times }) => {
  const lab = new Lab();
  lab.queue.start();
  await lab.run();
  for (const timeMs of times) lab.set(timeMs);
  expect(lab.queue.loadedCount).toBeLessThanOrEqual(2 * WINDOW);
  await lab.run();
  expect(lab.firedTimes).toEqual(upTo(9_000));
  expect(lab.queue.loadedCount).toBe(0);
});

test("a new leader takes up all that are stored, and those that are set meanwhile", async () => {
  const lab = new Lab();
  for (const timeMs of upTo(10_000)) {
    if (timeMs % 2 === 0) lab.set(timeMs);
  }
  lab.queue.start();
  for (const timeMs of upTo(10_000)) {
    if (timeMs % 2 === 1) lab.set(timeMs);
  }
  await lab.run();
  expect(lab.firedTimes).toEqual(upTo(10_000));
});

test("many timers that are set while the table is read leave a window in memory", async () => {
  const lab = new Lab();
  lab.queue.start();
  for (const timeMs of upTo(20_000)) lab.set(timeMs);
  await lab.run(0);
  expect(lab.queue.loadedCount).toBeLessThanOrEqual(2 * WINDOW);
  await lab.run();
  expect(lab.firedTimes).toEqual(upTo(20_000));
});

test("timers that cannot be proposed fire later", async () => {
  const lab = new Lab();
  lab.queue.start();
  await lab.run();
  for (const timeMs of upTo(300)) lab.set(timeMs);
  lab.isRefusing = true;
  await lab.run(1_000);
  lab.isRefusing = false;
  await lab.run();
  expect(lab.firedTimes.toSorted((a, b) => a - b)).toEqual(upTo(300));
});

test("selected timers fire although whole pages before them are held", async () => {
  const wanted = [2, 2 * WINDOW + 1, 3 * WINDOW + 5];
  const lab = new Lab(async (page) => page.filter(({ timeMs }) => wanted.includes(timeMs)));
  for (const timeMs of upTo(3 * WINDOW + 10)) lab.set(timeMs);

  lab.queue.start();
  await lab.run();

  expect(lab.firedTimes).toEqual(wanted);
});
