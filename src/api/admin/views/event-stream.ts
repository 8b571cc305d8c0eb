/** Server-sent events, and how many clients may listen. */

import type { ChangeEvents } from "#core/api-types/views";
import { AdminError } from "../admin-error.ts";
import type { RouteReply } from "../route.ts";

const STREAMS_MAX = 64;
/** Browsers come back after that time. */
const RETRY = Buffer.from("retry: 1000\n\n");

/** Keeps a connection from looking dead. */
export const SIGN_OF_LIFE = Buffer.from(":\n\n");

/** One event; `id` is what a client that was cut off sends back. */
export function eventOf<Name extends keyof ChangeEvents>(
  name: Name,
  data: ChangeEvents[Name],
  id: string,
): Uint8Array {
  // JSON has no line breaks.
  return Buffer.from(`id: ${id}\nevent: ${name}\ndata: ${JSON.stringify(data)}\n\n`);
}

/** Counts streams, so that forgotten pages cannot use up the node. */
export class StreamPlaces {
  #taken = 0;

  get taken(): number {
    return this.#taken;
  }

  /**
   * Takes a place until the client leaves.
   *
   * @throws AdminError if there is none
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

export function eventStream(events: AsyncIterable<Uint8Array>): RouteReply {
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
