/** Open pages as the server sees them: what they ask, without browsers that need the machine. */
import { setTimeout as sleep } from "node:timers/promises";
import { LIVE_POLL_PAUSE_MS } from "#console/frame/live-pace";
import type { Asked, View } from "./views.ts";

/** Whether the node is there; a page asks only if it has no other request that often. */
const HEALTH: Asked = { path: "health", every: 5_000 };
const NOT_MODIFIED = 304;

interface Known {
  readonly etag?: string | null;
  readonly signal?: AbortSignal;
}

/** Sends a request as a page does, and reads the answer. */
export async function ask(admin: string, { path, sql, every }: Asked, known: Known = {}) {
  const { etag = null, signal = null } = known;
  const url = new URL(path, admin);
  if (every === "live") url.searchParams.set("wait", etag === null ? "300ms" : "30s");
  const headers = {
    "content-type": "application/json",
    accept: "application/json",
    ...(every === "live" && etag !== null && { "if-none-match": etag }),
  };
  const post = sql !== undefined && { method: "POST", body: JSON.stringify({ query: sql }) };
  const response = await fetch(url, { headers, signal, ...post });
  const text = await response.text();
  if (!response.ok && response.status !== NOT_MODIFIED) throw new Error(`${path}: ${text}`);
  return { etag: response.headers.get("etag"), text };
}

/** Keeps pages open; the function closes them, and returns how many new answers each got. */
export function openConsoles(admin: string, views: readonly View[]): () => readonly number[] {
  const closing = new AbortController();
  const { signal } = closing;
  const keep = async (asked: Asked, onNews: () => void): Promise<void> => {
    const { every } = asked;
    for (let etag: string | null = null; ;) {
      const answer = await ask(admin, asked, { etag, signal });
      if (every === undefined) return;
      if (every === "live" && answer.text !== "") onNews();
      etag = answer.etag;
      await sleep(every === "live" ? LIVE_POLL_PAUSE_MS : every, undefined, { signal });
    }
  };
  const counts = views.map(() => 0);
  let failure: unknown;
  for (const [index, { asks }] of views.entries()) {
    const hearsOften = asks.some(({ every }) => every === HEALTH.every);
    for (const asked of hearsOften ? asks : [HEALTH, ...asks]) {
      const onNews = (): void => {
        if (asked === asks[0]) counts[index] = (counts[index] ?? 0) + 1;
      };
      keep(asked, onNews).catch((error) => {
        if (!signal.aborted) failure = error;
      });
    }
  }
  return () => {
    closing.abort();
    if (failure !== undefined) throw failure;
    return counts;
  };
}
