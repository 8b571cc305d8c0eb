/**
 * Counts the other visible tabs of the console in this browser. A browser allows six connections to
 * a host, so long polls must be short when many tabs are open.
 */
import { LIVE_POLL_PAUSE_MS } from "./live-pace.ts";

const EVERY_MS = 5_000;
const FORGOTTEN_MS = 12_000;
/**
 * The number of other visible tabs from which long polls are shortened. With that many, they would
 * use up the browser's connections to the host.
 */
const OTHER_TABS_MAX = 3;
/**
 * The pause between polls while many tabs are open. It is longer than usual, because each tab then
 * uses short polls, which make the server recompute its counts more often.
 */
const CROWDED_PAUSE_MS = 3_000;

interface Greeting {
  readonly from: number;
  readonly isNew: boolean;
}

const channel = new BroadcastChannel("console");
/**
 * Identifies this tab by its start time. If two tabs ever started at the same instant, they would
 * just count as one.
 */
const self = performance.timeOrigin;
const lastSeenAtMs = new Map<number, number>();

/** Whether so many tabs are open that they have to share connections. */
export function hasManyTabs(): boolean {
  const sinceMs = Date.now() - FORGOTTEN_MS;
  return [...lastSeenAtMs.values()].filter((atMs) => atMs > sinceMs).length >= OTHER_TABS_MAX;
}

/** Returns the pause in milliseconds between a response with live data and the next long poll. */
export function livePollPauseMs(): number {
  return hasManyTabs() ? CROWDED_PAUSE_MS : LIVE_POLL_PAUSE_MS;
}

/** Starts announcing this tab to the other tabs, and listening for their announcements. */
export function watchOtherTabs(): void {
  const greet = (isNew: boolean): void => {
    if (!document.hidden) channel.postMessage({ from: self, isNew } satisfies Greeting);
  };
  channel.addEventListener("message", ({ data }: MessageEvent<Greeting>) => {
    lastSeenAtMs.set(data.from, Date.now());
    if (data.isNew) greet(false);
  });
  setInterval(() => greet(false), EVERY_MS);
  greet(true);
}
