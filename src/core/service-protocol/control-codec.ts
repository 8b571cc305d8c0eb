/** Wire form of control messages, hand-written. */
import { ByteReader, decodeUtf8, WireFormatError } from "#base/byte-reader";
import { ByteWriter, varintSize } from "#base/byte-writer";
import {
  clampFailureCode,
  type Future,
  type InvocationResult,
  readFailure,
} from "#core/model/index";
import { CONTROL_TYPES } from "./control-type.ts";
import { FRAME_HEADER_BYTES, writeFrameHeader } from "./frame-codec.ts";
import {
  emptyFuture,
  FUTURE_TOO_DEEP,
  isEmptyFuture,
  readFuture,
  readFutureLeaf,
} from "./future-codec.ts";
import { LIST_ITEMS_MAX } from "./list-items-max.ts";

/** The reaction that an SDK requests after an error. */
export type ErrorBehavior = "retry" | "pause" | "fail";

export interface ErrorMessage {
  readonly code: number;
  readonly message: string;
  readonly stacktrace: string | undefined;
  readonly relatedCommandIndex: number | undefined;
  readonly relatedCommandName: string | undefined;
  readonly relatedCommandType: number | undefined;
  /**
   * The delay before the next retry that the SDK requests. If undefined, the retry policy decides.
   */
  readonly nextRetryDelayMs: number | undefined;
  readonly behavior: ErrorBehavior;
}

export interface RunCompletionProposal {
  readonly completionId: number;
  readonly result: InvocationResult;
}

/** The future that a Suspension message awaits, or the reason why it has no usable one. */
export type DecodedSuspension =
  | { readonly kind: "future"; readonly future: Future }
  | { readonly kind: "empty"; readonly reason: string }
  | { readonly kind: "too-deep" };

/** Decodes an ErrorMessage. Throws `WireFormatError`. */
export function decodeErrorMessage(body: Uint8Array): ErrorMessage {
  const reader = new ByteReader(body, LIST_ITEMS_MAX);
  const error = {
    code: 0,
    message: "",
    stacktrace: undefined as string | undefined,
    relatedCommandIndex: undefined as number | undefined,
    relatedCommandName: undefined as string | undefined,
    relatedCommandType: undefined as number | undefined,
    nextRetryDelayMs: undefined as number | undefined,
    behavior: "retry" as ErrorBehavior,
  };
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x08) error.code = clampFailureCode(reader.readUint32());
    else if (tag === 0x12) error.message = readLossyString(reader);
    else if (tag === 0x1a) error.stacktrace = readLossyString(reader) || undefined;
    else if (tag === 0x20) error.relatedCommandIndex = reader.readUint32();
    else if (tag === 0x2a) error.relatedCommandName = reader.readString();
    else if (tag === 0x30) error.relatedCommandType = reader.readUint32();
    else if (tag === 0x40) error.nextRetryDelayMs = reader.readUint64();
    else if (tag === 0x48) error.behavior = behaviorOf(reader.readUint32());
    else reader.skip(tag);
  }
  return error;
}

/**
 * Reads a text for people, tolerating invalid UTF-8, so that a decoding error does not hide the
 * handler's failure.
 */
function readLossyString(reader: ByteReader): string {
  const bytes = reader.readBytes();
  try {
    return decodeUtf8(bytes);
  } catch {
    return String.fromCharCode(...bytes.subarray(0, 1024));
  }
}

function behaviorOf(value: number): ErrorBehavior {
  if (value === 1) return "pause";
  return value === 2 ? "fail" : "retry";
}

/** Decodes a ProposeRunCompletion; the value is a view. Throws `WireFormatError`. */
export function decodeRunProposal(body: Uint8Array): RunCompletionProposal {
  const reader = new ByteReader(body, LIST_ITEMS_MAX);
  let completionId = 0;
  let result: InvocationResult | undefined;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x08) completionId = reader.readUint32();
    else if (tag === 0x72) result = { kind: "success", value: reader.readBytes() };
    else if (tag === 0x7a) result = { kind: "failure", failure: readFailure(reader) };
    else reader.skip(tag);
  }
  if (result === undefined) {
    throw new WireFormatError("malformed ProposeRunCompletionMessage, missing result field");
  }
  return { completionId, result };
}

/**
 * Decodes an AwaitingOn message (v7). Returns undefined if it has no future, or if the future's
 * tree is too deep.
 */
export function decodeAwaitingOn(body: Uint8Array, depthMax: number): Future | undefined {
  const reader = new ByteReader(body, LIST_ITEMS_MAX);
  let future: Future | typeof FUTURE_TOO_DEEP | undefined;
  while (reader.hasMore && future !== FUTURE_TOO_DEEP) {
    const tag = reader.readTag();
    if (tag === 0x0a) future = readFuture(reader, depthMax);
    else reader.skip(tag);
  }
  return future === FUTURE_TOO_DEEP ? undefined : future;
}

/**
 * Decodes a Suspension message, whose layout depends on the version.
 *
 * @param depthMax levels that a future tree may have
 */
export function decodeSuspension(
  version: number,
  body: Uint8Array,
  depthMax: number,
): DecodedSuspension {
  return version >= 7 ? decodeTreeSuspension(body, depthMax) : decodeListSuspension(body);
}

function decodeListSuspension(body: Uint8Array): DecodedSuspension {
  const reader = new ByteReader(body, LIST_ITEMS_MAX);
  const future = emptyFuture();
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (!readFutureLeaf(reader, tag, future)) reader.skip(tag);
  }
  return nonEmpty(future);
}

function decodeTreeSuspension(body: Uint8Array, depthMax: number): DecodedSuspension {
  const reader = new ByteReader(body, LIST_ITEMS_MAX);
  let future: Future | undefined;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x22) {
      const read = readFuture(reader, depthMax);
      if (read === FUTURE_TOO_DEEP) return { kind: "too-deep" };
      future = read;
    } else reader.skip(tag);
  }
  if (future === undefined) return { kind: "empty", reason: "got empty SuspensionMessage" };
  return nonEmpty(future);
}

function nonEmpty(future: Future): DecodedSuspension {
  return isEmptyFuture(future)
    ? { kind: "empty", reason: "UnresolvedFuture cannot be empty" }
    : { kind: "future", future };
}

/** Encodes a CommandAck as a complete frame. */
export function encodeCommandAck(commandIndex: number): Uint8Array {
  return encodeNumberFrame(CONTROL_TYPES.commandAck, commandIndex);
}

/** Encodes a ProposeRunCompletionAck (v7) as a complete frame. */
export function encodeRunAck(completionId: number): Uint8Array {
  return encodeNumberFrame(CONTROL_TYPES.proposeRunCompletionAck, completionId);
}

function encodeNumberFrame(type: number, value: number): Uint8Array {
  const bodyBytes = value === 0 ? 0 : 1 + varintSize(value);
  const writer = new ByteWriter(FRAME_HEADER_BYTES + bodyBytes);
  writeFrameHeader(writer.reserveView(FRAME_HEADER_BYTES), 0, { type, bodyBytes });
  if (value !== 0) writer.varintField(0x08, value);
  return writer.finishFull();
}
