/**
 * Decodes the commands that handlers send.
 *
 * Anything that would make the server fail later is refused here with `WireFormatError`: broken
 * protobuf, missing results and targets, and keys that are not UTF-8. Byte fields of the result are
 * views of the body.
 */
import { ByteReader, WireFormatError } from "#base/byte-reader";
import {
  COMMAND_TYPES,
  decodeOutput,
  type Header,
  type InvocationResult,
  type JournalCommand,
  type NotificationResult,
  readFailure,
  readStringPair,
  readValueMessage,
  type SignalId,
} from "#core/model/index";
import { LIST_ITEMS_MAX } from "./list-items-max.ts";

/** A call as the handler sent it, before its target is resolved against the schema. */
export interface CallRequest {
  readonly service: string;
  readonly handler: string;
  readonly parameter: Uint8Array;
  readonly headers: readonly Header[];
  /** The callee's object or workflow key. Empty for plain services; may be empty for keyed ones. */
  readonly key: string;
  readonly idempotencyKey: string | undefined;
  readonly scope: string | undefined;
  readonly limitKey: string | undefined;
}

/** The target of AttachInvocation and GetInvocationOutput. */
export type AttachTarget =
  | { readonly kind: "invocation"; readonly invocationId: string }
  | {
      readonly kind: "idempotent-request";
      readonly service: string;
      readonly key: string | undefined;
      readonly handler: string;
      readonly idempotencyKey: string;
      readonly scope: string | undefined;
    }
  | {
      readonly kind: "workflow";
      readonly workflow: string;
      readonly key: string;
      readonly scope: string | undefined;
    };

const EMPTY = new Uint8Array(0);
const COMPLETION = 0x58;

/** Reads the body of each command that a handler may send. */
export const COMMAND_READERS = {
  output: (body) => ({ kind: "output", result: decodeOutput(body, LIST_ITEMS_MAX) }),
  getLazyState: (body) => ({ kind: "get-lazy-state", ...readKeyed(body) }),
  setState: readSetState,
  clearState: (body) => ({ kind: "clear-state", key: readKeyed(body).key }),
  clearAllState: (body) => {
    skipAll(body);
    return { kind: "clear-all-state" };
  },
  getLazyStateKeys: (body) => {
    return { kind: "get-lazy-state-keys", completionId: readKeyed(body).completionId };
  },
  getEagerState: readRecorded,
  getEagerStateKeys: readRecorded,
  getPromise: (body) => ({ kind: "get-promise", ...readKeyed(body) }),
  peekPromise: (body) => ({ kind: "peek-promise", ...readKeyed(body) }),
  completePromise: readCompletePromise,
  sleep: readSleep,
  call: readCall,
  oneWayCall: readOneWayCall,
  sendSignal: readSendSignal,
  run: readRecorded,
  attachInvocation: (body) => ({ kind: "attach-invocation", ...readAttach(body) }),
  getInvocationOutput: (body) => ({ kind: "get-invocation-output", ...readAttach(body) }),
  completeAwakeable: readCompleteAwakeable,
} satisfies Record<Exclude<keyof typeof COMMAND_TYPES, "input">, Reader>;

type Reader = (body: Uint8Array) => {
  readonly kind: JournalCommand["kind"] | "complete-awakeable";
};

/** A decoded command. References to other invocations and services are not resolved yet. */
export type WireCommand = ReturnType<(typeof COMMAND_READERS)[keyof typeof COMMAND_READERS]>;

const COMMANDS_START = COMMAND_TYPES.input;
/** The readers, indexed by message type minus `COMMANDS_START`. */
const READERS: ((body: Uint8Array) => WireCommand)[] = [];
for (const [name, read] of Object.entries(COMMAND_READERS)) {
  READERS[COMMAND_TYPES[name as keyof typeof COMMAND_READERS] - COMMANDS_START] = read;
}

/** Decodes the body of a command that a handler may send; undefined if the type is not one. */
export function decodeCommand(type: number, body: Uint8Array): WireCommand | undefined {
  return READERS[type - COMMANDS_START]?.(body);
}

