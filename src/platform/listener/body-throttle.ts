import { setImmediate as nextRound, setTimeout as sleep } from "node:timers/promises";

/** Bodies up to this size are not throttled, since they cost about as much as any request. */
export const UNTHROTTLED_BODY_BYTES = 1024;
/** If processing a request body took less than this, the throttle does not pause afterwards. */
const SHORT_MS = 2;
const PAUSE_MS_MAX = 50;
/**
 * The most requests that may wait for a time slice. Each holds memory while it waits, even if its
 * client has disconnected.
 */
const WAITING_MAX = 1_000;
const ANONYMOUS_WAITING_MAX = 100;

let last: Promise<unknown> = Promise.resolve();
let waitingCount = 0;
let lastAnonymous: Promise<unknown> = Promise.resolve();
let anonymousCount = 0;

/**
 * Waits for a request's first time slice. Returns undefined if too many requests are waiting.
 * Requests that need no authentication have a separate queue, which admits one at a time, so that
 * they cannot crowd out other requests.
 */
export function awaitFirstBodyTimeSlice(isAnonymous: boolean): Promise<unknown> | undefined {
  if (!isAnonymous) return waitingCount < WAITING_MAX ? awaitBodyTimeSlice() : undefined;
  if (anonymousCount >= ANONYMOUS_WAITING_MAX) return undefined;
  anonymousCount++;
  lastAnonymous = lastAnonymous.then(awaitBodyTimeSlice).then(() => anonymousCount--);
  return lastAnonymous;
}

/**
 * Waits for a time slice in which to process a request body, or a part of it. The requests of all
 * clients get their slices in sequence, and a long slice is followed by a pause of twice its
 * length, up to `PAUSE_MS_MAX`. However many bodies arrive concurrently, calls are thus delayed by
 * only one slice.
 */
export function awaitBodyTimeSlice(): Promise<unknown> {
  const turn = last;
  waitingCount++;
  last = turn.then(async () => {
    waitingCount--;
    const startMs = performance.now();
    await nextRound();
    const tookMs = performance.now() - startMs;
    if (tookMs > SHORT_MS) await sleep(Math.min(2 * tookMs, PAUSE_MS_MAX));
  });
  return turn;
}
