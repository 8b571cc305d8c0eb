/** Applies the writes that clients have sent over HTTP. */
import {
  type AddressedStreamWrite,
  JSON_STREAM_TYPE,
  mediaTypeOf,
  type StreamBounds,
  type StreamOutcome,
  type StreamWrite,
} from "#core/model/index";
import type { CommandOf } from "../command.ts";
import { reply } from "../messages.ts";
import type { Turn } from "../turn.ts";
import { appendToStream, closeStream, contentTypeConflict } from "./append.ts";
import { beginDraft } from "./drafts.ts";
import { findStream, finishStreamEdit, removeStream } from "./lifetime.ts";
import {
  appendChunk,
  changeStreamHead,
  findExceededBound,
  newStreamHead,
  type StreamEdit,
  streamNotFoundRefusal,
  streamRefusal,
  streamSuccess,
} from "./stream-edit.ts";
import type { StreamHead } from "./stream-rows.ts";

type Create = StreamWrite & { readonly kind: "create" };

/**
 * The time for which a node's last batch of writes is kept to detect retries. It is many times
 * longer than a node retries a batch.
 */
const SENDER_KEPT_MS = 10 * 60_000;

/** Applies a batch of writes exactly once, however often its node sends it. */
export function applyWriteStreams(turn: Turn, command: CommandOf<"write-streams">): void {
  const { sender, number, bounds, writes, requestId } = command;
  const { streams } = turn.state;
  const last = streams.senders().get(sender);
  if (last !== undefined && number <= last.number) {
    // The sending node has retried the batch. If it is the node's latest batch, repeat the
    // outcomes. An older batch was abandoned by the node, and needs none.
    const outcomes = number === last.number ? last.outcomes : [];
    reply(turn, requestId, { kind: "streams-written", outcomes });
    return;
  }
  streams.expect(writes.map(({ id }) => id));
  const outcomes = writes.map((each) => applyWrite(turn, each, bounds));
  if (last === undefined) {
    for (const [name, { timeMs }] of [...streams.senders()]) {
      if (timeMs + SENDER_KEPT_MS < turn.nowMs) streams.putSender(name, undefined);
    }
  }
  streams.putSender(sender, { number, timeMs: turn.nowMs, outcomes });
  reply(turn, requestId, { kind: "streams-written", outcomes });
}

function applyWrite(
  turn: Turn,
  addressed: AddressedStreamWrite,
  bounds: StreamBounds,
): StreamOutcome {
  const { id, address, write } = addressed;
  if (write.kind === "refuse") return { ...write, kind: "refused" };
  const edit = findStream(turn, id);
  if (edit === undefined) {
    const creates = write.kind === "create" || write.kind === "ensure";
    return creates ? create(turn, { id, address, write }, bounds) : streamNotFoundRefusal(address);
  }
  const before = edit.head;
  if (write.kind === "delete") removeStream(edit);
  const outcome = applyToStream(edit, write, bounds);
  if (edit.head !== before) finishStreamEdit(edit);
  return outcome;
}

function applyToStream(edit: StreamEdit, write: StreamWrite, bounds: StreamBounds): StreamOutcome {
  switch (write.kind) {
    case "append":
      return appendToStream(edit, write, bounds);
    case "begin":
      return beginDraft(edit, write);
    case "create":
      return compareSettings(edit.head, write);
    case "touch":
      changeStreamHead(edit, { touchedAtMs: edit.turn.nowMs });
      return streamSuccess(edit.head, false);
    default:
      return streamSuccess(edit.head, false);
  }
}

function create(turn: Turn, { id, address, write }: AddressedStreamWrite, bounds: StreamBounds) {
  const settings = write.kind === "create" ? write : undefined;
  const contentType = settings?.contentType ?? JSON_STREAM_TYPE;
  const head = newStreamHead(turn, address, { contentType, retentionMs: bounds.retentionMs });
  const edit: StreamEdit = { turn, id, head };
  if (settings !== undefined) {
    const { messages, ttlMs, expiresAtMs, closes } = settings;
    const problem = messages && findExceededBound(head, messages, bounds);
    if (problem !== undefined) return problem;
    changeStreamHead(edit, { ttlMs, expiresAtMs });
    if (messages !== undefined) appendChunk(edit, messages);
    if (closes) closeStream(edit);
  }
  finishStreamEdit(edit);
  return streamSuccess(edit.head, true);
}

function compareSettings(head: StreamHead, write: Create): StreamOutcome {
  if (mediaTypeOf(write.contentType) !== mediaTypeOf(head.contentType))
    return contentTypeConflict(head);
  if (write.ttlMs !== head.ttlMs || write.expiresAtMs !== head.expiresAtMs) {
    return streamRefusal("STREAM_CONFLICT", head, "exists with another expiry");
  }
  if (write.closes === head.isClosed) return streamSuccess(head, false);
  return streamRefusal(
    "STREAM_CONFLICT",
    head,
    `exists, and is ${head.isClosed ? "closed" : "open"}`,
  );
}