function readerOf(body: Uint8Array): ByteReader {
  return new ByteReader(body, LIST_ITEMS_MAX);
}

function readRecorded(body: Uint8Array) {
  skipAll(body);
  return RECORD_ONLY;
}

const RECORD_ONLY = { kind: "record-only" } as const;

function skipAll(body: Uint8Array): void {
  const reader = readerOf(body);
  while (reader.hasMore) reader.skip(reader.readTag());
}

/** Reads `key` (1) and `result_completion_id` (11). State keys must be UTF-8. */
function readKeyed(body: Uint8Array): { key: string; completionId: number } {
  const reader = readerOf(body);
  let key = "";
  let completionId = 0;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) key = reader.readString();
    else if (tag === COMPLETION) completionId = reader.readUint32();
    else reader.skip(tag);
  }
  return { key, completionId };
}

function readSetState(body: Uint8Array) {
  const reader = readerOf(body);
  let key = "";
  let value: Uint8Array = EMPTY;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) key = reader.readString();
    else if (tag === 0x1a) value = readValueMessage(reader);
    else reader.skip(tag);
  }
  return { kind: "set-state", key, value } as const;
}

function readSleep(body: Uint8Array) {
  const reader = readerOf(body);
  let wakeUpTimeMs = 0;
  let completionId = 0;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x08) wakeUpTimeMs = reader.readUint64();
    else if (tag === COMPLETION) completionId = reader.readUint32();
    else reader.skip(tag);
  }
  return { kind: "sleep", wakeUpTimeMs, completionId } as const;
}

interface ResultTags {
  readonly value: number;
  readonly failure: number;
}

const RESULT_2: ResultTags = { value: 0x12, failure: 0x1a };

/** Reads the field if it belongs to the result, and skips it otherwise. */
function readResultField(
  reader: ByteReader,
  tag: number,
  tags: ResultTags,
): InvocationResult | undefined {
  if (tag === tags.value) return { kind: "success", value: readValueMessage(reader) };
  if (tag === tags.failure) return { kind: "failure", failure: readFailure(reader) };
  reader.skip(tag);
  return undefined;
}

function required<T>(value: T | undefined, field: string): T {
  if (value === undefined) throw new WireFormatError(`missing field '${field}'`);
  return value;
}

function readCompletePromise(body: Uint8Array) {
  const reader = readerOf(body);
  let key = "";
  let completionId = 0;
  let result: InvocationResult | undefined;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) key = reader.readString();
    else if (tag === COMPLETION) completionId = reader.readUint32();
    else result = readResultField(reader, tag, RESULT_2) ?? result;
  }
  return {
    kind: "complete-promise",
    key,
    completionId,
    result: required(result, "completion"),
  } as const;
}

function readCompleteAwakeable(body: Uint8Array) {
  const reader = readerOf(body);
  let awakeableId = "";
  let result: InvocationResult | undefined;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) awakeableId = reader.readString();
    else result = readResultField(reader, tag, RESULT_2) ?? result;
  }
  return {
    kind: "complete-awakeable",
    awakeableId,
    result: required(result, "result"),
  } as const;
}

function readSendSignal(body: Uint8Array) {
  const reader = readerOf(body);
  let targetId = "";
  let signal: SignalId | undefined;
  let result: NotificationResult | undefined;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) targetId = reader.readString();
    else if (tag === 0x10) signal = reader.readUint32();
    else if (tag === 0x1a) signal = reader.readString();
    else if (tag === 0x22) {
      reader.skip(tag);
      result = { kind: "void" };
    } else result = readResultField(reader, tag, { value: 0x2a, failure: 0x32 }) ?? result;
  }
  return {
    kind: "send-signal",
    targetId,
    signal: required(signal, "signal_id"),
    result: required(result, "result"),
  } as const;
}

