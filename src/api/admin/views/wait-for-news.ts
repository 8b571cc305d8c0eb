import { setTimeout as sleep } from "node:timers/promises";

/** Least time between two events of a stream: faster than people can read. */
const PACE_MS = 250;

/** Waits, so that a stream has at most four events a second; less if the client leaves. */
export async function keepPace(client: AbortSignal): Promise<void> {
  await sleep(PACE_MS, undefined, { signal: client }).catch(() => undefined);
}

/** Waits for something, at most for a time; undefined if it has not come by then. */
export async function waitForNews<T>(
  news: Promise<T>,
  timeMs: number,
  client: AbortSignal,
): Promise<{ readonly value: T } | undefined> {
  const isOver = new AbortController();
  const signal = AbortSignal.any([client, isOver.signal]);
  try {
    return await Promise.race([
      news.then((value) => ({ value })),
      sleep(timeMs, undefined, { signal }).catch(() => undefined),
    ]);
  } finally {
    isOver.abort();
  }
}
