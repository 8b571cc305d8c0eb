/**
 * Implements `stet.ingress.v1.Ingress`: calling handlers by name, and operations on existing
 * invocations.
 */

import type { Operation } from "#base/operation";
import { parseAwakeableId } from "#core/model/index";
import type { CallReply } from "#runtime/submit/enter-call";
import { findAsciiHeader } from "#runtime/submit/header-fields";
import { IngressError, invalidArgument } from "#runtime/submit/ingress-error";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { requirePublicInvocation } from "../http/cancel.ts";
import {
  type CallMessage,
  type OptionalFields,
  type PayloadMessage,
  resolveCallMessage,
} from "./call-message.ts";
import { CALL_METADATA_NAMES, readCallMetadata } from "./call-metadata.ts";
import type { UnaryResponse } from "./grpc-format.ts";
import { failureTrailers } from "./grpc-status.ts";
import { ingressMessageCodec } from "./ingress-message.ts";
import { invokeHandler } from "./invoke-handler.ts";
import {
  type BuiltInMethodRequest,
  EMPTY_OK_RESPONSE,
  okUnaryResponse,
  sendPartitionRequest,
  type UnaryMethodHandler,
} from "./method.ts";
import {
  invocationNotFoundError,
  invocationSelectorCodec,
  resolveInvocationId,
} from "./named-invocation.ts";
import { packPayload, readCompletionResult, resultPayloadFormOf } from "./outcome.ts";
import { outputPayloadFormOf, type PayloadForm } from "./payload-form.ts";
import { completePromise, peekPromise, sendSignal } from "./promises.ts";
import { getInvocationStatus } from "./status.ts";

export const INGRESS_SERVICE = "stet.ingress.v1.Ingress";

const callMessage = ingressMessageCodec<CallMessage>("CallRequest");
const sendMessage = ingressMessageCodec<{ call: CallMessage; delay: string; time: string }>(
  "SendRequest",
);
const sentMessage = ingressMessageCodec<{ invocationId: string }>("SendResponse");
const resultMessage = ingressMessageCodec<{ invocationId: string; output: PayloadMessage }>(
  "Result",
);
const completionMessage = ingressMessageCodec<{
  awakeableId: string;
  value: PayloadMessage;
  failure: string;
}>("CompleteAwakeableRequest");

/** The unary methods, by name. */
export const INGRESS_METHODS = {
  Call: {
    operation: INGRESS_OPERATIONS.call,
    answer: (request) => call(request, callMessage.decode(request.received), undefined),
  },
  Send: { operation: INGRESS_OPERATIONS.call, answer: send },
  Attach: {
    operation: INGRESS_OPERATIONS.attach,
    answer: (request) => readResult(request, "attach-invocation"),
  },
  Output: {
    operation: INGRESS_OPERATIONS.output,
    answer: (request) => readResult(request, "get-invocation-output"),
  },
  Status: { operation: INGRESS_OPERATIONS.status, answer: getInvocationStatus },
  Cancel: { operation: INGRESS_OPERATIONS.cancel, answer: cancel },
  CompleteAwakeable: {
    operation: INGRESS_OPERATIONS.complete_awakeable,
    answer: completeAwakeable,
  },
  SendSignal: { operation: INGRESS_OPERATIONS.send_signal, answer: sendSignal },
  CompletePromise: { operation: INGRESS_OPERATIONS.complete_promise, answer: completePromise },
  PeekPromise: { operation: INGRESS_OPERATIONS.peek_promise, answer: peekPromise },
} satisfies Readonly<
  Record<string, { readonly operation: Operation; readonly answer: UnaryMethodHandler }>
>;

function send(request: BuiltInMethodRequest): Promise<UnaryResponse> {
  const { call: sent = {}, ...start } = sendMessage.decode(request.received);
  const isTimed = (start.delay ?? start.time) !== undefined;
  const { headers } = request.request.exchange;
  return call(
    request,
    sent,
    isTimed ? start : { delay: findAsciiHeader(headers, CALL_METADATA_NAMES.delay) },
  );
}

async function call(
  { request, environment }: BuiltInMethodRequest,
  named: CallMessage,
  sending: OptionalFields<{ delay: string; time: string }> | undefined,
): Promise<UnaryResponse> {
  const understood = resolveCallMessage(
    named,
    readCallMetadata(request.exchange.headers),
    environment,
  );
  const mode = { isSend: sending !== undefined, delay: sending?.delay, time: sending?.time };
  const reply = await invokeHandler(
    request,
    { ...understood, ...mode, wayIn: "grpc" },
    environment,
  );
  const id = reply.invocationId;
  if (reply.kind === "submitted") return okUnaryResponse(sentMessage, { invocationId: id });
  return resultAnswer(reply, outputPayloadFormOf(understood.entry));
}

async function readResult(
  method: BuiltInMethodRequest,
  kind: "attach-invocation" | "get-invocation-output",
): Promise<UnaryResponse> {
  const invocationId = resolveInvocationId(invocationSelectorCodec.decode(method.received), method);
  const reply = await sendPartitionRequest(method, { kind, invocationId }, "read");
  switch (reply.kind) {
    case "result": {
      const target = reply.target ?? { service: "", handler: "" };
      return resultAnswer(reply, resultPayloadFormOf(method.environment, target));
    }
    case "not-completed":
      throw new IngressError("INVOCATION_NOT_READY", "the invocation has not completed yet");
    default:
      throw invocationNotFoundError(invocationId);
  }
}

async function cancel(method: BuiltInMethodRequest): Promise<UnaryResponse> {
  const invocationId = resolveInvocationId(invocationSelectorCodec.decode(method.received), method);
  await requirePublicInvocation(invocationId, method.environment, invocationNotFoundError);
  const reply = await sendPartitionRequest(
    method,
    { kind: "cancel-invocation", invocationId },
    "complete",
  );
  if (reply.kind === "not-found") throw invocationNotFoundError(invocationId);
  // Cancelling an invocation that has already ended succeeds too.
  return EMPTY_OK_RESPONSE;
}

async function completeAwakeable(method: BuiltInMethodRequest): Promise<UnaryResponse> {
  const { awakeableId: id = "", value, failure } = completionMessage.decode(method.received);
  const parsed = parseAwakeableId(id);
  if (!parsed.ok) {
    throw invalidArgument(`bad awakeable id '${id}': ${parsed.error}`);
  }
  const result = readCompletionResult(value, failure, "awakeable");
  // Report success without doing anything for an awakeable id in the legacy format: no running
  // invocation can be waiting for such an id.
  if (parsed.value.kind === "legacy") return EMPTY_OK_RESPONSE;
  const { invocationId, index: signal, rerunTag } = parsed.value;
  await sendPartitionRequest(
    method,
    { kind: "append-signal", invocationId, signal, rerunTag, result },
    "complete",
  );
  return EMPTY_OK_RESPONSE;
}

function resultAnswer(reply: CallReply & { kind: "result" }, form: PayloadForm): UnaryResponse {
  const { invocationId: id, result } = reply;
  if (result.kind === "failure") {
    return { headers: [], message: undefined, trailers: failureTrailers(reply, result.failure) };
  }
  return okUnaryResponse(resultMessage, {
    invocationId: id,
    output: packPayload(result.value, form),
  });
}
