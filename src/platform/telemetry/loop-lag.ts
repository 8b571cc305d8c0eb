import { createHistogram, performance, type RecordableHistogram } from "node:perf_hooks";
import { backgroundScheduler } from "#async/timers";
import { delayAlignedToSecondMs } from "#base/next-second";

/**
 * The interval at which the lag of a busy event loop is sampled. It is short enough to detect
 * stalls that would delay a heartbeat.
 */
const BUSY_PAUSE_MS = 100;
/**
 * An event loop whose utilization is below this counts as idle: it cannot have stalled long enough
 * to delay a heartbeat.
 */
const IDLE_SHARE_MAX = 0.1;

/**
 * Measures the lag of this thread's event loop, in nanoseconds.
 *
 * An idle loop is sampled only once a second, since it hardly ever lags and the sampling would be
 * most of its work.
 */
export function measureLoopLag(): RecordableHistogram {
  const lag = createHistogram();
  let before = performance.eventLoopUtilization();
  const sample = (pauseMs: number): void => {
    const dueMs = performance.now() + pauseMs;
    backgroundScheduler.after(pauseMs, () => {
      lag.record(Math.max(1, Math.round((performance.now() - dueMs) * 1e6)));
      const now = performance.eventLoopUtilization();
      const { utilization } = performance.eventLoopUtilization(now, before);
      before = now;
      const isBusy = utilization > IDLE_SHARE_MAX;
      sample(isBusy ? BUSY_PAUSE_MS : delayAlignedToSecondMs(performance.now()));
    });
  };
  sample(BUSY_PAUSE_MS);
  return lag;
}
