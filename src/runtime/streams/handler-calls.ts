/** Parses the calls that handlers make to the built-in object `stet.streams`. */

import {
  type InvocationId,
  parseOffset,
  readJsonMessages,
  STREAMS_SERVICE,
  type StreamAddress,
  type StreamBounds,
  type StreamCall,
  type StreamRequest,
  streamPathOf,
  TIME_MS_MAX,
} from "#core/model/index";
import type { CallingHandler } from "#core/model/services/calling-handler";
import type { CallRequest } from "#core/service-protocol/index";
import { streamAddressOfCall } from "#runtime/calls/inherited-scope";
import type { SignedGrant } from "#security/signing/grant";
import {
  type ParameterMembers,
  parseDurationMember,
  parseJsonParameter,
  parseTokenLifetimeMs,
} from "./parameters.ts";

export interface StreamCallContext {
  readonly bounds: StreamBounds;
  readonly appendBytesMax: number;
  readonly nowMs: number;
  /** A newly generated invocation id that identifies this call to `stet.streams`. */
  readonly calleeId: InvocationId;
  readonly caller: CallingHandler | undefined;
  sign(grant: SignedGrant): string;
  /** Returns the URL of a path for people and pages, or undefined if the node knows no address. */
  urlOf(path: string): string | undefined;
}

/**
 * A successfully parsed call. Parsers return a problem as a string instead, which is stored
 * unencrypted and so must not quote any value.
 */
type Read = Pick<StreamRequest, "action"> & { readonly answer?: object };
type Context = StreamCallContext & { readonly address: StreamAddress };

interface Handler {
  /**
   * An example of the handler's JSON parameter. Calls may use only the members that the example
   * has.
   */
  readonly example: ParameterMembers;
  /** Set if the call is useless without its response, so that a one-way send is refused. */
  readonly needsAnswer?: true;
  read(members: ParameterMembers, context: Context): Read | string;
}

const RESET_BYTES_MAX = 1024;
const encoder = new TextEncoder();

const plain = (action: StreamCall): Handler => ({ example: {}, read: () => ({ action }) });

const HANDLERS: Readonly<Record<string, Handler>> = {
  create: {
    example: {
      ttl: "1h",
      expires_at: "2030-01-01T00:00:00Z",
      max_bytes: 1_000_000,
      close_with_caller: true,
    },
    read: readCreate,
  },
  close: plain({ kind: "close" }),
  delete: plain({ kind: "delete" }),
  open: {
    example: { reset: { type: "reset-step" }, keep: true },
    needsAnswer: true,
    read: readOpen,
  },
  commit: { example: { draft: "…", messages: 300 }, read: readCommit },
  abandon: plain({ kind: "abandon" }),
  read: { example: { offset: "-1", wait: false }, needsAnswer: true, read: readRead },
  share: { example: { access: "read", expires_in: "1h" }, needsAnswer: true, read: readShare },
};

/** Parses a call to `stet.streams`. Returns the request, or a string that says what is wrong. */
export function parseStreamCall(
  request: CallRequest,
  isSend: boolean,
  context: StreamCallContext,
): StreamRequest | string {
  const { handler: name, parameter } = request;
  const handler = Object.hasOwn(HANDLERS, name) ? HANDLERS[name] : undefined;
  if (handler === undefined && name !== "append") {
    return `${STREAMS_SERVICE} has only the handlers append, ${Object.keys(HANDLERS).join(", ")}`;
  }
  const wrong = (problem: string) => `${STREAMS_SERVICE}/${name}: ${problem}`;
  const address = streamAddressOfCall(request, context.caller);
  if (typeof address === "string") return wrong(address);
  if (isSend && handler?.needsAnswer) return wrong("call it and wait; a send gets no answer");
  let read: Read | string;
  if (handler === undefined) read = readAppend(parameter, context);
  else {
    const members = parseJsonParameter(parameter, handler.example);
    read = typeof members === "string" ? members : handler.read(members, { ...context, address });
  }
  if (typeof read === "string") return wrong(read);
  const answer = read.answer && encoder.encode(JSON.stringify(read.answer));
  return { kind: "stream", address, bounds: context.bounds, action: read.action, answer };
}

function readAppend(parameter: Uint8Array, { appendBytesMax }: StreamCallContext): Read | string {
  if (parameter.length > appendBytesMax) {
    return `an append can have at most ${appendBytesMax} bytes (streams.max-append-size)`;
  }
  const messages = readJsonMessages(parameter);
  if (typeof messages === "string") return messages;
  return { action: messages.count === 0 ? { kind: "ensure" } : { kind: "append", messages } };
}

