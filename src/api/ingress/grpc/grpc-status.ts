/** Builds the trailers that end a gRPC call: status, message and machine-readable details. */

import { encodeUnprefixed } from "#base/unprefixed-codec";
import { bytes, field, message, pair, repeated, string, uint } from "#base/wire-codec";
import { ERRORS, type ErrorCode, grpcStatusOf } from "#core/errors/index";
import { BUDGET_METADATA_KEY } from "#core/model/flow/budget-status";
import { type Failure, type InvocationId, RETRY_AFTER_METADATA_KEY } from "#core/model/index";
import { retryAfterHeader } from "#runtime/submit/flow-refusal";
import { findHeader } from "#runtime/submit/header-fields";

const OK: readonly string[] = ["grpc-status", "0"];
const UNKNOWN = 2;
/** Maps the HTTP statuses of handlers' failures to gRPC statuses. */
const STATUS_OF_CODE: ReadonlyMap<number, number> = new Map([
  [400, 3],
  [401, 16],
  [403, 7],
  [404, 5],
  [408, 4],
  [409, 10],
  [412, 9],
  [413, 8],
  [416, 11],
  [429, 8],
  [499, 1],
  [501, 12],
  [503, 14],
  [504, 4],
]);
const DOMAIN = "stet";
/**
 * Java clients accept 8 KiB of trailers, and may close the connection with all its calls after
 * larger ones. Python clients refuse some trailers from 8 KiB on. The margin is for trailers that
 * proxies add.
 */
const TRAILERS_BYTES_MAX = 7_680;
/**
 * Bytes of the trailers' size limit that go to fixed overhead: the protobuf encoding of the error
 * details and, for each trailer, its name plus the 32 bytes that clients add.
 */
const ENVELOPE_BYTES = 352;
/** Overhead of a metadata entry, in addition to its key and value. */
const ENTRY_BYTES = 16;
const MESSAGE_CHARACTERS_MAX = 2_048;
/**
 * Maximum size of the message after percent-encoding, in which a Japanese character takes 9 bytes.
 */
const ENCODED_MESSAGE_BYTES_MAX = 3_072;

interface ErrorInfo {
  readonly reason: string;
  readonly domain: string;
  readonly metadata: readonly (readonly [string, string])[];
}

/** `google.rpc.ErrorInfo`. */
const errorInfoCodec = message<ErrorInfo>({
  reason: field(1, string),
  domain: field(2, string),
  metadata: repeated(3, pair(string, string)),
});

/** `google.rpc.RetryInfo`, whose delay is a `google.protobuf.Duration`. */
const retryInfoCodec = message<{ retryDelay: { seconds: number } }>({
  retryDelay: field(1, message({ seconds: field(1, uint) })),
});

interface Detail {
  readonly typeUrl: string;
  readonly value: Uint8Array;
}

/** `google.rpc.Status`, with its details as `google.protobuf.Any`. */
const statusCodec = message<{ code: number; message: string; details: readonly Detail[] }>({
  code: field(1, uint),
  message: field(2, string),
  details: repeated(3, message<Detail>({ typeUrl: field(1, string), value: field(2, bytes) })),
});

/** Returns the trailers of a successful call. */
export function okTrailers(): readonly string[] {
  return OK;
}

interface RefusalOptions {
  /** Id of the invocation, if one exists despite the error. */
  readonly id?: InvocationId;
  /** Overrides the error's usual gRPC status. */
  readonly status?: number | undefined;
  /**
   * Headers to send with the error. A `retry-after` header also becomes a `RetryInfo` error detail.
   */
  readonly headers?: readonly string[];
  /** Describes the budget that has refused a send, as JSON text. */
  readonly budget?: string | undefined;
}

export function refusalTrailers(
  code: ErrorCode,
  text: string,
  { id, status = grpcStatusOf(code), headers = [], budget }: RefusalOptions = {},
): readonly string[] {
  const metadata: (readonly [string, string])[] = id === undefined ? [] : [["invocation_id", id]];
  if (budget !== undefined) metadata.push([BUDGET_METADATA_KEY, budget]);
  return trailersOf(status, text, { reason: code, domain: DOMAIN, metadata }, headers);
}

