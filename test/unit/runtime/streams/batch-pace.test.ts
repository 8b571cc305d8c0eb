import { expect, test } from "vitest";
import { createStreamBatchScheduler } from "#runtime/streams/batch-pace";

test("batches leave at once, but together while the node is busy", () => {
  let [nowMs, sent] = [0, 0];
  const timers: (() => void)[] = [];
  const pace = createStreamBatchScheduler({
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
    scheduler: { after: (_delayMs, run) => ({ cancel() {}, number: timers.push(run) }) },
    defer: (run) => run(),
  });
  const sendAt = (atMs: number, count: number) => {
    nowMs = atMs;
    for (let i = 0; i < count; i++) pace(() => sent++);
    return sent;
  };

  const [quiet, stillQuiet, busy] = [sendAt(0, 9), sendAt(10, 10), sendAt(20, 10)];
  for (const run of timers) run();

  expect([quiet, stillQuiet, busy, timers.length, sendAt(50, 1)]).toEqual([9, 19, 19, 1, 30]);
});
