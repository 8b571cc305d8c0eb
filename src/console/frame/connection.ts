/** Detects whether the node that serves the console is reachable. */
import { signal } from "@preact/signals";
import { hasManyTabs } from "./other-tabs.ts";
import { ADMIN_API_BASE_URL } from "./router.ts";

/** The time at which the node stopped responding, or undefined while it responds. */
export const unreachableSince = signal<number | undefined>(undefined);

/** Interval of health checks. Long polls alone would take long to notice that the node is down. */
const CHECK_MS = 5_000;
const RETRY_MS = 1_000;
/** The timeout is long so that a busy node does not count as down. */
const TIMEOUT_MS = 8_000;
let isChecking = false;
let answeredAtMs = Number.NEGATIVE_INFINITY;

/** Records that the node responded to a request, which makes the next health check unnecessary. */
export function markNodeResponded(): void {
  answeredAtMs = performance.now();
}

/** Polls the health endpoint until the node responds. Call this when a request got no response. */
export function checkConnection(): void {
  if (isChecking) return;
  isChecking = true;
  void pollHealth();
}

async function pollHealth(): Promise<void> {
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    await fetch(new URL("health", ADMIN_API_BASE_URL), { cache: "no-store", signal });
    isChecking = false;
    unreachableSince.value = undefined;
  } catch (error) {
    // With many tabs open, a timeout does not mean that the node is down: the request may have been
    // queued in the browser.
    const isOver = (error as Error).name === "TimeoutError" && hasManyTabs();
    if (!isOver) unreachableSince.value ??= Date.now();
    setTimeout(pollHealth, RETRY_MS);
  }
}

/** Starts periodic health checks, which run only while the tab is visible. */
export function watchConnection(): void {
  addEventListener("offline", checkConnection);
  setInterval(() => {
    if (!document.hidden && performance.now() - answeredAtMs > CHECK_MS) checkConnection();
  }, CHECK_MS);
}
