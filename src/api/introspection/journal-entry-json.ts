import { WireFormatError } from "#base/byte-reader";
import { commandToSqlJson, type EntryPrinter } from "#core/journal/index";
import {
  COMMAND_TYPES,
  decodeNotification,
  entryTypeName,
  type Failure,
  isNotificationType,
  type JournalEntry,
  NOTIFICATION_TYPES,
  type NotificationResult,
  type SignalId,
} from "#core/model/index";
import type { AttachTarget, CallRequest } from "#core/service-protocol/index";
import type { CallTargets } from "./call-targets.ts";
import { type JsonLiteral, type JsonWriter, toJsonLiteral } from "./results/json-writer.ts";

/** The information that an entry's JSON needs, apart from the entry's own bytes. */
export interface JournalEntryJsonContext {
  /**
   * The next journal entry. If the current entry is a call, the next entry holds the callee's
   * invocation id.
   */
  readonly next: Pick<JournalEntry, "type" | "body"> | undefined;
  readonly callTargets: CallTargets;
  /** True to include payloads. */
  readonly isWhole: boolean;
  /** Owns the buffer into which the result is written. */
  readonly writer: JsonWriter;
}

/** The JSON of a journal entry as UTF-8; undefined when its bytes cannot be understood. */
export function journalEntryJson(
  { type, body }: Pick<JournalEntry, "type" | "body">,
  context: JournalEntryJsonContext,
): Uint8Array | undefined {
  const { writer } = context;
  try {
    if (isNotificationType(type)) writeNotification(type, body, context);
    else {
      const members = commandToSqlJson(type, body, printerOf(context));
      if (members === undefined) return undefined;
      writer.literal(headsOf(type).whole).value(members).ascii("}}");
    }
    return writer.take();
  } catch (error) {
    // An entry that cannot be decoded, because another version wrote it, gets no JSON. Only its raw
    // bytes are shown.
    if (error instanceof WireFormatError) return undefined;
    throw error;
  }
}

export function isCallOrSendType(type: number): boolean {
  return type === COMMAND_TYPES.call || type === COMMAND_TYPES.oneWayCall;
}

const heads = new Map<number, { readonly whole: JsonLiteral; readonly lite: JsonLiteral }>();

/**
 * Returns the constant text with which the JSON of a journal entry of this type begins. It is
 * cached per type.
 */
function headsOf(type: number) {
  return heads.get(type) ?? makeHeads(type);
}

function makeHeads(type: number) {
  const name = JSON.stringify(entryTypeName(type).split(": ")[1] ?? "");
  const whole = isNotificationType(type)
    ? `{"Notification":{"Completion":{${name}:{"completion_id":`
    : `{"Command":{${name}:`;
  const lite = `{"Notification":{"ty":{"Completion":${name}},"id":{"CompletionId":`;
  const made = { whole: toJsonLiteral(whole), lite: toJsonLiteral(lite) };
  heads.set(type, made);
  return made;
}

function writeNotification(type: number, body: Uint8Array, context: JournalEntryJsonContext): void {
  const { writer, isWhole } = context;
  const { id, result } = decodeNotification(body);
  if (id.kind === "signal") {
    const { signal } = id;
    const key = typeof signal === "number" ? { SignalIndex: signal } : { SignalName: signal };
    const members = isWhole
      ? { Signal: { id: signalId(signal), result: resultValue(result) } }
      : { ty: "Signal", id: key, result: resultWord(result) };
    writer.value({ Notification: members });
  } else if (isWhole) {
    writer.literal(headsOf(type).whole).number(id.completionId);
    if (type !== NOTIFICATION_TYPES.sleep) writeCompletionContent(writer, result);
    writer.ascii("}}}}");
  } else {
    writer.literal(headsOf(type).lite).number(id.completionId);
    writer.ascii('},"result":').string(resultWord(result)).ascii("}}");
  }
}

function writeCompletionContent(writer: JsonWriter, result: NotificationResult): void {
  if (result.kind === "success")
    writer.ascii(',"result":{"Success":').value(result.value).ascii("}");
  else if (result.kind === "invocation-id") {
    writer.ascii(',"invocation_id":').string(result.invocationId);
  } else if (result.kind === "state-keys") writer.ascii(',"state_keys":').value(result.keys);
  else writer.ascii(',"result":').value(resultValue(result));
}

function printerOf({ next, callTargets, isWhole }: JournalEntryJsonContext): EntryPrinter {
  return {
    whole: (make) => (isWhole ? make() : undefined),
    result: isWhole ? resultValue : resultWord,
    signal: signalId,
    attached: attachTargetValue,
    callee: (request, idCompletion) => {
      const callee = {
        invocation_id: calleeIn(next, idCompletion),
        invocation_target: targetValue(request, callTargets),
      };
      if (!isWhole) return callee;
      return { request: Object.assign(callee, requestValues(request, callTargets)) };
    },
  };
}

