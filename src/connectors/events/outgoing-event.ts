/**
 * Builds the event to deliver: either a payload that a handler sent, unchanged, or a JSON report
 * that an invocation completed, failed or paused.
 */
import { isUtf8 } from "node:buffer";
import {
  END_ERROR_HEADER,
  END_NOTICE_HEADER,
  type Header,
  type InvocationEndNotice,
} from "#core/model/index";

export interface OutgoingEvent {
  /** The id is the same for every attempt, and when a dead letter is sent again. */
  readonly id: string;
  readonly key: string;
  /** Header names are in lower case. `content-type` is always present. */
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
}

/** The reason why an attempt failed to deliver an event. */
export interface DeliveryFailure {
  /** An HTTP status. */
  readonly code: number;
  /**
   * The error message. Users of every role can read it, so it never quotes the receiver's response.
   */
  readonly message: string;
  /**
   * The start of the receiver's response body. It may echo the event, so it is protected as a
   * payload.
   */
  readonly answer?: string;
  /** True if a retry cannot succeed. */
  readonly isFinal?: boolean;
  readonly retryAfterMs?: number | undefined;
}

/** Headers that the node sets, or that belong to a connection. */
const RESERVED_START = /^(?:webhook|stet|proxy)-/;
const RESERVED: ReadonlySet<string> = new Set([
  "host",
  "connection",
  "keep-alive",
  "upgrade",
  "te",
  "trailer",
  "expect",
  "transfer-encoding",
  "content-length",
]);
const HEADER_NAME = /^[a-z0-9!#$%&'*+.^_`|~-]+$/;
const HEADER_VALUE = /^[\t\x20-\x7e]*$/;

/**
 * Returns why users cannot set this header, or undefined if they can. The text never contains the
 * value, which may be a secret.
 */
export function findHeaderProblem(name: string, value: string): string | undefined {
  const lowerName = name.toLowerCase();
  if (!HEADER_NAME.test(lowerName)) return "the name of a header is not valid";
  if (RESERVED.has(lowerName) || RESERVED_START.test(lowerName)) {
    return `the node sets the header '${name}' itself`;
  }
  return HEADER_VALUE.test(value) ? undefined : `the header '${name}' is not printable ASCII`;
}

/**
 * Builds the event from the input of a call to a destination. Headers that cannot be sent are
 * dropped.
 */
export function toOutgoingEvent(
  identity: Pick<OutgoingEvent, "id" | "key">,
  input: { readonly headers: readonly Header[]; readonly payload: Uint8Array },
): OutgoingEvent {
  const own = input.headers
    .filter(([name, value]) => findHeaderProblem(name, value) === undefined)
    .map(([name, value]) => [name.toLowerCase(), value] as const);
  const headers = new Map([["content-type", "application/json"], ...own]);
  const given = new Map(input.headers);
  const notice = given.get(END_NOTICE_HEADER);
  if (notice === undefined) return { ...identity, headers, body: input.payload };
  const ended: InvocationEndNotice = JSON.parse(notice);
  const body = describeEnd(ended, input.payload, given.get(END_ERROR_HEADER));
  // Key the event by the key or id of the invocation that ended. The event's own key is only a
  // fallback, since for a service without keys it may be a lineage id.
  const key = ended.key ?? ended.invocationId ?? identity.key;
  return { id: identity.id, key, headers, body: Buffer.from(body) };
}

function describeEnd(
  notice: InvocationEndNotice,
  result: Uint8Array,
  message: string | undefined,
): string {
  const { rule, invocationId, service, handler, key, scope, failure } = notice;
  const outcome = notice.isPaused ? "paused" : failure === undefined ? "completed" : "failed";
  const json = JSON.stringify({
    type: `invocation.${outcome}`,
    timestamp: new Date(notice.endedAtMs).toISOString(),
    data: {
      rule,
      invocation_id: invocationId,
      service,
      handler,
      key,
      scope,
      error: failure && { ...failure, message },
      result_omitted: notice.omitsResult || undefined,
    },
  });
  if (outcome !== "completed" || notice.omitsResult) return json;
  return `${json.slice(0, -2)},${resultMember(result)}}}`;
}

/**
 * Returns the `result` member of the body. A JSON result is copied unparsed, so that large numbers
 * keep their digits.
 */
function resultMember(result: Uint8Array): string {
  if (result.length === 0) return '"result":null';
  const bytes = Buffer.from(result.buffer, result.byteOffset, result.length);
  if (isUtf8(bytes) && isJson(bytes.toString())) return `"result":${bytes.toString()}`;
  return `"result_base64":"${bytes.toString("base64")}"`;
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
