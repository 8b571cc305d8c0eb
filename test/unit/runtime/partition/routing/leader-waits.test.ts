import { expect, test } from "vitest";
import { LeaderWaitBudget } from "#runtime/partition/routing/leader-waits";

const MIB = 2 ** 20;

function create() {
  const time = { nowMs: 0 };
  const waits = new LeaderWaitBudget({ nowMs: () => time.nowMs, monotonicMs: () => time.nowMs });
  return { time, waits };
}

test("during an election, only the bound of the node counts", () => {
  const { waits } = create();
  const { promise } = Promise.withResolvers<void>();

  void waits.hold(0, 255 * MIB, promise);
  expect(waits.hasCapacity(0)).toBe(true);
  void waits.hold(1, MIB, promise);

  expect([waits.hasCapacity(0), waits.hasCapacity(2)]).toEqual([false, false]);
});

test("the bound of a small node shrinks with its memory", () => {
  const waits = new LeaderWaitBudget({ nowMs: () => 0, monotonicMs: () => 0 }, 1 / 16);

  void waits.hold(0, 16 * MIB, Promise.withResolvers<void>().promise);

  expect(waits.hasCapacity(1)).toBe(false);
});

test("a partition that stays without a leader has less room, until it has had one", async () => {
  const { time, waits } = create();
  const step = Promise.withResolvers<void>();
  const held = waits.hold(0, 16 * MIB, step.promise);

  time.nowMs = 3_001;
  expect([waits.hasCapacity(0), waits.hasCapacity(1)]).toEqual([false, true]);
  step.resolve();
  await held;
  time.nowMs = 10_000;
  void waits.hold(0, 16 * MIB, new Promise(() => undefined));

  expect(waits.hasCapacity(0)).toBe(true);
});
