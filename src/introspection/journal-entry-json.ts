import { WireFormatError } from "#base/byte-reader";
import { type EntryPrinter, printCommand } from "#journal";
import {
  commandTypeName,
  decodeNotification,
  entryTypeName,
  type Failure,
  isNotificationType,
  NOTIFICATION_TYPES,
  type NotificationResult,
  type SignalId,
} from "#model";
import type { AttachTarget, CallRequest } from "#service-protocol";
import type { CallTargets } from "./call-targets.ts";

/** What an entry's JSON says that is not in its own bytes. */
export interface EntryContext {
  /** Invocation ids of callees, by the completion id of their notification. */
  readonly calleeIds: ReadonlyMap<number, string>;
  readonly callTargets: CallTargets;
  /** Only the form without payloads is wanted: the other may be left out. */
  readonly isLite?: boolean;
}

/** A journal entry as two JSON values: complete, and without payloads. */
export interface EntryValues {
  readonly full: unknown;
  readonly lite: unknown;
}

/** The JSON values of a journal entry; undefined when its bytes cannot be understood. */
export function journalEntryValues(
  type: number,
  body: Uint8Array,
  context: EntryContext,
): EntryValues | undefined {
  try {
    return isNotificationType(type)
      ? notificationValues(type, body, context)
      : commandValues(type, body, context);
  } catch (error) {
    // Entries that another version wrote are shown by their bytes alone.
    if (error instanceof WireFormatError) return undefined;
    throw error;
  }
}

/** The callee that a CallInvocationId notification names. */
export function calleeOf(
  type: number,
  body: Uint8Array,
): { readonly completionId: number; readonly invocationId: string } | undefined {
  if (type !== NOTIFICATION_TYPES.callInvocationId) return undefined;
  try {
    const { id, result } = decodeNotification(body);
    return id.kind === "completion" && result.kind === "invocation-id"
      ? { completionId: id.completionId, invocationId: result.invocationId }
      : undefined;
  } catch (error) {
    if (error instanceof WireFormatError) return undefined;
    throw error;
  }
}

function notificationValues(
  type: number,
  body: Uint8Array,
  { isLite }: EntryContext,
): EntryValues | undefined {
  const { id, result } = decodeNotification(body);
  if (id.kind === "signal") {
    const { signal } = id;
    const key = typeof signal === "number" ? { SignalIndex: signal } : { SignalName: signal };
    return {
      full: {
        Notification: { Signal: { id: signalId(id.signal), result: resultValue(result) } },
      },
      lite: {
        Notification: { ty: "Signal", id: key, result: resultWord(result) },
      },
    };
  }
  const name = entryTypeName(type).split(": ")[1] ?? "";
  const { completionId } = id;
  const content = isLite ? {} : { completion_id: completionId, ...completionContent(type, result) };
  return {
    full: { Notification: { Completion: { [name]: content } } },
    lite: {
      Notification: {
        ty: { Completion: name },
        id: { CompletionId: completionId },
        result: resultWord(result),
      },
    },
  };
}

function completionContent(type: number, result: NotificationResult): object {
  if (type === NOTIFICATION_TYPES.sleep) return {};
  if (result.kind === "invocation-id") return { invocation_id: result.invocationId };
  if (result.kind === "state-keys") return { state_keys: result.keys };
  return { result: resultValue(result) };
}

function commandValues(
  type: number,
  body: Uint8Array,
  context: EntryContext,
): EntryValues | undefined {
  const lite = printCommand(type, body, printerOf(context, false));
  if (lite === undefined) return undefined;
  const full = context.isLite ? undefined : printCommand(type, body, printerOf(context, true));
  const name = commandTypeName(type) as string;
  return { full: { Command: { [name]: full } }, lite: { Command: { [name]: lite } } };
}

function printerOf(context: EntryContext, isWhole: boolean): EntryPrinter {
  return {
    whole: (make) => (isWhole ? make() : undefined),
    result: isWhole ? resultValue : resultWord,
    signal: signalId,
    attached: attachTargetValue,
    callee: (request, idCompletion) => {
      const callee = {
        invocation_id: context.calleeIds.get(idCompletion) ?? "",
        invocation_target: targetValue(request, context.callTargets),
      };
      if (!isWhole) return callee;
      return { request: { ...callee, ...requestValues(request, context.callTargets) } };
    },
  };
}

const NO_SPAN = {
  span_context: {
    trace_id: Array.from({ length: 16 }, () => 0),
    span_id: Array.from({ length: 8 }, () => 0),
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
    parameter: [...request.parameter],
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
  // A journal is never kept longer than the invocation that it belongs to.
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

/** What results are called, and what is said of them besides. */
const RESULTS: {
  readonly [Kind in NotificationResult["kind"]]: readonly [
    word: string,
    content?: (result: Extract<NotificationResult, { readonly kind: Kind }>) => unknown,
  ];
} = {
  void: ["Void"],
  success: ["Success", ({ value }) => [...value]],
  failure: ["Failure", ({ failure }) => failureValue(failure)],
  "state-keys": ["StateKeys", ({ keys }) => keys],
  "invocation-id": ["InvocationId", ({ invocationId }) => invocationId],
};

function resultValue(result: NotificationResult): unknown {
  const [word, content] = RESULTS[result.kind];
  return content === undefined ? word : { [word]: content(result as never) };
}

function resultWord({ kind }: NotificationResult): string {
  return RESULTS[kind][0];
}

function failureValue({ code, message, metadata }: Failure): unknown {
  if (metadata === undefined || metadata.length === 0) return { code, message };
  return { code, message, metadata: metadata.map(([key, value]) => ({ key, value })) };
}
