/** Encodes server-sent events, and limits the number of open event streams. */

import type { LiveUpdateEvents } from "#core/api-types/views";
import { AdminError } from "../admin-error.ts";
import type { RouteReply } from "../route.ts";

const STREAMS_MAX = 64;
/** Tells browsers to reconnect one second after a stream ends. */
const RETRY = Buffer.from("retry: 1000\n\n");

/** An empty comment that keeps an idle connection alive. */
export const SSE_KEEP_ALIVE_COMMENT = Buffer.from(":\n\n");

/** Encodes one event. A client that reconnects sends the last `id` back as `last-event-id`. */
export function encodeServerSentEvent<Name extends keyof LiveUpdateEvents>(
  name: Name,
  data: LiveUpdateEvents[Name],
  id: string,
): Uint8Array {
  // `JSON.stringify` emits no line breaks, so the data fits on one line.
  return Buffer.from(`id: ${id}\nevent: ${name}\ndata: ${JSON.stringify(data)}\n\n`);
}

/**
 * Limits the number of open event streams, so that forgotten browser tabs cannot exhaust the node.
 */
export class EventStreamLimiter {
  #taken = 0;

  get taken(): number {
    return this.#taken;
  }

  /**
   * Takes a slot, which is freed when the client disconnects.
   *
   * @throws AdminError if no slot is free
   */
  take(client: AbortSignal): void {
    if (client.aborted) return;
    if (this.#taken >= STREAMS_MAX) {
      const message = `${STREAMS_MAX} streams of changes are open at this node; close some pages`;
      throw new AdminError("TOO_MANY_REQUESTS", message, { headers: { "retry-after": "10" } });
    }
    this.#taken++;
    client.addEventListener("abort", () => this.#taken--, { once: true });
  }
}

export function eventStreamReply(events: AsyncIterable<Uint8Array>): RouteReply {
  const headers = { "cache-control": "no-store", "x-accel-buffering": "no" };
  return {
    status: 200,
    headers,
    stream: { contentType: "text/event-stream", chunks: withRetry(events) },
  };
}

async function* withRetry(events: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  yield RETRY;
  yield* events;
}
