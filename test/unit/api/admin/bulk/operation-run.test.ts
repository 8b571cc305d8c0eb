import { describe, expect, test } from "vitest";
import type { InvocationIdPage, InvocationIdPageRequest } from "#api/admin/bulk/invocation-finder";
import { BulkOperationRun } from "#api/admin/bulk/operation-run";
import { BulkOperationQueue } from "#api/admin/bulk/operation-service";
import type { InvocationOperationOutcome } from "#api/admin/invocation-operation";
import { parseFilter } from "#core/filter-words/index";
import type { InvocationId } from "#core/model/index";
import { FakeClock, SILENT_LOGGER } from "../../../../integration/admin/admin-harness.ts";

const DONE: InvocationOperationOutcome = { kind: "done" };
const GONE: InvocationOperationOutcome = {
  kind: "failed",
  code: "INVOCATION_NOT_FOUND",
  reason: { single: "", batch: "Invocation 'inv_7' not found" },
};

/** An operation on numbered invocations; its clock moves when it waits. */
class Trial {
  readonly clock = new FakeClock();
  readonly startMs = this.clock.timeMs;
  /** When each was changed, in milliseconds after the start. */
  readonly times: number[] = [];
  readonly run: BulkOperationRun;
  pagesToFail = 0;
  outcome: (index: number) => InvocationOperationOutcome = () => DONE;

  /** What the pages were asked for with. */
  readonly asked = new Set<string>();

  constructor(count: number, perSecond: number) {
    const parsed = parseFilter("failed since:1h");
    this.run = new BulkOperationRun({
      id: "op_1",
      verb: "cancel",
      selection: { kind: "show", show: "failed", terms: parsed.ok ? parsed.terms : [] },
      finder: {
        page: (terms, request) => {
          this.asked.add(JSON.stringify(terms));
          return this.#page(count, request);
        },
      },
      perSecond,
      matching: count,
      change: () => {
        this.times.push(this.clock.timeMs - this.startMs);
        return Promise.resolve(this.outcome(this.times.length - 1));
      },
      clock: this.clock,
      pause: (durationMs) => {
        this.clock.timeMs += durationMs;
        return Promise.resolve();
      },
      logger: SILENT_LOGGER,
    });
  }

  #page(count: number, { after = "0", limit }: InvocationIdPageRequest): Promise<InvocationIdPage> {
    if (this.pagesToFail-- > 0) return Promise.reject(new Error("no leader"));
    const first = Number(after);
    const end = Math.min(count, first + limit);
    const ids = Array.from({ length: end - first }, (_, i) => `inv_${first + i}` as InvocationId);
    return Promise.resolve({ ids, next: end < count ? `${end}` : undefined });
  }
}

describe("an operation", () => {
  test("changes all of them, page by page, at its pace", async () => {
    const trial = new Trial(2_500, 500);

    await trial.run.run();

    expect(trial.run.view()).toMatchObject({ state: "done", tried: 2_500, changed: 2_500 });
    const perSecond = Map.groupBy(trial.times, (timeMs) => Math.floor(timeMs / 1_000));
    const counts = [...perSecond.values()].map(({ length }) => length);
    expect(counts.slice(0, -1).every((count) => Math.abs(count - 500) <= 2)).toBe(true);
    expect(counts).toHaveLength(5);
    // What "the last hour" is does not move on meanwhile.
    expect([...trial.asked]).toEqual([expect.stringContaining("T16:59:19.467Z")]);
  });

  test("goes on after a page that could not be read, and says so if none can", async () => {
    const patient = new Trial(3, 10);
    patient.pagesToFail = 59;
    const hopeless = new Trial(3, 10);
    hopeless.pagesToFail = 60;

    await Promise.all([patient.run.run(), hopeless.run.run()]);

    expect(patient.run.view()).toMatchObject({ state: "done", changed: 3, problem: null });
    const problem = "Internal server error";
    expect(hopeless.run.view()).toMatchObject({ state: "failed", changed: 0, problem });
  });

  test("counts what is refused by its reason, and keeps ten thousand ids", async () => {
    const trial = new Trial(10_100, 5_000);
    trial.outcome = (index) => (index < 50 ? DONE : GONE);

    await trial.run.run();

    const { refusals, failed_show: shown, changed } = trial.run.view();
    expect(refusals).toMatchObject([{ reason: "Invocation not found", count: 10_050 }]);
    expect([refusals[0]?.ids.length, trial.run.failed.length]).toEqual([10, 10_000]);
    expect([shown, changed]).toEqual([null, 50]);
  });
});

test("a node runs one operation after the other, and none that was stopped before", async () => {
  const service = new BulkOperationQueue();
  const trials = [new Trial(2, 1), new Trial(2, 1), new Trial(2, 1)];
  for (const { run } of trials) service.add(run);
  const states = () => trials.map(({ run }) => run.view().state);
  await Promise.resolve();
  expect(states()).toEqual(["running", "waiting", "waiting"]);

  trials[1]?.run.stop();
  while (trials.some(({ run }) => !run.isOver)) await new Promise(setImmediate);

  expect(states()).toEqual(["done", "stopped", "done"]);
  expect(trials.map(({ times }) => times.length)).toEqual([2, 0, 2]);
});
