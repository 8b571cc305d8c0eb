/**
 * Other pages of the console that can be seen in this browser. It allows six connections to a host:
 * where many pages wait for changes, none may wait for long.
 */
import { LIVE_MS } from "./live-pace.ts";

const EVERY_MS = 5_000;
const FORGOTTEN_MS = 12_000;
/** With this page, and what it asks besides. */
const NEIGHBOURS_MAX = 3;
/** Pages that cannot wait for long make the server count more often. */
const CROWDED_PAUSE_MS = 3_000;

interface Greeting {
  readonly from: number;
  readonly isNew: boolean;
}

const channel = new BroadcastChannel("console");
/** No two begin at the same time, and if they did, one would count for both. */
const self = performance.timeOrigin;
const heardAtMs = new Map<number, number>();

/** Whether so many pages are open that they have to share connections. */
export function isCrowded(): boolean {
  const sinceMs = Date.now() - FORGOTTEN_MS;
  return [...heardAtMs.values()].filter((atMs) => atMs > sinceMs).length >= NEIGHBOURS_MAX;
}

/** Between an answer that changes and the question for the next. */
export function livePause(): number {
  return isCrowded() ? CROWDED_PAUSE_MS : LIVE_MS;
}

/** Begins to tell the others of this page. */
export function meetNeighbours(): void {
  const greet = (isNew: boolean): void => {
    if (!document.hidden) channel.postMessage({ from: self, isNew } satisfies Greeting);
  };
  channel.addEventListener("message", ({ data }: MessageEvent<Greeting>) => {
    heardAtMs.set(data.from, Date.now());
    if (data.isNew) greet(false);
  });
  setInterval(() => greet(false), EVERY_MS);
  greet(true);
}
