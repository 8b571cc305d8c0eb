import { performance } from "node:perf_hooks";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { measureLoopLag } from "#platform/telemetry/loop-lag";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test.each([
  ["some ten times a second while the loop is busy", 0.5, [90, 110]],
  ["about once a second while it is idle", 0.001, [6, 21]],
])("the lag is measured %s", (_name, utilization, [least = 0, most = 0]) => {
  const share = { utilization, active: 0, idle: 0 };
  vi.spyOn(performance, "eventLoopUtilization").mockReturnValue(share);

  const lag = measureLoopLag();
  vi.advanceTimersByTime(10_000);

  expect(lag.count).toBeGreaterThanOrEqual(least);
  expect(lag.count).toBeLessThanOrEqual(most);
});
