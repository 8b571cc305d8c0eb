import { setImmediate as nextRound, setTimeout as sleep } from "node:timers/promises";

/** Less work than this needs no turn: it costs about as much as any request. */
export const FREE_BYTES = 1024;
/** A turn that is shorter needs no pause behind it. */
const SHORT_MS = 2;
const PAUSE_MS_MAX = 50;

let last: Promise<unknown> = Promise.resolve();

/**
 * Waits for a turn to work on a body, or on a piece of one. The requests of all clients get their
 * turns one after the other, and each turn is followed by a pause of twice its length. So however
 * many bodies come at once, calls wait for one turn only.
 */
export function takeTurn(): Promise<unknown> {
  const turn = last;
  last = turn.then(async () => {
    const startMs = performance.now();
    await nextRound();
    const tookMs = performance.now() - startMs;
    if (tookMs > SHORT_MS) await sleep(Math.min(2 * tookMs, PAUSE_MS_MAX));
  });
  return turn;
}
