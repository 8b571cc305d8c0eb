const SECOND_MS = 1_000;

/**
 * Adjusts the delay `pauseMs` so that it ends on the nearest full second of the monotonic clock.
 *
 * Tasks that poll every few seconds align their timers this way, so that an idle process wakes only
 * once for all of them. A delay of less than a second is returned unchanged.
 */
export function delayAlignedToSecondMs(nowMs: number, pauseMs = SECOND_MS): number {
  if (pauseMs < SECOND_MS) return pauseMs;
  const latestMs = pauseMs + SECOND_MS / 2;
  return Math.ceil(latestMs - ((nowMs + latestMs) % SECOND_MS));
}
