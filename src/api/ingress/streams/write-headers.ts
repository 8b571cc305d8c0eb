/** Reads the headers with which clients create streams and append to them. */
import type { StreamExpiry, StreamProducer } from "#core/model/index";
import { ATTEMPT_START_HEADER } from "#core/service-protocol/index";
import { parseStreamTime } from "#runtime/streams/handler-calls";
import { STREAM_TTL_MS_MAX } from "#runtime/streams/parameters";
import { findHeader } from "#runtime/submit/header-fields";
import { invalidArgument } from "#runtime/submit/ingress-error";
import { unsupportedStreamFeatureError } from "./stream-target.ts";

type Headers = readonly string[];

/**
 * Maximum lengths of header values that are stored with a stream. They are small because every
 * append rewrites the row that holds them.
 */
const LABEL_LENGTH_MAX = 128;
const CONTENT_TYPE_LENGTH_MAX = 256;
const CONTENT_TYPE = /^[\w!#$%&'*+.^`|~-]+\/[\w!#$%&'*+.^`|~-]+[ \t]*(?:;[\t\x20-\x7e]*)?$/;
const WHOLE_NUMBER = /^(?:0|[1-9]\d*)$/;
const FORK_HEADERS = ["stream-forked-from", "stream-fork-offset", "stream-fork-sub-offset"];

// Returns the `Content-Type`, or undefined if it is absent or empty. Like the other readers in this
// file, it throws `IngressError` for an invalid header.

export function readContentType(headers: Headers): string | undefined {
  const type = findHeader(headers, "content-type");
  if (type === undefined || type === "") return undefined;
  if (type.length <= CONTENT_TYPE_LENGTH_MAX && CONTENT_TYPE.test(type)) return type;
  const bound = `at most ${CONTENT_TYPE_LENGTH_MAX} characters`;
  throw invalidArgument(`Content-Type must be a type like application/json, of ${bound}`);
}

export function readStreamClosedHeader(headers: Headers): boolean {
  return findHeader(headers, "stream-closed")?.toLowerCase() === "true";
}

export function readExpiryHeaders(headers: Headers): StreamExpiry {
  const [ttl, time] = [findHeader(headers, "stream-ttl"), findHeader(headers, "stream-expires-at")];
  if (ttl !== undefined && time !== undefined) {
    throw invalidArgument("send Stream-TTL or Stream-Expires-At, and not both");
  }
  const expiresAtMs = parseStreamTime(time);
  if (time !== undefined && expiresAtMs === undefined) {
    throw invalidArgument("Stream-Expires-At must be a time like 2030-01-01T00:00:00Z");
  }
  if (ttl === undefined) return { ttlMs: undefined, expiresAtMs };
  return { ttlMs: 1_000 * readNumber("Stream-TTL", ttl, STREAM_TTL_MS_MAX / 1_000), expiresAtMs };
}

export function readStreamSeqHeader(headers: Headers): string | undefined {
  const order = findHeader(headers, "stream-seq");
  return order === undefined ? undefined : readLabel("Stream-Seq", order);
}

export function readProducerHeaders(headers: Headers): StreamProducer | undefined {
  const id = findHeader(headers, "producer-id");
  const epoch = findHeader(headers, "producer-epoch");
  const sequence = findHeader(headers, "producer-seq");
  if (id === undefined && epoch === undefined && sequence === undefined) return undefined;
  if (id === undefined || epoch === undefined || sequence === undefined) {
    throw invalidArgument("send Producer-Id, Producer-Epoch and Producer-Seq together");
  }
  return {
    id: readLabel("Producer-Id", id),
    epoch: readNumber("Producer-Epoch", epoch, Number.MAX_SAFE_INTEGER),
    sequence: readNumber("Producer-Seq", sequence, Number.MAX_SAFE_INTEGER),
  };
}

export function readAttemptStartHeader(headers: Headers): number | undefined {
  const text = findHeader(headers, ATTEMPT_START_HEADER);
  if (text === undefined) return undefined;
  return readNumber(ATTEMPT_START_HEADER, text, Number.MAX_SAFE_INTEGER);
}

export function refuseStreamForkHeaders(headers: Headers): void {
  if (FORK_HEADERS.every((name) => findHeader(headers, name) === undefined)) return;
  throw unsupportedStreamFeatureError(
    "forks",
    "read the stream, and append what you need to a new one",
  );
}

function readLabel(name: string, text: string): string {
  if (text.length > 0 && text.length <= LABEL_LENGTH_MAX) return text;
  throw invalidArgument(`${name} must have 1 to ${LABEL_LENGTH_MAX} characters`);
}

function readNumber(name: string, text: string, max: number): number {
  if (WHOLE_NUMBER.test(text) && Number(text) <= max) return Number(text);
  throw invalidArgument(`${name} must be a whole number from 0 to ${max}`);
}