function readCreate(members: ParameterMembers, { bounds }: Context): Read | string {
  const { ttl, expires_at: time, max_bytes: keptBytes, close_with_caller: closes } = members;
  if (ttl !== undefined && time !== undefined) return 'give "ttl" or "expires_at", and not both';
  const ttlMs = ttl === undefined ? undefined : parseDurationMember("ttl", ttl);
  if (typeof ttlMs === "string") return ttlMs;
  const expiresAtMs = time === undefined ? undefined : parseStreamTime(time);
  if (time !== undefined && expiresAtMs === undefined) {
    return '"expires_at" must be a time like "2030-01-01T00:00:00Z"';
  }
  const keptMax = Math.floor(bounds.bytesMax / 2);
  if (keptBytes !== undefined && !(isCount(keptBytes) && keptBytes > 0 && keptBytes <= keptMax)) {
    const bound = `${keptMax}, half of streams.max-stream-size`;
    return `"max_bytes" must be a whole number from 1 to ${bound}`;
  }
  if (!isFlag(closes)) return '"close_with_caller" must be true or false';
  const closesWithCaller = closes === true;
  return { action: { kind: "configure", ttlMs, expiresAtMs, keptBytes, closesWithCaller } };
}

/** Parses an RFC 3339 time, which includes its UTC offset. Returns undefined for anything else. */
export function parseStreamTime(text: unknown): number | undefined {
  const form = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/i;
  if (typeof text !== "string" || !form.test(text)) return undefined;
  // JavaScript would parse 30 February as a day in March.
  const isDay = new Date(text.slice(0, 10)).getUTCDate() === Number(text.slice(8, 10));
  const timeMs = Date.parse(text);
  return isDay && timeMs >= 0 && timeMs <= TIME_MS_MAX ? timeMs : undefined;
}

function readOpen({ reset = {}, keep }: ParameterMembers, context: Context): Read | string {
  const text = JSON.stringify(reset);
  if (!text.startsWith("{") || "stet" in Object(reset) || "drop" in Object(reset)) {
    return '"reset" must be an object without the members "stet" and "drop"';
  }
  const members = encoder.encode(text.slice(1, -1));
  if (members.length > RESET_BYTES_MAX) return `"reset" can have at most ${RESET_BYTES_MAX} bytes`;
  if (!isFlag(keep)) return '"keep" must be true or false';
  const { address, calleeId: writer } = context;
  const token = context.sign({ kind: "writer", ...address, writer });
  return {
    action: { kind: "open", writer, reset: members, keeps: keep === true },
    answer: { begin: `${streamPathOf(address)}?token=${token}` },
  };
}

function readCommit({ draft, messages: count }: ParameterMembers): Read | string {
  if (typeof draft !== "string" || !/^\d{1,16}$/.test(draft)) {
    return '"draft" must be the id that the step has got when it began its draft, as a text';
  }
  if (count !== undefined && !isCount(count)) return '"messages" must be a whole number';
  return { action: { kind: "commit", draft, count } };
}

function readRead({ offset = "-1", wait }: ParameterMembers): Read | string {
  if (!isFlag(wait)) return '"wait" must be true or false';
  const isImmediate = wait === false || undefined;
  const from = typeof offset === "string" ? parseOffset(offset) : undefined;
  if (from !== undefined || offset === "-1") return { action: { kind: "read", from, isImmediate } };
  return '"offset" must be "-1" for the start, or an offset that this stream has returned';
}

function readShare(
  { access = "read", expires_in }: ParameterMembers,
  context: Context,
): Read | string {
  if (access !== "read" && access !== "append") return '"access" must be "read" or "append"';
  const lastsMs = parseTokenLifetimeMs(expires_in);
  if (typeof lastsMs === "string") return lastsMs;
  const { address, nowMs } = context;
  const expiresAtMs = nowMs + lastsMs;
  const token = context.sign({ kind: access, ...address, expiresAtMs });
  const path = `${streamPathOf(address)}?token=${token}`;
  const url = context.urlOf(path);
  const answer = { path, url, token, expires_at: new Date(expiresAtMs).toISOString() };
  return { action: { kind: "ensure" }, answer };
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function isFlag(value: unknown): boolean {
  return value === undefined || typeof value === "boolean";
}
