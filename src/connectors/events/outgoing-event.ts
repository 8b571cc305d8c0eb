/** What is delivered: the payload of a handler as it is, or the notice of a rule as JSON. */
import { isUtf8 } from "node:buffer";
import {
  END_ERROR_HEADER,
  END_NOTICE_HEADER,
  type EndNotice,
  type Header,
} from "#core/model/index";

export interface OutgoingEvent {
  /** The same for every attempt, and when a dead letter is sent again. */
  readonly id: string;
  readonly key: string;
  /** By name in lower case; always with `content-type`. */
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
}

/** Why an attempt did not deliver an event. */
export interface Refusal {
  /** An HTTP status. */
  readonly code: number;
  /** Every role can read it, so it never quotes the receiver. */
  readonly message: string;
  /** The start of what the receiver has said. It may repeat the event, so it is a payload. */
  readonly answer?: string;
  /** Another attempt cannot help. */
  readonly isFinal?: boolean;
  readonly retryAfterMs?: number | undefined;
}

/** Headers that the node sets, or that belong to a connection. */
const RESERVED_START = /^(?:webhook|stet|proxy)-/;
const RESERVED: ReadonlySet<string> = new Set([
  ...["host", "connection", "keep-alive", "upgrade", "te", "trailer", "expect"],
  ...["transfer-encoding", "content-length"],
]);
const HEADER_NAME = /^[a-z0-9!#$%&'*+.^_`|~-]+$/;
const HEADER_VALUE = /^[\t\x20-\x7e]*$/;

/** Why users cannot set this header; undefined if they can. Its value may be a secret. */
export function findHeaderProblem(name: string, value: string): string | undefined {
  const lowerName = name.toLowerCase();
  if (!HEADER_NAME.test(lowerName)) return "the name of a header is not valid";
  if (RESERVED.has(lowerName) || RESERVED_START.test(lowerName)) {
    return `the node sets the header '${name}' itself`;
  }
  return HEADER_VALUE.test(value) ? undefined : `the header '${name}' is not printable ASCII`;
}

/** The event that a call of a destination stands for; headers that cannot be sent are left out. */
export function eventOf(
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
  const ended: EndNotice = JSON.parse(notice);
  const body = describeEnd(ended, input.payload, given.get(END_ERROR_HEADER));
  // An event of a plain service may be stored under the lineage of its invocation.
  const key = ended.key ?? ended.invocationId ?? identity.key;
  return { id: identity.id, key, headers, body: Buffer.from(body) };
}

function describeEnd(notice: EndNotice, result: Uint8Array, message: string | undefined): string {
  const { rule, invocationId, service, handler, key, scope, failure } = notice;
  const outcome = notice.isPaused ? "paused" : failure === undefined ? "completed" : "failed";
  const facts = JSON.stringify({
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
  if (outcome !== "completed" || notice.omitsResult) return facts;
  return `${facts.slice(0, -2)},${resultMember(result)}}}`;
}

/** JSON stays the text that the handler wrote, so that large numbers keep their digits. */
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
