import { beforeEach, describe, expect, test } from "vitest";
import { MemoryBudget } from "#runtime/invoker/execution/memory-budget";

describe("room for large messages", () => {
  let budget: MemoryBudget;
  let granted: string[];
  const waiter = (name: string) => ({ onMemory: () => void granted.push(name) });
  beforeEach(() => {
    budget = new MemoryBudget(1_000, 100);
    granted = [];
  });

  test("is given in the order in which it was asked for", () => {
    expect(budget.takeLarge(60, waiter("first"))).toBe(true);
    expect(budget.takeLarge(60, waiter("second"))).toBe(false);
    // It would fit, and would keep the one before waiting.
    expect(budget.takeLarge(10, waiter("third"))).toBe(false);

    budget.releaseLarge(60);

    expect(granted).toEqual(["second", "third"]);
  });

  test("is given to a message that is larger than all of it when nobody else has any", () => {
    expect(budget.takeLarge(500, waiter("huge"))).toBe(true);
    expect(budget.takeLarge(1, waiter("next"))).toBe(false);
  });

  test("is less while reports wait for the log", () => {
    budget.holdLarge(90);
    expect(budget.takeLarge(20, waiter("next"))).toBe(false);

    budget.releaseLarge(90);

    expect(granted).toEqual(["next"]);
  });

  test("goes to the next when somebody does not want it any more", () => {
    const [large, small] = [waiter("large"), waiter("small")];
    budget.takeLarge(60, waiter("first"));
    budget.takeLarge(90, large);
    budget.takeLarge(30, small);

    expect([budget.withdraw(large), budget.withdraw(large)]).toEqual([true, false]);

    expect(granted).toEqual(["small"]);
  });
});

test("bytes that have not arrived may fill a 32nd of the budget", () => {
  const budget = new MemoryBudget(3_200);

  budget.change(60);

  expect([budget.canSpare(40), budget.canSpare(41)]).toEqual([true, false]);
});