/**
 * Returns the gRPC trailers for an invocation that failed, or that a flow-control limit has
 * refused.
 */
export function failureTrailers(
  { invocationId, isRefused }: { invocationId: InvocationId; isRefused?: boolean | undefined },
  failure: Failure,
): readonly string[] {
  const { code, message, metadata = [] } = failure;
  const isOverLimit = isRefused === true && code === ERRORS.LIMIT_EXCEEDED.status;
  const info: ErrorInfo = {
    reason: isOverLimit ? "LIMIT_EXCEEDED" : "INVOCATION_FAILED",
    domain: DOMAIN,
    metadata: [["code", String(code)], ["invocation_id", invocationId], ...metadata],
  };
  const retry = retryAfterHeader(failure);
  return [...trailersOf(STATUS_OF_CODE.get(code) ?? UNKNOWN, message, info, retry), ...retry];
}

function trailersOf(
  code: number,
  text: string,
  info: ErrorInfo,
  headers: readonly string[],
): readonly string[] {
  const { message, encoded } = shortenMessage(text);
  const detailsBytesMax = ((TRAILERS_BYTES_MAX - encoded.length) * 3) / 4;
  const availableBytes = detailsBytesMax - Buffer.byteLength(message) - ENVELOPE_BYTES;
  const fitting = { ...info, metadata: entriesWithin(availableBytes, info.metadata) };
  const details = [detailOf("ErrorInfo", encodeUnprefixed(errorInfoCodec, fitting))];
  const seconds = findHeader(headers, RETRY_AFTER_METADATA_KEY);
  if (seconds !== undefined) {
    const retryDelay = { seconds: Number(seconds) };
    details.push(detailOf("RetryInfo", encodeUnprefixed(retryInfoCodec, { retryDelay })));
  }
  const status = encodeUnprefixed(statusCodec, { code, message, details });
  return [
    "grpc-status",
    String(code),
    "grpc-message",
    encoded,
    "grpc-status-details-bin",
    Buffer.from(status).toString("base64").replaceAll("=", ""),
  ];
}

function detailOf(type: string, value: Uint8Array): Detail {
  return { typeUrl: `type.googleapis.com/google.rpc.${type}`, value };
}

/**
 * Returns the metadata entries that fit. Entries are dropped whole, since a truncated value could
 * be mistaken for another value.
 */
function entriesWithin(bytesMax: number, metadata: ErrorInfo["metadata"]): ErrorInfo["metadata"] {
  let availableBytes = bytesMax;
  return metadata.filter(([key, value]) => {
    const bytes = Buffer.byteLength(key) + Buffer.byteLength(value) + ENTRY_BYTES;
    if (bytes > availableBytes) return false;
    availableBytes -= bytes;
    return true;
  });
}

/**
 * Matches a message that needs no encoding: printable ASCII without "%", and without a leading or
 * trailing space, which would be lost in transit.
 */
const PLAIN_MESSAGE = /^(?! )[\x20-\x24\x26-\x7e]*(?<! )$/;
const PLAIN_CHARACTER = /^[\x20-\x24\x26-\x7e]$/;

/** Truncates a message at a character boundary, and percent-encodes it where needed. */
function shortenMessage(text: string): { readonly message: string; readonly encoded: string } {
  const beginning = text.slice(0, MESSAGE_CHARACTERS_MAX);
  if (PLAIN_MESSAGE.test(beginning)) return { message: beginning, encoded: beginning };
  let encoded = "";
  let length = 0;
  for (const character of text) {
    const next = PLAIN_CHARACTER.test(character) ? character : percentEncode(character);
    const isTooLong = encoded.length + next.length > ENCODED_MESSAGE_BYTES_MAX;
    if (isTooLong || length + character.length > MESSAGE_CHARACTERS_MAX) break;
    encoded += next;
    length += character.length;
  }
  return { message: text.slice(0, length), encoded: encoded.replaceAll(/^ | $/g, "%20") };
}

function percentEncode(character: string): string {
  return Buffer.from(character, "utf8").toString("hex").toUpperCase().replaceAll(/../g, "%$&");
}
