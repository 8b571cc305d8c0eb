// The choice of a worker, in a model of a fleet in which each worker takes a fixed time for a call.
import { beforeEach, expect, test, vi } from "vitest";
import { CallBatches } from "#runtime/invoker/transport/workers/call-batches";
import { chooseWorker, type Worker } from "#runtime/invoker/transport/workers/worker";
import { WorkerTable } from "#runtime/invoker/transport/workers/worker-table";
import { SimRandom } from "../../../../../simulation/sim-random.ts";

interface Process {
  readonly worker: Worker;
  callMs: number;
  /** Every call with a multiple of this number fails. */
  failsEvery: number;
  calls: number;
}

let nowMs = 0;
let open: { readonly process: Process; readonly endMs: number; readonly fails: boolean }[] = [];

beforeEach(() => {
  [nowMs, open] = [0, []];
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  return () => clock.mockRestore();
});

function start({ callMs = 1_000, failsEvery = Infinity } = {}): Process {
  const worker = new WorkerTable(() => []).named("worker", undefined, nowMs);
  return { worker, callMs, failsEvery, calls: 0 };
}

/** Starts 100 calls a second by default, and returns the number that each process got. */
function run(fleet: readonly Process[], durationMs: number, pauseMs = 10): number[] {
  for (const process of fleet) process.calls = 0;
  for (const endMs = nowMs + durationMs; nowMs < endMs; nowMs += pauseMs) {
    for (const { process, fails } of open.filter((call) => call.endMs <= nowMs)) {
      process.worker.end();
      process.worker.noteOutcome(fails ? "failed" : undefined);
    }
    open = open.filter((call) => call.endMs > nowMs);
    const process = chooseWorker(fleet, nowMs) as Process;
    process.worker.begin();
    const fails = ++process.calls % process.failsEvery === 0;
    open.push({ process, endMs: nowMs + (fails ? 1 : process.callMs), fails });
  }
  return fleet.map(({ calls }) => calls);
}

test("a slow worker gets calls in proportion to its speed", () => {
  const [fast = 0, slow = 0] = run([start(), start({ callMs: 4_000 })], 60_000);

  expect(fast / slow).toBeCloseTo(4, 0);
});

test("a new worker is not flooded, and has its share after ten seconds", () => {
  const fleet = [start(), start(), start()];
  run(fleet, 20_000);
  fleet.push(start());

  expect(run(fleet, 300).at(-1)).toBeLessThan(12);
  run(fleet, 10_000);
  expect(run(fleet, 10_000).at(-1)).toBeGreaterThan(240);
});

test.each([1, 3])("%i of four workers that fail immediately get few calls", (sickCount) => {
  const fleet = [0, 1, 2, 3].map((index) => start(index < sickCount ? { failsEvery: 1 } : {}));

  expect(Math.max(...run(fleet, 60_000).slice(0, sickCount))).toBeLessThan(15);
  for (const process of fleet) process.failsEvery = Infinity;
  run(fleet, 30_000);
  expect(Math.min(...run(fleet, 10_000))).toBeGreaterThan(240);
});

test("after a pause, a sick worker gets one call of a burst, and is sick until one succeeds", () => {
  const fleet = [start({ failsEvery: 1 }), start()];
  run(fleet, 2_000);
  nowMs += 60_000;

  const burst = Array.from({ length: 12 }, () => {
    const { worker } = chooseWorker(fleet, nowMs) as Process;
    worker.begin();
    return worker;
  });

  expect(burst.filter((worker) => worker.isSick)).toHaveLength(1);
});

test("a worker that keeps failing is tried ever more rarely, also under a light load", () => {
  const fleet = [start({ failsEvery: 1 }), start({ callMs: 2_400 }), start({ callMs: 2_400 })];
  const [sick] = fleet as [Process];
  sick.failsEvery = Infinity;
  run(fleet, 20_000, 600);
  sick.failsEvery = 1;
  run(fleet, 30_000, 600);

  expect(run(fleet, 120_000, 600)[0]).toBeLessThan(8);
  sick.failsEvery = Infinity;
  run(fleet, 40_000, 600);
  expect(run(fleet, 15_000, 600)[0]).toBeGreaterThan(6);
});

test("a node with few calls, as one of many is, finds a sick worker with two of them", () => {
  const fleet = [0, 1, 2].map(() => start({ callMs: 2_000 }));
  run(fleet, 20_000, 1_500);
  (fleet[0] as Process).failsEvery = 1;

  expect(run(fleet, 9_000, 1_500)[0]).toBe(2);
  expect(run(fleet, 30_000, 1_500)[0]).toBe(0);
  (fleet[0] as Process).failsEvery = Infinity;
  run(fleet, 30_000, 1_500);
  expect(run(fleet, 30_000, 1_500)[0]).toBeGreaterThan(4);
});

test.each([10, 100, 1_000])(
  "with a call every %i ms, two failures do not send a sound worker's calls to a sick one",
  (pauseMs) => {
    const fleet = [start({ callMs: 5 }), start({ failsEvery: 1 })];
    run(fleet, 10_000, pauseMs);
    for (const failure of ["failed", "failed"]) fleet[0]?.worker.noteOutcome(failure);

    expect(run(fleet, 15_000, pauseMs)[1]).toBeLessThan(3);
  },
);

