import { expect, test } from "vitest";
import { LogBacklog } from "#runtime/partition/log-backlog";

function create() {
  let nowMs = 0;
  const replica = () => ({ appliedIndex: 0, unappliedCount: 100, isStuck: false });
  const [first, second] = [replica(), replica()];
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };
  const backlog = new LogBacklog(clock, () => [first, second]);
  const run = (durationMs: number, moving: readonly (typeof first)[]): void => {
    for (const endMs = nowMs + durationMs; nowMs < endMs; nowMs += 10) {
      for (const each of moving) each.appliedIndex++;
      backlog.findStuck();
    }
  };
  return { first, second, backlog, run };
}

test("a leader that stands still for seconds while others go on is left out", () => {
  const { first, second, backlog, run } = create();

  run(2_000, [second]);
  expect(backlog.count).toBe(200);
  run(2_000, [second]);

  expect([first.isStuck, second.isStuck, backlog.count]).toEqual([true, false, 100]);
});

test("after a stall of the whole node, a leader that goes on last is not stuck", () => {
  const { second, backlog, run } = create();

  run(60_000, []);
  run(1_000, [second]);

  expect(backlog.count).toBe(200);
});
