/** A stream as operators see it in lists and tables. */
import type { ListedStream } from "#core/api-types/streams";
import { formatStreamAddress, formatTime } from "#core/model/index";
import { expiryOf, type StreamHead } from "./stream-rows.ts";

export function stateOfStream({ isClosed, writer }: StreamHead): ListedStream["state"] {
  if (isClosed) return "closed";
  return writer === undefined ? "open" : "writing";
}

export function listedStream(head: StreamHead): ListedStream {
  const { scope = null, name, start, end } = head;
  return {
    stream: formatStreamAddress(head),
    scope,
    name,
    content_type: head.contentType,
    state: stateOfStream(head),
    messages: end.count - start.count,
    bytes: end.bytes - start.bytes,
    waiting: head.waiting.length,
    created_at: formatTime(head.createdAtMs),
    used_at: formatTime(head.touchedAtMs),
    expires_at: formatTime(expiryOf(head)),
  };
}