test("a provider that fails one call in ten by chance does not gather the load on few workers", () => {
  const random = new SimRandom(1);
  const fleet = Array.from({ length: 10 }, () => start());
  const calls: Worker[] = [];
  let [busiest, samples] = [0, 0];
  for (nowMs = 0; nowMs < 300_000; nowMs += 10) {
    if (calls.length === 20) {
      const [ended] = calls.splice(random.nextBelow(calls.length), 1) as [Worker];
      ended.end();
      ended.noteOutcome(random.oneIn(10) ? "failed" : undefined);
    }
    const chosen = (chooseWorker(fleet, nowMs) as Process).worker;
    chosen.begin();
    calls.push(chosen);
    busiest += Math.max(...fleet.map(({ worker }) => worker.openCalls));
    samples += 1;
  }

  // An even spread gives each worker two calls.
  expect(busiest / samples).toBeLessThan(4.25);
});

test.each([1, 2, 20])("all keep half of their share if one in %i calls fails", (failsEvery) => {
  const fleet = [0, 1, 2, 3].map(() => start({ failsEvery }));

  expect(Math.min(...run(fleet, 60_000))).toBeGreaterThan(750);
});

test.each([
  { perSecond: 20, durationMs: 5, workers: 1, size: 1 },
  { perSecond: 2_000, durationMs: 50, workers: 1, size: 100 },
  { perSecond: 2_000, durationMs: 50, workers: 4, size: 25 },
  { perSecond: 2_000, durationMs: 3_000, workers: 1, size: 1 },
])(
  "at $perSecond calls a second of $durationMs ms to $workers known workers, $size share a choice",
  ({ perSecond, durationMs, workers, size }) => {
    const batches = new CallBatches<string>();
    const openCalls = (perSecond * durationMs) / 1_000;
    let choices = 0;
    for (let call = 0; call < 3 * perSecond; call++) {
      const atMs = (call * 1_000) / perSecond;
      batches.noteDuration(durationMs);
      if (batches.current(atMs) !== undefined) continue;
      batches.begin("connection", batches.size(openCalls, workers, atMs), atMs);
      if (atMs >= 2_000) choices++;
    }

    expect(perSecond / choices).toBe(size);
  },
);

test("the table forgets workers that are gone, and stays bounded", () => {
  const table = new WorkerTable(() => []);
  const lost = table.named("lost", undefined, 0);
  table.noteAbsence(lost, "lost", 0);
  table.named("idle", undefined, 0);

  expect(table.list(120_000)).toMatchObject([{ name: "lost", state: "down" }]);
  expect(table.list(700_000)).toEqual([]);
  for (let index = 0; index < 5_000; index++) table.named(`${index}`, undefined, 700_000);
  expect(table.list(700_000).length).toBeLessThanOrEqual(1_000);
});

/** Each letter is a success, a failure, the beginning of a call, or a wait of 15 s. */
function after(history: string): Worker {
  const { worker } = start();
  for (const letter of history) {
    if (letter === "w") nowMs += 15_000;
    else if (letter === "b") worker.begin();
    else worker.noteOutcome(letter === "f" ? "failed" : undefined);
  }
  return worker;
}

test.each([
  ["s", 0, false],
  ["f", 1, true],
  ["sf", 0.5, true],
  ["ssf", 1 / 3, true],
  ["ssssf", 0.25, false],
  ["ssssff", 1, true],
  ["ssssffw", 1, true],
  ["ssssffww", 0.5, true],
  ["ssssfffw", 0.5, true],
  ["ssssfsff", 1, true],
  ["ssssfssff", 0.516_601_562_5, true],
  ["ssssfsswwwwff", 1, true],
  ["fs", 0.5, true],
  ["wfw", 0.5, true],
  ["fwb", 1, true],
  ["wfws", 0.25, false],
  ["fwf", 1, true],
  ["fswf", 0.5, true],
  ["fwwwwws", 1 / 64, false],
  ["fwwwwwws", 0, false],
])("after %s, the failure rate is %d, and sickness is %s", (history, rate, isSick) => {
  const worker = after(history);

  expect([worker.failureRate(nowMs), worker.isSick]).toEqual([expect.closeTo(rate, 8), isSick]);
});

test("a worker counts its outcomes, and keeps 200 characters of its last failure", () => {
  const worker = after("sf");

  worker.noteOutcome("x".repeat(205));
  worker.noteOutcome(undefined);

  const lastFailure = `${"x".repeat(200)}… (5 more characters)`;
  expect(worker.counts).toMatchObject({ calls: 4, failures: 2, lastFailure });
});

test("a call that stays with its worker does not change whose turn it is", () => {
  const fleet = [{ worker: after("b") }, { worker: after("b") }] as const;

  fleet[0].worker.passTo(fleet[0].worker);

  expect(chooseWorker(fleet, nowMs)).toBe(fleet[0]);
});

test("a worker is less new with each of its first ten seconds", () => {
  nowMs = 1_000;
  const { worker } = start();

  expect([1_000, 3_500, 11_000, 20_000].map((atMs) => worker.newness(atMs))).toEqual([
    1, 0.75, 0, 0,
  ]);
});

test.each([
  ["a new worker", "", 3, 10, true],
  ["a new worker", "", 4, 10, false],
  ["one that fails a quarter", "wsssf", 2, 9, true],
  ["one that fails a quarter", "wsssf", 3, 9, false],
])(
  "%s (%s) with %i calls is preferred to a sound one with %i: %s",
  (_, history, own, other, is) => {
    const fleet = [{ worker: after("w") }, { worker: after(history) }] as const;
    [fleet[0].worker.openCalls, fleet[1].worker.openCalls] = [other, own];

    expect(chooseWorker(fleet, nowMs)).toBe(fleet[is ? 1 : 0]);
  },
);
