import { expect, test } from "vitest";

import { CapacityWaiters } from "../../../../cluster/multiraft/capacity-waiters.ts";

test("a group that is refused again hears about the next free room, after the others", () => {
  const turns: (() => void)[] = [];
  const waiters = new CapacityWaiters((run) => void turns.push(run));
  const heard: string[] = [];
  const greedy = {
    isCapacityFree: true,
    useCapacity: () => {
      heard.push("greedy");
      waiters.add(greedy);
    },
  };
  const modest = { isCapacityFree: true, useCapacity: () => void heard.push("modest") };
  waiters.add(greedy);
  waiters.add(modest);

  for (let i = 0; i < 2; i++) {
    waiters.offer();
    turns.shift()?.();
  }

  expect(heard).toEqual(["greedy", "modest", "greedy"]);
});

test("a group for which the room is too small keeps its place", () => {
  const turns: (() => void)[] = [];
  const waiters = new CapacityWaiters((run) => void turns.push(run));
  const heard: string[] = [];
  const large = { isCapacityFree: false, useCapacity: () => void heard.push("large") };
  waiters.add(large);
  waiters.offer();
  turns.shift()?.();
  large.isCapacityFree = true;

  waiters.offer();
  turns.shift()?.();

  expect(heard).toEqual(["large"]);
});
