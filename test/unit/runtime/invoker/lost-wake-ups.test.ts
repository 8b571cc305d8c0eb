// Whatever holders and waiters do, no work waits for a resource that is free.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MemoryBudget, type MemoryWaiter } from "#runtime/invoker/execution/memory-budget";
import { type BudgetShare, SharedBudget } from "#runtime/invoker/execution/shared-budget";
import { SlotQuota, type SlotWaiter } from "#runtime/invoker/queues/slot-quota";

const RUNS = { numRuns: 2_000 };
/** Each step asks for the resource, or changes or ends an earlier request. */
const steps = fc.array(
  fc.record({
    kind: fc.constantFrom("ask", "ask", "end", "resize"),
    owner: fc.constantFrom("a", "b", "c"),
    size: fc.integer({ min: 1, max: 12 }),
    which: fc.nat(),
  }),
  { maxLength: 40, size: "max" },
);

function takeOne<T>(list: T[], which: number): T | undefined {
  return list.splice(which % Math.max(list.length, 1), 1)[0];
}

test("no call waits while a slot is free", async () => {
  const property = fc.property(steps, (all) => {
    const quota = new SlotQuota(2);
    const calls: SlotWaiter[] = [];
    const started = new Set<SlotWaiter>();
    for (const { kind, owner, size, which } of all) {
      if (kind === "ask") {
        const links = { line: undefined, before: undefined, behind: undefined };
        const start = () => void started.add(call);
        const call: SlotWaiter = { service: owner, partitionId: size % 2, start, ...links };
        calls.push(call);
        quota.acquire(call);
      } else {
        const call = takeOne(calls, which);
        if (call !== undefined && started.delete(call)) quota.release(call.service);
        else if (call !== undefined) quota.abandon(call);
      }
      expect([started.size, quota.hasLostWakeUp]).toEqual([Math.min(calls.length, 2), false]);
    }
  });

  await fc.assert(property, RUNS);
});

test("the first large message that waits does not fit", async () => {
  const property = fc.property(steps, (all) => {
    const budget = new MemoryBudget(60, 10);
    const messages: (MemoryWaiter & { size: number; isGranted: boolean })[] = [];
    for (const { kind, size, which } of all) {
      if (kind === "ask") {
        const onMemory = () => Object.assign(message, { isGranted: true });
        const message = { size, isGranted: false, onMemory };
        messages.push(message);
        if (budget.takeLarge(size, message)) message.isGranted = true;
      } else {
        const message = takeOne(messages, which);
        if (message !== undefined && !budget.withdraw(message)) budget.releaseLarge(message.size);
      }
      const held = messages.reduce((sum, each) => sum + (each.isGranted ? each.size : 0), 0);
      const first = messages.find(({ isGranted }) => !isGranted);
      const fits = first !== undefined && (held === 0 || held + first.size <= 10);
      expect([fits, budget.hasLostWakeUp]).toEqual([false, false]);
    }
  });

  await fc.assert(property, RUNS);
});

test("the first replay that waits for a deployment does not fit", async () => {
  const property = fc.property(steps, (all) => {
    const budget = new SharedBudget(10, 1);
    const replays: { readonly share: BudgetShare; readonly size: number }[] = [];
    const heldBy = (owner?: string) =>
      replays.reduce(
        (sum, { share }) => sum + ((owner ?? share.owner) === share.owner ? share.bytes : 0),
        0,
      );
    for (const { kind, owner, size, which } of all) {
      const resized = replays[which % replays.length]?.share;
      if (kind === "ask") replays.push({ share: budget.request(owner, size), size });
      else if (kind === "end") takeOne(replays, which)?.share.free();
      else if (resized !== undefined) budget.resize(resized, size);
      const fitting = ["a", "b", "c"].filter((name) => {
        const first = replays.find(({ share }) => share.owner === name && share.bytes === 0);
        return first !== undefined && (heldBy(name) === 0 || heldBy() + first.size <= 10);
      });
      expect([fitting, budget.hasLostWakeUp]).toEqual([[], false]);
    }
  });

  await fc.assert(property, RUNS);
});

test("each queue shows a wake-up that was lost, also beside a waiter that cannot start", () => {
  const quota = new SlotQuota(2, () => 1);
  const [large, replays] = [new MemoryBudget(60, 10), new SharedBudget(10, 1)];
  const links = { line: undefined, before: undefined, behind: undefined };
  const [share] = ["a", "b", "a", "b"].map((service) => {
    quota.acquire({ service, partitionId: 0, start() {}, ...links });
    large.takeLarge(10, { onMemory() {} });
    return replays.request(service, 10);
  });
  const queues = [quota, large, replays];
  for (const queue of queues) queue.wake = () => {};

  quota.release("a");
  large.releaseLarge(10);
  share?.free();

  expect(queues.map(({ hasLostWakeUp }) => hasLostWakeUp)).toEqual([true, true, true]);
});
