/** Parses the query of a `GET` for a stream. */
import { parseOffset } from "#core/model/index";
import type { StreamReadOptions } from "#runtime/streams/stream-service";
import { findHeader } from "#runtime/submit/header-fields";
import { invalidArgument } from "#runtime/submit/ingress-error";
import { CLOSED_EVENT_ID_SUFFIX } from "./batch.ts";
import type { ParsedStreamRequest } from "./stream-access.ts";
import { findUniqueQueryParameter } from "./stream-target.ts";

export interface StreamReadQuery extends Pick<StreamReadOptions, "address" | "from" | "view"> {
  readonly live: "long-poll" | "sse" | undefined;
  /**
   * True if an `EventSource` is reconnecting after it received the event that the stream is closed.
   */
  readonly knowsClose: boolean;
  /**
   * The cache-busting number from the client's previous response (see `nextCacheBustingCursor`), or
   * 0 if it sent none.
   */
  readonly cursor: number;
}

const CURSOR_MS = 20_000;

/**
 * Parses the offset, live mode, view and cursor of a request that reads a stream.
 *
 * @throws IngressError if a parameter is invalid
 */
export function parseStreamReadQuery({
  exchange,
  target: { address, query },
}: ParsedStreamRequest): StreamReadQuery {
  const live = findUniqueQueryParameter(query, "live");
  if (live !== undefined && live !== "long-poll" && live !== "sse") {
    throw invalidArgument('"live" must be long-poll or sse');
  }
  const view = findUniqueQueryParameter(query, "view") ?? "all";
  if (view !== "all" && view !== "committed") {
    throw invalidArgument('"view" must be all or committed');
  }
  const lastId = (live === "sse" && findHeader(exchange.headers, "last-event-id")) || undefined;
  const offset = lastId ?? findUniqueQueryParameter(query, "offset") ?? (live ? undefined : "-1");
  if (offset === undefined) throw invalidArgument('a live read needs an "offset"; the start is -1');
  // Strip the suffix that marks the id of the "stream closed" event. It may be in `offset` as well
  // as in Last-Event-ID, since web pages pass their last event id there too.
  const isMarked = offset.endsWith(CLOSED_EVENT_ID_SUFFIX);
  const bare = isMarked ? offset.slice(0, -CLOSED_EVENT_ID_SUFFIX.length) : offset;
  const from = offset === "-1" ? "start" : offset === "now" ? offset : parseOffset(bare);
  if (from === undefined) {
    const name = lastId === undefined ? '"offset"' : "Last-Event-ID";
    throw invalidArgument(`${name} must be -1, now, or an offset that this stream has returned`);
  }
  const cursor = findUniqueQueryParameter(query, "cursor") ?? "";
  const knowsClose = isMarked && lastId !== undefined;
  return { address, from, view, live, knowsClose, cursor: /^\d{1,15}$/.test(cursor) ? +cursor : 0 };
}

/**
 * Returns the cache-busting number that a client puts into its next URL as `cursor`. It is higher
 * than `last`, so a cache never serves that client the same response twice.
 */
export function nextCacheBustingCursor(nowMs: number, last = 0): number {
  return Math.max(Math.floor(nowMs / CURSOR_MS), last + 1);
}
