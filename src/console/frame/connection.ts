/** Whether the node that serves the page answers. */
import { signal } from "@preact/signals";
import { isCrowded } from "./neighbours.ts";
import { API } from "./place.ts";

/** When it was found not to answer; undefined while it does. */
export const silentSince = signal<number | undefined>(undefined);

/** Questions that wait for a change would not notice for long that the node is gone. */
const CHECK_MS = 5_000;
const RETRY_MS = 1_000;
/** A node that has much to do is not gone. */
const TIMEOUT_MS = 8_000;
let isAsking = false;
let answeredAtMs = Number.NEGATIVE_INFINITY;

/** To be called when the node has answered a request: that spares the next check. */
export function noteAnswer(): void {
  answeredAtMs = performance.now();
}

/** To be called when a request was not answered: asks until the node is there again. */
export function doubtConnection(): void {
  if (isAsking) return;
  isAsking = true;
  void ask();
}

async function ask(): Promise<void> {
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    await fetch(new URL("health", API), { cache: "no-store", signal });
    isAsking = false;
    silentSince.value = undefined;
  } catch (error) {
    // Among many pages the question may have waited in the browser.
    const isOver = (error as Error).name === "TimeoutError" && isCrowded();
    if (!isOver) silentSince.value ??= Date.now();
    setTimeout(ask, RETRY_MS);
  }
}

/** Begins to look now and then, while the page is visible. */
export function watchConnection(): void {
  addEventListener("offline", doubtConnection);
  setInterval(() => {
    if (!document.hidden && performance.now() - answeredAtMs > CHECK_MS) doubtConnection();
  }, CHECK_MS);
}
