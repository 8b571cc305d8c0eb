import { expect, test } from "vitest";
import { NOOP_CONDITIONS } from "#base/conditions";
import { requireNoLostWakeUp } from "#fixtures/lost-wake-ups";
import { QueueWatchdog } from "#node/health/watchdog";
import { createMetrics } from "#platform/telemetry/index";

/** Checks a queue once for each state, and returns what has happened. */
async function watch(states: readonly boolean[]) {
  const events: unknown[] = [];
  const queue = { hasLostWakeUp: false, wake: () => void events.push("woken") };
  const identity = { clusterName: "test", nodeName: "n1", version: "1" };
  const metrics = createMetrics({ ...identity, watchesProcess: false });
  const conditions = { ...NOOP_CONDITIONS, report: (...report: unknown[]) => events.push(report) };
  const watchdog = new QueueWatchdog({ queues: () => [["slots", queue]], conditions, metrics });
  for (const state of states) {
    queue.hasLostWakeUp = state;
    watchdog.check();
  }
  const counted = /^stet_lost_wake_ups_total\{.*queue="slots".*\} (\d+)$/m;
  return { events, count: counted.exec(await metrics.render())?.[1] };
}

test("work that still waits for a free resource at the next check is woken and reported", async () => {
  expect(await watch([false, true, true, false])).toEqual({
    events: [["LOST_WAKE_UP", { detail: "queue slots" }], "woken"],
    count: "1",
  });
  expect(requireNoLostWakeUp).toThrow("queue slots");
});

test("work that is woken before the next check does not count", async () => {
  expect(await watch([true, false, true, false])).toEqual({ events: [], count: undefined });
});
