// Where the time of an invocation goes, and what is said of it.
import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { describeTiming } from "#api/admin/views/describe-timing";
import { computeInvocationTiming, type InvocationTiming } from "#api/admin/views/time-spent";
import { typicalStepTimings } from "#api/admin/views/usual-steps";
import { criticalPath, type Step, stepNamePatternOf } from "#core/journal/index";
import type { InvocationStatus } from "#core/model/index";
import { countTurns } from "#fixtures/count-turns";
import { TestPartition } from "#fixtures/partition";
import { END, invoke, local, output, PIN, run as runCommand } from "#fixtures/partition-commands";
import { journalOutlineOf, readJournalOutline } from "#runtime/partition/index";

type Timed = readonly [kind: Step["kind"], name: string, startMs: number, endMs?: number];

/** Accepted at 0, started at 1,000; without an end it is now 9,000. */
function spent(endMs: number | undefined, timed: readonly Timed[], failedAt: number[] = []) {
  const status = {
    ...{ kind: endMs === undefined ? "invoked" : "completed", completedAtMs: endMs },
    ...{ runningAtMs: 1_000, metadata: { createdAtMs: 0, target: { service: "S", handler: "h" } } },
  } as InvocationStatus;
  const steps = timed.map(([kind, name, startMs, end], index) => {
    return {
      index,
      kind,
      name,
      startMs,
      endMs: end,
      previousMs: timed[index - 1]?.[3] ?? 0,
    } as Step;
  });
  return computeInvocationTiming(local("run"), { status, steps, bytes: 0, failedAt, nowMs: 9_000 });
}

const partsOf = ({ groups }: InvocationTiming) =>
  groups.map(({ kind, name, count, pathMs }) => `${kind} ${name} ${count}× ${pathMs}`);

test("of steps at the same time, the critical path has the one that ended last", () => {
  const spans = [
    [0, 10],
    [10, 20],
    [10, 50],
    [12, 30],
    [50, 50],
    [55, 60],
  ] as const;

  const path = criticalPath(spans.map(([startMs, endMs]) => ({ startMs, endMs })));

  expect(path.map(({ endMs }) => endMs)).toEqual([10, 50, 60]);
});

test("words with digits are no part of a pattern", () => {
  expect(stepNamePatternOf("ship o-17 to 9f2c (again)")).toBe("ship … to … (again)");
});

describe("the time of an invocation", () => {
  test("is in its queue, its steps, the waits for signals, and between them", async () => {
    const run = await spent(5_000, [
      ["sleep", "timeout", 1_000],
      ["run", "page 1", 1_000, 1_200],
      ["run", "page 2", 1_300, 1_600],
      ["signal", "go", 4_600, 4_600],
    ]);

    expect(partsOf(run)).toEqual([
      "queue  1× 1000",
      "run page … 2× 500",
      "signal go 1× 3000",
      "between  1× 500",
    ]);
  });

  test("that has not ended is in the step at work, and not in its timeout", async () => {
    const run = await spent(undefined, [
      ["run", "wire", 1_000],
      ["sleep", "timeout", 1_000],
    ]);

    expect(partsOf(run)).toEqual(["queue  1× 1000", "run wire 1× 8000"]);
  });
});

test.each([
  [6_100, "The longest part was “book”: 5.1 s, usually 190 ms; 2 tries failed."],
  [undefined, "The time goes into “book”: 8 s so far, usually 190 ms."],
])("a step that ends at %s is named with what is usual", async (endMs, sentence) => {
  const run = await spent(
    endMs,
    [endMs ? ["run", "book", 1_000, endMs] : ["run", "book", 1_000]],
    [0, 0],
  );
  const culprit = { run, group: run.groups[1] as InvocationTiming["groups"][0], usualMs: 190 };

  const parts = describeTiming({ run, culprit, usualMs: 300, nowMs: 9_000 });

  expect(parts.map(({ text }) => text).join("")).toBe(
    `${sentence} A whole run usually takes 300 ms.`,
  );
});

test("the steps of a handler are sorted by the time that they take together", async () => {
  const sample = [100, 200, 2_700].map((ms) =>
    spent(1_500 + ms, [
      ["run", "weigh", 1_000, 1_500],
      ["run", "book", 1_500, 1_500 + ms],
    ]),
  );

  const { steps } = typicalStepTimings(await Promise.all(sample));

  expect(steps.filter(({ kind }) => kind === "run")).toMatchObject([
    { name: "book", count: 3, median_ms: 200, p95_ms: 2_700, share: 0.4 },
    { name: "weigh", count: 3, median_ms: 500, p95_ms: 500, share: 0.2 },
  ]);
});

describe("a long journal", () => {
  const COUNT = 20_000;

  /** Turns that the event loop has taken while it was worked on. */
  async function turnsOf(work: Promise<unknown>): Promise<number> {
    const turns = countTurns();
    await work;
    return turns();
  }

  test("is timed in many turns", async () => {
    // A slice ends by the clock, so the count would depend on the speed of the machine.
    let nowMs = 0;
    const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs++ / 200);
    onTestFinished(() => clock.mockRestore());
    const timed = Array.from({ length: COUNT }, (_, at): Timed => {
      return ["run", `page ${at}`, 1_000 + at, 1_001 + at];
    });
    const run = spent(1_000 + COUNT, timed);

    expect(await turnsOf(run)).toBeGreaterThan(10);
    expect(partsOf(await run)).toContain(`run page … ${COUNT}× ${COUNT}`);
  });

  test("is read in many turns, and only once", async () => {
    const id = local("run");
    const partition = await TestPartition.open();
    await partition.apply(invoke(id));
    await partition.attempt(
      id,
      PIN,
      ...Array.from({ length: COUNT }, (_, at) => runCommand(at + 1)),
    );
    const outline = () => partition.read((state) => journalOutlineOf(state, id));
    const reader = readJournalOutline(partition, id, nextTurn);

    expect(await turnsOf(reader)).toBeGreaterThan(10);
    expect(await outline()).toBe(await reader);

    await partition.attempt(id, output(), END);
    await partition.apply({ kind: "purge-invocation", invocationId: id, requestId: undefined });
    await partition.apply(invoke(id));
    expect((await outline()).length).toBe(1);
  });
});
