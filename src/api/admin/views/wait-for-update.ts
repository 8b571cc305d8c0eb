import { sleep, withTimeout } from "#async/sleep";
import { systemScheduler } from "#async/timers";

/** Minimum time between two events of a stream. People cannot read faster. */
const PACE_MS = 250;

/**
 * Waits so that a stream sends at most four events a second. Returns early if the client
 * disconnects.
 */
export async function throttleEvents(client: AbortSignal): Promise<void> {
  await sleep(systemScheduler, PACE_MS, client);
}

/**
 * Resolves with the update, or with undefined if the timeout passes or the client disconnects
 * first.
 */
export async function waitForUpdate<T>(
  update: Promise<T>,
  timeMs: number,
  client: AbortSignal,
): Promise<{ readonly value: T } | undefined> {
  const wrapped = update.then((value) => ({ value }));
  return await withTimeout(systemScheduler, timeMs, wrapped, client);
}
