import { formatOffset, formatStreamAddress, type StreamAddress } from "#core/model/index";
import { stateOfStream, streamExpiresAtMs } from "#core/state-machine/streams/stream-rows";
import type { StreamMessageRow, StreamRow } from "#runtime/partition/index";
import { tryDecodeUtf8 } from "../results/utf8-text.ts";
import { type ColumnShorthand, defineColumns, table } from "../table.ts";

const ADDRESS: readonly ColumnShorthand<StreamAddress>[] = [
  ["text stream", "The stream, as name or @scope/name", formatStreamAddress],
  ["text scope", "Scope of the stream", "scope"],
  ["text name", "Name of the stream, without its scope", "name"],
];
const pushed = { stream: "stream", scope: "scope" };

export const sysStreams = table<StreamRow>({
  name: "sys_streams",
  description: "One row for each stream",
  columns: defineColumns<StreamRow>([
    ...ADDRESS,
    ["text content_type", "Content type of its messages", "contentType"],
    ["text state", "open, writing (a step has an open writer) or closed", stateOfStream],
    [
      "uint64 messages",
      "Stored messages, with discarded ones and resets",
      ({ start, end }) => end.count - start.count,
    ],
    ["uint64 bytes", "Their size, as they are stored", ({ start, end }) => end.bytes - start.bytes],
    ["text first_offset", "Offset before the oldest message", ({ start }) => formatOffset(start)],
    ["text next_offset", "Offset after the newest message", ({ end }) => formatOffset(end)],
    [
      "text writer_id",
      "Invocation that has the open writer; null for tokens with limits",
      (row) => (row.hidesIds ? undefined : row.writer?.caller.invocationId),
    ],
    [
      "text closes_with_id",
      "Invocation whose end closes it; null for tokens with limits",
      (row) => (row.hidesIds ? undefined : row.owner?.invocationId),
    ],
    ["uint32 waiting", "Reads of handlers that wait for a message", (row) => row.waiting.length],
    ["duration ttl", "Time without a read or an append after which it expires", "ttlMs"],
    ["uint64 max_bytes", "Size beyond which the oldest messages are trimmed", "keptBytes"],
    ["timestamp created_at", "When it was created", "createdAtMs"],
    ["timestamp used_at", "Last append or change; with a TTL, also a read", "touchedAtMs"],
    ["timestamp expires_at", "When it expires, unless it is used before", streamExpiresAtMs],
  ]),
  pushed,
  scan: ({ scanner }, filter) => scanner.streams(filter),
});

export const sysStreamMessages = table<StreamMessageRow>({
  name: "sys_stream_messages",
  description: "One row for each message of a stream",
  columns: defineColumns<StreamMessageRow>([
    ...ADDRESS,
    ["uint64 append", "Number of its append, from 0", ({ next }) => next.position - 1],
    ["uint32 part", "Its place in that append, from 0", "part"],
    ["text next_offset", "Offset after that append", ({ next }) => formatOffset(next)],
    ["text state", "committed, pending (until the open draft ends), discarded or reset", "state"],
    [
      "text message_utf8",
      "The message as text, null if it is none",
      ({ message }) => tryDecodeUtf8(message),
    ],
    ["bytes message", "The message", "message"],
    ["uint64 message_length", "Bytes of the message", ({ message }) => message.length],
  ]),
  pushed,
  payloads: ["message_utf8", "message"],
  scan: ({ scanner }, filter) => scanner.streamMessages(filter),
});
