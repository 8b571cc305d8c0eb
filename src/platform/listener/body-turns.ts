import { setImmediate as nextRound, setTimeout as sleep } from "node:timers/promises";

/** Less work than this needs no turn: it costs about as much as any request. */
export const FREE_BYTES = 1024;
/** A turn that is shorter needs no pause behind it. */
const SHORT_MS = 2;
const PAUSE_MS_MAX = 50;
/** Each holds its request in memory, also when its client has left. */
const WAITING_MAX = 1_000;
const STRANGERS_MAX = 100;

let last: Promise<unknown> = Promise.resolve();
let waitingCount = 0;
let lastStranger: Promise<unknown> = Promise.resolve();
let strangerCount = 0;

/**
 * Waits for the first turn of a request; undefined if too many wait. Those that need no proof have
 * a line of their own, which sends on one at a time, so they cannot crowd out the others.
 */
export function joinLine(isStranger: boolean): Promise<unknown> | undefined {
  if (!isStranger) return waitingCount < WAITING_MAX ? takeTurn() : undefined;
  if (strangerCount >= STRANGERS_MAX) return undefined;
  strangerCount++;
  lastStranger = lastStranger.then(takeTurn).then(() => strangerCount--);
  return lastStranger;
}

/**
 * Waits for a turn to work on a body, or on a piece of one. The requests of all clients get their
 * turns one after the other, and each turn is followed by a pause of twice its length. So however
 * many bodies come at once, calls wait for one turn only.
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