function readCall(body: Uint8Array) {
  const { request, invocationIdCompletionId, completionId } = readCallParts(body, 0);
  return { kind: "call", request, invocationIdCompletionId, completionId } as const;
}

function readOneWayCall(body: Uint8Array) {
  const { request, invocationIdCompletionId, invokeTimeMs } = readCallParts(body, 1);
  return { kind: "one-way-call", request, invocationIdCompletionId, invokeTimeMs } as const;
}

interface CallParts {
  readonly request: CallRequest;
  readonly invocationIdCompletionId: number;
  readonly completionId: number;
  readonly invokeTimeMs: number;
}

/**
 * Reads a Call or a OneWayCall. In a OneWayCall, field 4 is the start time, and the fields after it
 * are shifted by one.
 *
 * @param shift 0 for Call, 1 for OneWayCall
 */
function readCallParts(body: Uint8Array, shift: 0 | 1): CallParts {
  const reader = readerOf(body);
  const request = {
    service: "",
    handler: "",
    parameter: EMPTY as Uint8Array,
    headers: [] as Header[],
    key: "",
    idempotencyKey: undefined as string | undefined,
    scope: undefined as string | undefined,
    limitKey: undefined as string | undefined,
  };
  let invocationIdCompletionId = 0;
  let completionId = 0;
  let invokeTimeMs = 0;
  const headersTag = 0x22 + shift * 8;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) request.service = reader.readString();
    else if (tag === 0x12) request.handler = reader.readString();
    else if (tag === 0x1a) request.parameter = reader.readBytes();
    else if (tag === headersTag) request.headers.push(readStringPair(reader));
    else if (tag === headersTag + 0x08) request.key = reader.readString();
    else if (tag === headersTag + 0x10) request.idempotencyKey = reader.readString();
    else if (tag === headersTag + 0x18) request.scope = reader.readString();
    else if (tag === headersTag + 0x20) request.limitKey = reader.readString();
    else if (tag === 0x50) invocationIdCompletionId = reader.readUint32();
    else if (tag === COMPLETION && shift === 0) completionId = reader.readUint32();
    else if (tag === 0x20 && shift === 1) invokeTimeMs = reader.readUint64();
    else reader.skip(tag);
  }
  return { request, invocationIdCompletionId, completionId, invokeTimeMs };
}

function readAttach(body: Uint8Array): {
  readonly target: AttachTarget;
  readonly completionId: number;
} {
  const reader = readerOf(body);
  let target: AttachTarget | undefined;
  let completionId = 0;
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) target = { kind: "invocation", invocationId: reader.readString() };
    else if (tag === 0x1a) target = readIdempotentTarget(reader);
    else if (tag === 0x22) target = readWorkflowTarget(reader);
    else if (tag === COMPLETION) completionId = reader.readUint32();
    else reader.skip(tag);
  }
  return { target: required(target, "target"), completionId };
}

function readIdempotentTarget(reader: ByteReader): AttachTarget {
  const outerEnd = reader.enter();
  const target = {
    kind: "idempotent-request" as const,
    service: "",
    key: undefined as string | undefined,
    handler: "",
    idempotencyKey: "",
    scope: undefined as string | undefined,
  };
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) target.service = reader.readString();
    else if (tag === 0x12) target.key = reader.readString();
    else if (tag === 0x1a) target.handler = reader.readString();
    else if (tag === 0x22) target.idempotencyKey = reader.readString();
    else if (tag === 0x2a) target.scope = reader.readString();
    else reader.skip(tag);
  }
  reader.leave(outerEnd);
  return target;
}

function readWorkflowTarget(reader: ByteReader): AttachTarget {
  const outerEnd = reader.enter();
  const target = {
    kind: "workflow" as const,
    workflow: "",
    key: "",
    scope: undefined as string | undefined,
  };
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) target.workflow = reader.readString();
    else if (tag === 0x12) target.key = reader.readString();
    else if (tag === 0x1a) target.scope = reader.readString();
    else reader.skip(tag);
  }
  reader.leave(outerEnd);
  return target;
}