/**
 * Returns the callee's invocation id from the entry that completes `completionId`, or "" for any
 * other entry.
 */
function calleeIn(entry: JournalEntryJsonContext["next"], completionId: number): string {
  if (entry?.type !== NOTIFICATION_TYPES.callInvocationId) return "";
  const { id, result } = decodeNotification(entry.body);
  const isNamed = id.kind === "completion" && id.completionId === completionId;
  return isNamed && result.kind === "invocation-id" ? result.invocationId : "";
}

const NO_SPAN = {
  span_context: {
    trace_id: new Uint8Array(16),
    span_id: new Uint8Array(8),
    trace_flags: 0,
    is_remote: false,
    trace_state: "",
  },
  cause: null,
};

function requestValues(request: CallRequest, callTargets: CallTargets): object {
  const { completionMs, journalMs } = retentionOf(request, callTargets);
  return {
    span_context: NO_SPAN,
    parameter: request.parameter,
    headers: request.headers.map(([name, value]) => ({ name, value })),
    idempotency_key: request.idempotencyKey ?? null,
    completion_retention_duration: durationValue(completionMs),
    journal_retention_duration: durationValue(journalMs),
  };
}

const HANDLER_TYPES = { exclusive: "Exclusive", shared: "Shared", workflow: "Workflow" } as const;

function targetValue(request: CallRequest, callTargets: CallTargets): unknown {
  const { service: name, handler, key } = request;
  const scope = request.scope ?? null;
  const target = callTargets[name];
  if (target === undefined || target.type === "service") {
    return { Service: { name, handler, scope } };
  }
  const handlerType = HANDLER_TYPES[target.handlers[handler]?.type ?? "shared"];
  const kind = target.type === "workflow" ? "Workflow" : "VirtualObject";
  return { [kind]: { name, key, handler, handler_ty: handlerType, scope } };
}

function retentionOf(
  { service, handler, idempotencyKey }: CallRequest,
  callTargets: CallTargets,
): { readonly completionMs: number; readonly journalMs: number } {
  const options = callTargets[service]?.handlers[handler];
  if (options === undefined) return { completionMs: 0, journalMs: 0 };
  const { journalMs, idempotencyMs, workflowMs, type } = options;
  const ownMs = type === "workflow" ? workflowMs : idempotencyKey === undefined ? 0 : idempotencyMs;
  // Retain the completed invocation at least as long as its journal, since a journal never outlives
  // its invocation.
  return { completionMs: Math.max(ownMs, journalMs), journalMs };
}

function durationValue(durationMs: number): unknown {
  return { secs: Math.floor(durationMs / 1_000), nanos: (durationMs % 1_000) * 1_000_000 };
}

function attachTargetValue(target: AttachTarget): unknown {
  switch (target.kind) {
    case "invocation":
      return { InvocationId: target.invocationId };
    case "idempotent-request": {
      const { service, key, handler, idempotencyKey, scope } = target;
      return {
        IdempotentRequest: {
          service_name: service,
          service_key: key ?? null,
          service_handler: handler,
          idempotency_key: idempotencyKey,
          scope: scope ?? null,
        },
      };
    }
    case "workflow":
      return {
        Workflow: {
          service_name: target.workflow,
          key: target.key,
          scope: target.scope ?? null,
        },
      };
  }
}

function signalId(signal: SignalId): unknown {
  return typeof signal === "number" ? { Index: signal } : { Name: signal };
}

const RESULT_WORDS: Readonly<Record<NotificationResult["kind"], string>> = {
  void: "Void",
  success: "Success",
  failure: "Failure",
  "state-keys": "StateKeys",
  "invocation-id": "InvocationId",
};

function resultWord({ kind }: NotificationResult): string {
  return RESULT_WORDS[kind];
}

function resultValue(result: NotificationResult): unknown {
  switch (result.kind) {
    case "void":
      return "Void";
    case "success":
      return { Success: result.value };
    case "failure":
      return { Failure: failureValue(result.failure) };
    case "state-keys":
      return { StateKeys: result.keys };
    case "invocation-id":
      return { InvocationId: result.invocationId };
  }
}

function failureValue({ code, message, metadata }: Failure): unknown {
  if (metadata === undefined || metadata.length === 0) return { code, message };
  return { code, message, metadata: metadata.map(([key, value]) => ({ key, value })) };
}
