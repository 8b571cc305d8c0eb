/** Applies a handler's call in the partition of its stream. */
import {
  formatOffset,
  type InvocationId,
  type InvocationResult,
  isJsonStream,
  JSON_STREAM_TYPE,
  type StreamBounds,
  type StreamCall,
  type StreamOutcome,
  type StreamRequest,
} from "#core/model/index";
import type { Turn } from "../turn.ts";
import { appendToStream, closeStream, contentTypeConflict } from "./append.ts";
import { commitDraft, endWriter, openWriter } from "./drafts.ts";
import { findStream, finishStreamEdit, removeStream } from "./lifetime.ts";
import {
  changeStreamHead,
  newStreamHead,
  type StreamEdit,
  streamNotFoundRefusal,
  streamRefusal,
  streamSuccess,
} from "./stream-edit.ts";
import { isSameCaller, type StreamCaller } from "./stream-rows.ts";
import { readForHandler, refusalToFailure, respondToCaller } from "./waiting-reads.ts";

/** The outbox messages to the stream `targetId`. */
export type StreamMessage =
  | {
      readonly kind: "call-stream";
      readonly targetId: InvocationId;
      readonly request: StreamRequest;
      readonly caller: StreamCaller;
      /**
       * Identifies the journal completion that receives the response. Undefined if the handler does
       * not wait for one.
       */
      readonly completionId: number | undefined;
    }
  /**
   * Tells a stream that an invocation has ended. Sent if the invocation had a writer open on the
   * stream, or if the stream closes with the invocation.
   */
  | {
      readonly kind: "leave-stream";
      readonly targetId: InvocationId;
      readonly caller: StreamCaller;
    }
  /**
   * The stream sends this to itself, to continue responding to waiting handlers in the next record.
   */
  | { readonly kind: "wake-stream"; readonly targetId: InvocationId };

type Call = StreamMessage & { readonly kind: "call-stream" };

const encoder = new TextEncoder();
const NO_RESULT = { kind: "success", value: encoder.encode("null") } as const;

export function isStreamMessage({ kind }: { readonly kind: string }): boolean {
  return kind === "call-stream" || kind === "leave-stream" || kind === "wake-stream";
}

export function applyStreamMessage(turn: Turn, message: StreamMessage): void {
  const edit = findStream(turn, message.targetId);
  if (message.kind === "call-stream") {
    conclude(turn, message, applyCall(turn, message, edit));
    return;
  }
  if (edit === undefined) return;
  if (message.kind === "leave-stream") {
    if (isSameCaller(edit.head.writer?.caller, message.caller)) endWriter(edit);
    if (isSameCaller(edit.head.owner, message.caller)) closeStream(edit);
  }
  finishStreamEdit(edit);
}

/**
 * Sends a call's result to the handler. A one-way call gets no response, so its refusal is reported
 * to operators.
 */
function conclude(turn: Turn, call: Call, result: InvocationResult | undefined): void {
  const { caller, completionId } = call;
  if (result === undefined) return;
  if (completionId !== undefined) respondToCaller(turn, { ...caller, completionId }, result);
  else if (result.kind === "failure") {
    const { message } = result.failure;
    turn.effects.push({ kind: "stream-send-refused", senderId: caller.invocationId, message });
  }
}

/** Returns the call's result, or undefined if the handler has to wait for messages. */
function applyCall(
  turn: Turn,
  call: Call,
  found: StreamEdit | undefined,
): InvocationResult | undefined {
  const { targetId: id, request, caller, completionId } = call;
  const { address, action, bounds } = request;
  if (action.kind === "delete" || (action.kind === "abandon" && found === undefined)) {
    if (found !== undefined) removeStream(found);
    return NO_RESULT;
  }
  const continues = action.kind === "commit" || (action.kind === "read" && action.from?.position);
  if (found === undefined && continues) return refusalToFailure(streamNotFoundRefusal(address));
  const settings = { contentType: JSON_STREAM_TYPE, retentionMs: bounds.retentionMs };
  const edit = found ?? { turn, id, head: newStreamHead(turn, address, settings) };
  const needsJson = action.kind === "read" || action.kind === "open";
  if (needsJson && !isJsonStream(edit.head.contentType))
    return refusalToFailure(contentTypeConflict(edit.head));

  let result: InvocationResult | undefined;
  if (action.kind !== "read") result = resultOf(act(edit, { action, caller, bounds }), request);
  else if (completionId !== undefined)
    result = readForHandler(edit, { ...caller, completionId }, action);
  finishStreamEdit(edit);
  return result;
}

interface Act {
  readonly action: StreamCall;
  readonly caller: StreamCaller;
  readonly bounds: StreamBounds;
}

const PLAIN_APPEND = {
  kind: "append",
  contentType: JSON_STREAM_TYPE,
  closes: false,
  order: undefined,
  producer: undefined,
  draft: undefined,
} as const;

function act(edit: StreamEdit, { action, caller, bounds }: Act): StreamOutcome {
  switch (action.kind) {
    case "append":
      return appendToStream(edit, { ...PLAIN_APPEND, messages: action.messages }, bounds);
    case "configure":
      return configure(edit, caller, action);
    case "open":
      return openWriter(edit, caller, action);
    case "commit":
      return commitDraft(edit, caller, action);
    case "abandon":
      if (isSameCaller(edit.head.writer?.caller, caller)) endWriter(edit);
      break;
    case "close":
      closeStream(edit);
      break;
    default:
  }
  return streamSuccess(edit.head, true);
}

function configure(
  edit: StreamEdit,
  caller: StreamCaller,
  { ttlMs, expiresAtMs, keptBytes, closesWithCaller }: StreamCall & { readonly kind: "configure" },
): StreamOutcome {
  const { head } = edit;
  if (closesWithCaller && head.owner !== undefined && !isSameCaller(head.owner, caller)) {
    const rest = `already closes with the invocation ${head.owner.invocationId}`;
    return streamRefusal("STREAM_CONFLICT", head, rest);
  }
  if (closesWithCaller && !head.isClosed) changeStreamHead(edit, { owner: caller });
  if (ttlMs !== undefined || expiresAtMs !== undefined)
    changeStreamHead(edit, { ttlMs, expiresAtMs });
  if (keptBytes !== undefined) changeStreamHead(edit, { keptBytes });
  changeStreamHead(edit, { touchedAtMs: edit.turn.nowMs });
  return streamSuccess(edit.head, true);
}

function resultOf(outcome: StreamOutcome, request: StreamRequest): InvocationResult {
  if (outcome.kind === "refused") return refusalToFailure(outcome);
  const text = `{"offset":"${formatOffset(outcome.end)}","closed":${outcome.isClosed}}`;
  return { kind: "success", value: request.answer ?? encoder.encode(text) };
}
