/** Methods of contracts: `/acme.v1.Greeter/Greet` calls the handler `greet` of `Greeter`. */

import {
  type Contract,
  type ContractMethod,
  findHandlerName,
  type MessageEncodings,
} from "#api/contracts/index";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import type { HandlerCache, HandlerEntry, ServiceEntry } from "#runtime/calls/handler-cache";
import type { CallReply } from "#runtime/submit/enter-call";
import {
  handlerNotFound,
  IngressError,
  invalidArgument,
  serviceNotFound,
} from "#runtime/submit/ingress-error";
import type { RouteEnvironment } from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";
import { type GrpcCallWithMessage, readHandlerCallOptions } from "./call-method.ts";
import type { UnaryResponse } from "./grpc-format.ts";
import { failureTrailers, okTrailers, refusalTrailers } from "./grpc-status.ts";
import { invokeHandler, type ResolvedGrpcCall } from "./invoke-handler.ts";
import { inputPayloadFormOf, outputPayloadFormOf } from "./payload-form.ts";

/** A method of a contract, and the handler that it maps to. */
export interface ContractMethodTarget {
  readonly method: ContractMethod;
  readonly entry: HandlerEntry;
}

/**
 * Resolves a path to a method and its handler, before the message is read.
 *
 * @throws IngressError
 */
export function findContractMethodTarget(
  contract: Contract,
  { path, segments }: IngressRequest,
  { handlers }: RouteEnvironment,
): ContractMethodTarget {
  const { service: name, protobufService } = contract.stored;
  const [, methodName = ""] = segments;
  const method = contract.methods().find(methodName);
  if (method === undefined) {
    const text = `the contract ${protobufService} has no method '${methodName}'`;
    throw new IngressError("NOT_SUPPORTED", text);
  }
  if (method.isStreaming) {
    const text = `${path} is a method with a stream, which handlers cannot serve`;
    throw new IngressError("NOT_SUPPORTED", `${text}; offer one with one request and one answer`);
  }
  const service = handlers.service(name);
  if (service === undefined) throw serviceNotFound(name);
  const entry = handlerOf(handlers, service, methodName);
  if (entry === undefined) throw handlerNotFound(name, methodName);
  return { method, entry };
}

/**
 * Caches the handler that each contract method maps to. It cannot go stale, because its key, the
 * `ServiceEntry`, is replaced whenever the service's handlers change.
 */
const found = new WeakMap<ServiceEntry, Map<string, HandlerEntry>>();

function handlerOf(
  handlers: HandlerCache,
  service: ServiceEntry,
  method: string,
): HandlerEntry | undefined {
  const known = found.get(service) ?? new Map<string, HandlerEntry>();
  found.set(service, known);
  const before = known.get(method);
  if (before !== undefined) return before;
  const name = findHandlerName(handlers.handlerNames(service.name), method);
  const entry = name === undefined ? undefined : handlers.handler(service, name);
  if (entry !== undefined) known.set(method, entry);
  return entry;
}

/**
 * Calls the handler with a message that is already unframed and decompressed.
 *
 * @throws IngressError
 */
export async function callContractMethod(
  { method, entry }: ContractMethodTarget,
  { request, received, format, environment }: GrpcCallWithMessage,
): Promise<UnaryResponse> {
  const metadata = readHandlerCallOptions(request.exchange.headers);
  const isBinaryInside = inputPayloadFormOf(entry) === "bytes";
  const { payload, key } = readRequest(method, received, {
    isJson: format.isJson,
    isBinaryInside,
  });
  const call: ResolvedGrpcCall = {
    ...metadata,
    wayIn: "contract",
    entry,
    key: chooseKey(metadata.key, entry.plainTarget.serviceType === "service" ? undefined : key),
    payload: isInputNeeded(method, entry) ? payload : EMPTY_BODY,
    sentJson: format.isJson ? received : EMPTY_BODY,
  };
  if (call.key === undefined && method.key !== undefined) requireKey(method, entry);
  const reply = await invokeHandler(request, call, environment);
  return answerOf(reply, method, {
    isJson: format.isJson,
    isBinaryInside: outputPayloadFormOf(entry) === "bytes",
  });
}

function readRequest(
  method: ContractMethod,
  received: Uint8Array,
  forms: MessageEncodings,
): ReturnType<ContractMethod["readRequest"]> {
  try {
    return method.readRequest(received, forms);
  } catch (error) {
    throw invalidArgument(`the message is no ${method.inputType}: ${(error as Error).message}`);
  }
}

/**
 * Returns false if the handler takes no input, or if the message has no fields and the handler's
 * input is optional.
 */
function isInputNeeded({ hasInput }: ContractMethod, { resolved }: HandlerEntry): boolean {
  return resolved.inputRules.some(
    (rule) => rule.kind === "content-type" && (hasInput || rule.bodyRequired),
  );
}

function chooseKey(named: string | undefined, held: string | undefined): string | undefined {
  if (named === undefined || held === undefined || named === held) return named ?? held;
  const text = `the key is '${held}' in the message and '${named}' in the metadata; leave one out`;
  throw invalidArgument(text);
}

function requireKey({ inputType, key }: ContractMethod, { plainTarget }: HandlerEntry): void {
  const { service, serviceType } = plainTarget;
  if (serviceType === "service") return;
  const text = `'${service}' has one instance per key: name it in '${key}' of ${inputType}`;
  throw invalidArgument(text);
}

function answerOf(
  reply: CallReply,
  method: ContractMethod,
  forms: MessageEncodings,
): UnaryResponse {
  const { invocationId } = reply;
  const headers = ["x-restate-id", invocationId];
  if (reply.kind === "submitted") {
    const message = forms.isJson ? Buffer.from("{}") : EMPTY_BODY;
    return { headers, message, trailers: okTrailers() };
  }
  const { result } = reply;
  if (result.kind === "failure") {
    const trailers = failureTrailers(reply, result.failure);
    return { headers, message: undefined, trailers };
  }
  try {
    const message = method.writeResult(result.value, forms);
    return { headers, message, trailers: okTrailers() };
  } catch (error) {
    const reason = `the result of ${invocationId} is no ${method.outputType}`;
    const text = `${reason}: ${(error as Error).message}`;
    const trailers = refusalTrailers("RESULT_AGAINST_CONTRACT", text, { id: invocationId });
    return { headers, message: undefined, trailers };
  }
}
