/** Open pages as the server sees them: what they ask, without browsers that need the machine. */
import { setTimeout as sleep } from "node:timers/promises";
import { LIVE_MS } from "../../../src/ui/frame/live-pace.ts";

interface Asked {
  readonly path: string;
  /** Milliseconds between questions; without, the next answer is waited for. */
  readonly everyMs?: number;
}

const SUMMARY: Asked = { path: "stet/summary" };
const SERVICES: Asked = { path: "services", everyMs: 15_000 };
/** Whether the node is there. */
const HEALTH: Asked = { path: "health", everyMs: 5_000 };

/** Of each kind of page, what it goes on asking. */
const PAGES: readonly (readonly Asked[])[] = [
  [SUMMARY, { path: "stet/cluster", everyMs: 5_000 }, { path: "stet/outlook", everyMs: 5_000 }],
  [{ path: "stet/invocations?limit=200" }],
  [{ path: "stet/invocations?limit=200&show=failed+service:Shop7+error:declined" }],
  [{ path: "stet/invocations?limit=200&sort=longest" }],
  [SUMMARY, SERVICES],
  [SUMMARY, SERVICES, { path: "deployments", everyMs: 15_000 }],
  [{ path: "stet/traffic" }, { path: "stet/invocations?limit=40" }],
];

/** Keeps pages of all kinds open; the function closes them, and returns how often they heard. */
export function openConsoles(admin: string, count: number): () => number {
  const closing = new AbortController();
  let answerCount = 0;
  const keep = async ({ path, everyMs }: Asked): Promise<void> => {
    const { signal } = closing;
    let etag: string | null = null;
    while (!signal.aborted) {
      const url = new URL(path, admin);
      if (everyMs === undefined) url.searchParams.set("wait", etag === null ? "300ms" : "30s");
      const headers: Record<string, string> = etag === null ? {} : { "if-none-match": etag };
      const response = await fetch(url, { headers, signal });
      await response.arrayBuffer();
      if (response.ok) answerCount += 1;
      etag = response.headers.get("etag");
      await sleep(everyMs ?? LIVE_MS, undefined, { signal });
    }
  };
  for (let page = 0; page < count; page++) {
    const asked = [HEALTH, ...(PAGES[page % PAGES.length] ?? [])];
    for (const each of asked) keep(each).catch(() => undefined);
  }
  return () => {
    closing.abort();
    return answerCount;
  };
}
