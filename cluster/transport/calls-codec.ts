/**
 * Encodes and decodes calls between nodes: `CallBatch` and `CallError` of proto/node.proto.
 *
 * Services are identified by name, so that nodes of different versions need not agree on numbers.
 * JSON is used only for the details of errors.
 */
import { ByteReader, WireFormatError } from "#base/byte-reader";
import type { ByteWriter } from "#base/byte-writer";
import { CLUSTER_ERROR_CODES, ClusterError, type ClusterErrorCode } from "#base/cluster-error";
import { bytes, decode, encode, field, message, optional, string, uint } from "#base/wire-codec";
import { fieldParts, messageParts, type Parts } from "./message-parts.ts";
import { RemoteCallError } from "./node-calls.ts";

/** Receives the parts of a call batch, in order. Payloads are views into the batch. */
export interface CallBatchVisitor {
  request(id: number, service: string, payload: Uint8Array): void;
  reply(id: number, payload: Uint8Array): void;
  failure(id: number, error: Error): void;
  abandoned(id: number): void;
}

interface WireError {
  readonly code: string;
  readonly message: string;
  readonly details: string;
}

const wireError = message<WireError>({
  code: field(1, string),
  message: field(2, string),
  details: field(3, string),
});

const REQUEST_TAG = 1 * 8 + 2;
const REPLY_TAG = 2 * 8 + 2;
const ABANDONED_TAG = 3 * 8;
const EMPTY = new Uint8Array(0);
const MESSAGE_CHARACTERS_MAX = 4096;
const CLUSTER_CODES: ReadonlySet<string> = new Set(CLUSTER_ERROR_CODES);

export interface CallRequest {
  readonly id: number;
  readonly service: string;
  readonly payload: Uint8Array;
}

const callRequest = message<CallRequest>({
  id: field(1, uint, 0),
  service: field(2, string, ""),
  payload: field(3, bytes, EMPTY),
});

/** The response to a call, with either a payload or an error. */
interface CallReply {
  readonly id: number;
  readonly payload: Uint8Array | undefined;
  readonly error: WireError | undefined;
}

const callReply = message<CallReply>({
  id: field(1, uint, 0),
  payload: optional(2, bytes),
  error: optional(3, wireError),
});

/** Appends a request to a batch. */
export function writeCallRequest(writer: ByteWriter, request: CallRequest): void {
  writer.writeVarint(REQUEST_TAG);
  callRequest.write(writer, request);
}

/** Appends a reply to a batch. */
export function writeCallReply(writer: ByteWriter, id: number, payload: Uint8Array): void {
  writer.writeVarint(REPLY_TAG);
  callReply.write(writer, { id, payload, error: undefined });
}

/** Encodes a request without copying its payload, which overrides the empty one before it. */
export function callRequestParts({ id, service, payload }: CallRequest): Parts {
  const write = (writer: ByteWriter) => callRequest.write(writer, { id, service, payload: EMPTY });
  return messageParts(REQUEST_TAG, write, fieldParts(3 * 8 + 2, [payload]));
}

/** Encodes a reply without copying its payload. */
export function callReplyParts(id: number, payload: Uint8Array): Parts {
  const rest = { id, payload: undefined, error: undefined };
  const write = (writer: ByteWriter) => callReply.write(writer, rest);
  return messageParts(REPLY_TAG, write, fieldParts(2 * 8 + 2, [payload]));
}

/** Appends the error of a call to a batch. */
export function writeCallFailure(writer: ByteWriter, id: number, error: unknown): void {
  writer.writeVarint(REPLY_TAG);
  callReply.write(writer, { id, payload: undefined, error: toWireError(error) });
}

/** Appends a notice to a batch that the caller no longer waits for the response to a request. */
export function writeCallAbandoned(writer: ByteWriter, id: number): void {
  writer.writeVarint(ABANDONED_TAG);
  writer.writeVarint(id);
}

/**
 * Decodes a batch and passes its parts to the visitor in order. Throws `WireFormatError` if it is
 * malformed.
 */
export function readCallBatch(
  batch: Uint8Array,
  visitor: CallBatchVisitor,
  partsMax = Number.POSITIVE_INFINITY,
): void {
  const reader = new ByteReader(batch);
  for (let count = 1; reader.hasMore; count++) {
    if (count > partsMax) throw new WireFormatError(`A batch has more than ${partsMax} calls`);
    const tag = reader.readVarint();
    if (tag === REQUEST_TAG) {
      const { id, service, payload } = callRequest.read(reader);
      visitor.request(id, service, payload);
    } else if (tag === REPLY_TAG) {
      const { id, payload = EMPTY, error } = callReply.read(reader);
      if (error === undefined) visitor.reply(id, payload);
      else visitor.failure(id, fromWireError(error));
    } else if (tag === ABANDONED_TAG) visitor.abandoned(reader.readVarint());
    else reader.skip(tag);
  }
}

/** Encodes a standalone error, such as the reason for refusing a connection or a snapshot. */
export function encodeError(error: unknown): Uint8Array {
  return encode(wireError, toWireError(error));
}

/** Decodes an error that `encodeError` wrote. */
export function decodeError(source: Uint8Array): Error {
  return fromWireError(decode(wireError, source));
}

function toWireError(error: unknown): WireError {
  const fields = (error ?? {}) as { code?: unknown; message?: unknown; details?: unknown };
  const text = typeof fields.message === "string" ? fields.message : String(error);
  return {
    code: typeof fields.code === "string" ? fields.code : "INTERNAL",
    message: text.slice(0, MESSAGE_CHARACTERS_MAX),
    details: typeof fields.details === "object" ? stringify(fields.details) : "",
  };
}

function fromWireError({ code, message: text, details }: WireError): Error {
  const parsedDetails = parseDetails(details);
  return CLUSTER_CODES.has(code)
    ? new ClusterError(code as ClusterErrorCode, text, { details: parsedDetails })
    : new RemoteCallError(code, text, parsedDetails);
}

function parseDetails(details: string): Readonly<Record<string, unknown>> {
  if (details === "") return {};
  try {
    return JSON.parse(details) as Readonly<Record<string, unknown>>;
  } catch {
    return { unreadableDetails: details };
  }
}

/**
 * Serializes an error's details, which may hold any value. Bigints become strings. Returns an empty
 * string if serialization fails, as for a cycle.
 */
function stringify(details: unknown): string {
  try {
    return JSON.stringify(details, (_key, value) =>
      typeof value === "bigint" ? value.toString() : value,
    );
  } catch {
    return "";
  }
}
