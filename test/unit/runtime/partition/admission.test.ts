// Method: a model of an event loop under virtual time. Each turn takes what has arrived during the
// turn before, and lasts as long as the calls that start in it cost.
import { expect, test } from "vitest";
import { AdmissionControl } from "#runtime/partition/index";

const CALL_MS = 0.25;
const REFUSAL_MS = 0.01;
/** Calls per second that the node can take. */
const CAPACITY = 1_000 / CALL_MS;

class Loop {
  nowMs = 0;
  started = 0;
  refused = 0;
  unapplied = 0;
  longestTurnMs = 0;
  longestLine = 0;
  /** Turns that admission has asked for. */
  deferrals = 0;
  #due: { readonly atMs: number; readonly run: () => void }[] = [];
  #arrivedToMs = 0;
  #arrivals = 0;
  readonly admission = new AdmissionControl({
    clock: { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs },
    scheduler: {
      after: (delayMs, run) => {
        this.#due.push({ atMs: this.nowMs + delayMs, run });
        return { cancel: () => undefined };
      },
    },
    defer: (run) => {
      this.deferrals++;
      this.#due.push({ atMs: 0, run });
    },
    unappliedCount: () => this.unapplied,
    onRefused: () => this.refused++,
  });

  call(bytes = 0): void {
    if (this.admission.refuses("client")) this.nowMs += REFUSAL_MS;
    else this.start(this.admission.enterCall(bytes), 1);
  }

  start(turn: Promise<void> | undefined, count: number): void {
    const work = () => {
      this.started += count;
      this.nowMs += count * CALL_MS;
    };
    if (turn === undefined) work();
    else void turn.then(work);
  }

  /** Runs under a load; resolves with the calls per second that have started. */
  async run(perSecond: number, durationMs: number): Promise<number> {
    const { nowMs: startMs, started } = this;
    this.longestTurnMs = 0;
    this.longestLine = 0;
    while (this.nowMs < startMs + durationMs) await this.#turn(perSecond);
    return ((this.started - started) * 1_000) / (this.nowMs - startMs);
  }

  async #turn(perSecond: number): Promise<void> {
    const startMs = this.nowMs;
    this.#arrivals += ((startMs - this.#arrivedToMs) * perSecond) / 1_000;
    this.#arrivedToMs = startMs;
    for (; this.#arrivals >= 1; this.#arrivals--) this.call();
    this.longestLine = Math.max(this.longestLine, this.admission.waitingCount);
    const due = this.#due.filter(({ atMs }) => atMs <= this.nowMs);
    this.#due = this.#due.filter((each) => !due.includes(each));
    for (const { run } of due) run();
    await Promise.resolve();
    this.nowMs = Math.max(this.nowMs, startMs + 1);
    this.longestTurnMs = Math.max(this.longestTurnMs, this.nowMs - startMs);
  }
}

test("under twice its load, a node keeps its pace, short turns and a level line", async () => {
  const loop = new Loop();
  await loop.run(2 * CAPACITY, 10_000);

  const perSecond = await loop.run(2 * CAPACITY, 30_000);

  expect(perSecond).toBeGreaterThan(0.9 * CAPACITY);
  expect(loop.longestTurnMs).toBeLessThan(200);
  expect(loop.longestLine).toBeLessThanOrEqual(CAPACITY);
  expect(loop.refused).toBeGreaterThan(30 * CAPACITY);
});

test("refusals end with the overload, and the next burst is taken whole", async () => {
  const loop = new Loop();
  await loop.run(2 * CAPACITY, 5_000);
  await loop.run(CAPACITY / 2, 3_000);
  const { refused } = loop;

  for (let i = 0; i < 20_000; i++) loop.call();
  await loop.run(CAPACITY / 2, 15_000);

  expect([loop.refused - refused, loop.admission.waitingCount]).toEqual([0, 0]);
});

test("a light load starts at once, and asks for a turn only now and then", async () => {
  const loop = new Loop();

  await loop.run(1_000, 2_000);

  expect(loop.longestLine).toBe(0);
  expect(loop.deferrals).toBeLessThan(loop.started / 100);
});

test.each([
  { stallMs: 1_000, share: 0.7, runMs: 3_000 },
  { stallMs: 3_000, share: 0.5, runMs: 4_000 },
  { stallMs: 8_000, share: 0.8, runMs: 40_000 },
  { stallMs: 100, share: 0.25, runMs: 50 },
])("stalls of $stallMs ms under $share of its load refuse nothing", async (each) => {
  const loop = new Loop();

  while (loop.nowMs < 60_000) {
    await loop.run(each.share * CAPACITY, each.runMs);
    loop.nowMs += each.stallMs;
  }

  expect(loop.refused).toBe(0);
});

test("a stall in the middle of a burst refuses nothing", async () => {
  const loop = new Loop();
  for (let i = 0; i < 10_000; i++) loop.call();
  await loop.run(CAPACITY / 2, 2_500);

  loop.nowMs += 5_000;
  await loop.run(CAPACITY / 2, 10_000);

  expect([loop.refused, loop.admission.waitingCount]).toEqual([0, 0]);
});

test.each([
  { what: "count", bytes: 0, waitingMax: 32_768 },
  { what: "bytes", bytes: 2 ** 20, waitingMax: 256 },
])("a burst is bounded in $what, and forwarded calls are refused last", ({ bytes, waitingMax }) => {
  const loop = new Loop();

  while (loop.refused === 0) loop.call(bytes);

  expect(loop.admission.waitingCount).toBe(waitingMax);
  expect(loop.admission.refuses("node")).toBe(false);
});

test("while the log is stuck, calls start in a trickle and the event loop sleeps", async () => {
  const loop = new Loop();
  loop.unapplied = 10_000;
  await loop.run(CAPACITY / 2, 1_000);
  const { deferrals } = loop;

  const perSecond = await loop.run(CAPACITY / 2, 5_000);

  expect(perSecond).toBeGreaterThan(300);
  expect(perSecond).toBeLessThan(450);
  expect(loop.deferrals).toBe(deferrals);
  expect(loop.refused).toBeGreaterThan(0);
});

test("a node with long turns lets fewer records wait for its log", async () => {
  const loop = new Loop();
  loop.unapplied = 1_000;
  expect(await loop.run(CAPACITY / 2, 1_000)).toBeGreaterThan(1_900);

  for (let i = 0; i < 10; i++) {
    await loop.run(CAPACITY / 2, 1);
    loop.nowMs += 300;
  }

  expect(await loop.run(CAPACITY / 2, 5_000)).toBeLessThan(450);
});

test("a backlog of records starts in order and in short turns, and has no call refused", async () => {
  const loop = new Loop();
  const order: number[] = [];
  for (let batch = 0; batch < 200; batch++) {
    const turn = loop.admission.enterRecords(256);
    loop.start(turn, 256);
    void Promise.resolve(turn).then(() => order.push(batch));
  }

  await loop.run(CAPACITY / 4, 20_000);

  expect(order).toEqual(Array.from({ length: 200 }, (_, batch) => batch));
  expect(loop.longestTurnMs).toBeLessThan(300);
  expect(loop.refused).toBe(0);
});

test("calls that wait for a turn have lost no wake-up, and a wake asks for a turn", () => {
  const loop = new Loop();
  expect(loop.admission.hasLostWakeUp).toBe(false);
  loop.admission.wake();
  expect(loop.deferrals).toBe(1);

  while (loop.admission.waitingCount === 0) loop.call();

  expect(loop.admission.hasLostWakeUp).toBe(false);
});
