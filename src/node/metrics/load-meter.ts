import { performance } from "node:perf_hooks";

/** The shortest measuring interval. A shorter interval would reflect individual requests. */
const INTERVAL_MS_MIN = 500;

/** Returns a function that gives the recent event loop utilization, from 0 to 1. */
export function createLoadMeter(): () => number {
  let atMs = performance.now();
  let before = performance.eventLoopUtilization();
  let share = 0;
  return () => {
    const nowMs = performance.now();
    if (nowMs - atMs < INTERVAL_MS_MIN) return share;
    const now = performance.eventLoopUtilization();
    share = performance.eventLoopUtilization(now, before).utilization;
    before = now;
    atMs = nowMs;
    return share;
  };
}
