import { expect, test } from "vitest";
import { WaitingBudget } from "#runtime/partition/leadership/waiting-budget";

test("bytes are taken up to the bound, and what is larger than it when nothing else waits", () => {
  const budget = new WaitingBudget(10);

  expect([budget.take(6), budget.take(5), budget.take(4)]).toEqual([true, false, true]);
  budget.release(10);
  expect([budget.take(50), budget.take(1)]).toEqual([true, false]);
});
