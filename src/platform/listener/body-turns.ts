import { setImmediate as nextRound, setTimeout as sleep } from "node:timers/promises";

/** Bodies up to this size are not throttled, since they cost about as much as any request. */
export const FREE_BYTES = 1024;
/** A time slice shorter than this needs no pause after it. */
const SHORT_MS = 2;
const PAUSE_MS_MAX = 50;
/**
 * Bounds the queue, since each entry holds its request in memory even after the client has
 * disconnected.
 */
const WAITING_MAX = 1_000;
const STRANGERS_MAX = 100;

let last: Promise<unknown> = Promise.resolve();
let waitingCount = 0;
let lastStranger: Promise<unknown> = Promise.resolve();
let strangerCount = 0;

/**
 * Waits for a request's first time slice. Returns undefined if too many requests are waiting.
 * Requests that need no authentication have a separate queue, which admits one at a time, so that
 * they cannot crowd out other requests.
 */
export function joinLine(isStranger: boolean): Promise<unknown> | undefined {
  if (!isStranger) return waitingCount < WAITING_MAX ? takeTurn() : undefined;
  if (strangerCount >= STRANGERS_MAX) return undefined;
  strangerCount++;
  lastStranger = lastStranger.then(takeTurn).then(() => strangerCount--);
  return lastStranger;
}

/**
 * Waits for a time slice in which to process a request body, or a part of it. The requests of all
 * clients get their slices in sequence, and a long slice is followed by a pause of twice its
 * length, up to `PAUSE_MS_MAX`. However many bodies arrive concurrently, calls are thus delayed by
 * only one slice.
 */
export function takeTurn(): Promise<unknown> {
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
