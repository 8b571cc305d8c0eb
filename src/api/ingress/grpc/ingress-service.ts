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
import { type Call, type Maybe, type Payload, understand } from "./call-message.ts";
import { METADATA, readCallMetadata } from "./call-metadata.ts";
import type { UnaryAnswer } from "./grpc-format.ts";
import { failureTrailers } from "./grpc-status.ts";
import { ingressMessage } from "./ingress-message.ts";
import { invokeHandler } from "./invoke-handler.ts";
import { answer, ask, DONE, type Method, type MethodRequest } from "./method.ts";
import { idOf, invocationMessage, unknownInvocation } from "./named-invocation.ts";
import { formOf, outcomeOf, packed } from "./outcome.ts";
import { outputFormOf, type PayloadForm } from "./payload-form.ts";
import { completePromise, peekPromise, sendSignal } from "./promises.ts";
import { status } from "./status.ts";

export const INGRESS_SERVICE = "stet.ingress.v1.Ingress";

const callMessage = ingressMessage<Call>("CallRequest");
const sendMessage = ingressMessage<{ call: Call; delay: string; time: string }>("SendRequest");
const sentMessage = ingressMessage<{ invocationId: string }>("SendResponse");
const resultMessage = ingressMessage<{ invocationId: string; output: Payload }>("Result");
const completionMessage = ingressMessage<{ awakeableId: string; value: Payload; failure: string }>(
  "CompleteAwakeableRequest",
);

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
  Status: { operation: INGRESS_OPERATIONS.status, answer: status },
  Cancel: { operation: INGRESS_OPERATIONS.cancel, answer: cancel },
  CompleteAwakeable: {
    operation: INGRESS_OPERATIONS.complete_awakeable,
    answer: completeAwakeable,
  },
  SendSignal: { operation: INGRESS_OPERATIONS.send_signal, answer: sendSignal },
  CompletePromise: { operation: INGRESS_OPERATIONS.complete_promise, answer: completePromise },
  PeekPromise: { operation: INGRESS_OPERATIONS.peek_promise, answer: peekPromise },
} satisfies Readonly<Record<string, { readonly operation: Operation; readonly answer: Method }>>;

function send(request: MethodRequest): Promise<UnaryAnswer> {
  const { call: sent = {}, ...start } = sendMessage.decode(request.received);
  const isTimed = (start.delay ?? start.time) !== undefined;
  const { headers } = request.request.exchange;
  return call(request, sent, isTimed ? start : { delay: findAsciiHeader(headers, METADATA.delay) });
}

async function call(
  { request, environment }: MethodRequest,
  named: Call,
  sending: Maybe<{ delay: string; time: string }> | undefined,
): Promise<UnaryAnswer> {
  const understood = understand(named, readCallMetadata(request.exchange.headers), environment);
  const mode = { isSend: sending !== undefined, delay: sending?.delay, time: sending?.time };
  const reply = await invokeHandler(
    request,
    { ...understood, ...mode, wayIn: "grpc" },
    environment,
  );
  const id = reply.invocationId;
  if (reply.kind === "submitted") return answer(sentMessage, { invocationId: id });
  return resultAnswer(reply, outputFormOf(understood.entry));
}

async function readResult(
  method: MethodRequest,
  kind: "attach-invocation" | "get-invocation-output",
): Promise<UnaryAnswer> {
  const invocationId = idOf(invocationMessage.decode(method.received), method.request);
  const reply = await ask(method, { kind, invocationId }, "read");
  switch (reply.kind) {
    case "result": {
      const target = reply.target ?? { service: "", handler: "" };
      return resultAnswer(reply, formOf(method.environment, target));
    }
    case "not-completed":
      throw new IngressError("INVOCATION_NOT_READY", "the invocation has not completed yet");
    default:
      throw unknownInvocation(invocationId);
  }
}

async function cancel(method: MethodRequest): Promise<UnaryAnswer> {
  const invocationId = idOf(invocationMessage.decode(method.received), method.request);
  const reply = await ask(method, { kind: "cancel-invocation", invocationId }, "complete");
  if (reply.kind === "not-found") throw unknownInvocation(invocationId);
  // Cancelling an invocation that has already ended succeeds too.
  return DONE;
}

async function completeAwakeable(method: MethodRequest): Promise<UnaryAnswer> {
  const { awakeableId: id = "", value, failure } = completionMessage.decode(method.received);
  const parsed = parseAwakeableId(id);
  if (!parsed.ok) {
    throw invalidArgument(`bad awakeable id '${id}': ${parsed.error}`);
  }
  const result = outcomeOf(value, failure, "awakeable");
  // The invocations that could wait for such an id have ended long ago.
  if (parsed.value.kind === "legacy") return DONE;
  const { invocationId, index: signal } = parsed.value;
  await ask(method, { kind: "append-signal", invocationId, signal, result }, "complete");
  return DONE;
}

function resultAnswer(reply: CallReply & { kind: "result" }, form: PayloadForm): UnaryAnswer {
  const { invocationId: id, result } = reply;
  if (result.kind === "failure") {
    return { headers: [], message: undefined, trailers: failureTrailers(reply, result.failure) };
  }
  return answer(resultMessage, { invocationId: id, output: packed(result.value, form) });
}
