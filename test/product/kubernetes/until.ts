import { setTimeout as sleep } from "node:timers/promises";

/** This limit only ends hangs. */
export const WAIT_MS = 360_000;
const PAUSE_MS = 1_000;

/** Repeats a check while it throws or returns `false`, and resolves with its result. */
export async function until<T>(
  what: string,
  check: () => T | false | Promise<T | false>,
): Promise<T> {
  const endMs = performance.now() + WAIT_MS;
  for (;;) {
    let cause = "";
    try {
      const result = await check();
      if (result !== false) return result;
    } catch (error) {
      cause = `: ${(error as Error).message}`;
    }
    if (performance.now() > endMs) throw new Error(`Gave up waiting until ${what}${cause}`);
    await sleep(PAUSE_MS);
  }
}

export function secondsSince(startMs: number): string {
  return `${((performance.now() - startMs) / 1_000).toFixed(0)} s`;
}
