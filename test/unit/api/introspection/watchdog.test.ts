import process from "node:process";
import { setImmediate } from "node:timers/promises";
import type { Worker } from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { queryMemoryBudgetOf } from "#api/introspection/process/memory-budget";
import { Watchdog } from "#api/introspection/process/watchdog";

test("the thread starts once, and not for requests that end soon", async () => {
  const threads: Worker[] = [];
  const note = (thread: Worker) => threads.push(thread);
  process.on("worker", note);
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(async () => {
    vi.useRealTimers();
    process.off("worker", note);
    await Promise.all(threads.map((thread) => thread.terminate()));
  });
  // The thread watches the process of this test, which must stay below the limit.
  const watchdog = new Watchdog(queryMemoryBudgetOf({ isSecret: false, engineBytes: 2 ** 40 }));
  const countAfterRequest = async (durationMs: number) => {
    await watchdog.during(async () => vi.advanceTimersByTime(durationMs));
    await setImmediate();
    return threads.length;
  };

  expect(await countAfterRequest(200)).toBe(0);
  expect(await countAfterRequest(200)).toBe(0);
  expect(await countAfterRequest(300)).toBe(1);
  watchdog.start();
  expect(await countAfterRequest(300)).toBe(1);
});
