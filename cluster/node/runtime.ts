import { randomFillSync, randomInt } from "node:crypto";

import type { Clock } from "#base/clock";
import type { Random } from "#base/random";

export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  idleMs: () => performance.nodeTiming.idleTime,
};

/**
 * Random bytes are fetched in blocks of this size, since the overhead of a call exceeds the cost of
 * a few bytes.
 */
const RANDOM_POOL_BYTES = 8 * 1024;
const randomPool = new Uint8Array(RANDOM_POOL_BYTES);
let randomTaken = RANDOM_POOL_BYTES;

/** Takes random bytes from the pool. No bytes are ever returned twice. */
function takeRandomBytes(count: number): Uint8Array {
  if (count > RANDOM_POOL_BYTES / 8) return randomFillSync(new Uint8Array(count));
  if (randomTaken + count > RANDOM_POOL_BYTES) {
    randomFillSync(randomPool);
    randomTaken = 0;
  }
  randomTaken += count;
  return randomPool.slice(randomTaken - count, randomTaken);
}

export const systemRandom: Random = {
  nextBelow: (bound: number) => randomInt(bound),
  nextBytes: takeRandomBytes,
};

/** Runs a function in the next turn of the event loop, after pending I/O has been handled. */
export function deferToNextLoopTurn(run: () => void): void {
  setImmediate(run);
}
