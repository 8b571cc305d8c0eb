/** Dispatches gRPC requests to the handlers of services and to built-in methods. */

import type { Contract } from "#api/contracts/index";
import { loadProtobufCodecs } from "#core/messages/message";
import type { IngressResponse } from "#platform/listener/server-exchange";
import type { ResponseGuard, StreamedResponse } from "#platform/listener/streamed-response";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError } from "#runtime/submit/ingress-error";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import type { RouteResponse } from "../http/environment.ts";
import {
  type IngressRequest,
  READ_ONLY_REQUEST_BYTES_MAX,
  readBodyThen,
} from "../http/ingress-request.ts";
import { retryWithLatestRegistry } from "../latest-registry.ts";
import {
  BUILT_IN_SERVICES,
  type BuiltInMethod,
  type GrpcCall,
  type StreamingMethod,
} from "./built-in-methods.ts";
import { callContractMethod, findContractMethodTarget } from "./call-contract.ts";
import { callHandlerAsMethod } from "./call-method.ts";
import { dialInHeaders } from "./dial-in.ts";
import { type GrpcFormat, grpcResponse, type UnaryResponse } from "./grpc-format.ts";
import { refusalTrailers } from "./grpc-status.ts";
import { HEALTH_SERVICE } from "./health.ts";
import { type MessageReadOptions, readUnaryMessage } from "./message-frame.ts";
import {
  type OversizedMessageHandler,
  readMessages,
  streamGrpcResponse,
} from "./message-stream.ts";
import type { UnaryMethodHandler } from "./method.ts";
import { findHandlerByGrpcName } from "./method-names.ts";
import { RESTATE_INGEST_PATH } from "./restate-ingest.ts";

const ENCODINGS = ["identity", "gzip"];
/** The gRPC status that clients and load balancers expect for an unknown method. */
const UNIMPLEMENTED = 12;

/** Handles a gRPC call with a built-in method or a handler. A refusal becomes a gRPC status. */
export async function answerGrpc(
  call: GrpcCall,
  builtIn: BuiltInMethod | undefined,
): Promise<RouteResponse> {
  const { request, format, environment } = call;
  try {
    if (request.path === RESTATE_INGEST_PATH && !environment.takesIngestion) {
      throw new IngressError("NOT_SUPPORTED", "ingress.ingestion-api.disable is set here");
    }
    if (builtIn !== undefined && "stream" in builtIn) return await openStream(call, builtIn.stream);
    const contract = builtIn ? undefined : environment.contracts?.find(request.segments[0] ?? "");
    const find = () =>
      contract === undefined ? findUnary(call, builtIn) : findOfContract(call, contract);
    const found = withLatestRegistry(call, find);
    const method = found instanceof Promise ? await found : found;
    await loadFor(request);
    const received = await readBodyThen(request, (body) => unpack(call, body));
    return grpcResponse(format, await method(received));
  } catch (error) {
    return refuse(call, error);
  }
}

function withLatestRegistry<T>(call: GrpcCall, find: () => T | Promise<T>): T | Promise<T> {
  try {
    const found = find();
    return found instanceof Promise
      ? found.catch((error) => retryWithLatestRegistry(error, call, find))
      : found;
  } catch (error) {
    return retryWithLatestRegistry(error, call, find);
  }
}

/**
 * Loads protobufjs for a gRPC request, unless the request is a health check, which does not need
 * it.
 */
async function loadFor({ segments }: IngressRequest): Promise<void> {
  if (segments[0] !== HEALTH_SERVICE) await loadProtobufCodecs();
}

/**
 * Handles the request message of a unary gRPC call. This function is looked up before the body is
 * read, since the body of a call to an unknown method may never end, or may have no message, as in
 * a load balancer's probe.
 */
type UnaryMethod = (received: Uint8Array) => UnaryResponse | Promise<UnaryResponse>;

function findUnary(
  call: GrpcCall,
  builtIn: Extract<BuiltInMethod, { readonly answer: UnaryMethodHandler }> | undefined,
): UnaryMethod {
  const { request, environment } = call;
  if (builtIn !== undefined) {
    // Retry with the latest registry if needed: the message may name a handler that this node's
    // copy still lacks.
    return (received) =>
      withLatestRegistry(call, () => builtIn.answer({ request, received, environment }));
  }
  const [service = "", name = ""] = request.segments;
  if (BUILT_IN_SERVICES.includes(service)) {
    throw new IngressError("NOT_SUPPORTED", `the method ${request.path} does not exist`);
  }
  const entry = findHandlerByGrpcName(environment.handlers, service, name);
  return (received) => callHandlerAsMethod(entry, { ...call, received });
}

function findOfContract(call: GrpcCall, contract: Contract): UnaryMethod {
  const target = findContractMethodTarget(contract, call.request, call.environment);
  return (received) => callContractMethod(target, { ...call, received });
}

function unpack(call: GrpcCall, body: Uint8Array): Uint8Array | Promise<Uint8Array> {
  return readUnaryMessage(bytesOf(call.format, body), bodyOptionsOf(call));
}

function bytesOf({ isText }: GrpcFormat, body: Uint8Array): Uint8Array {
  return isText ? Buffer.from(Buffer.from(body).toString("latin1"), "base64") : body;
}

function bodyOptionsOf({ request, environment }: GrpcCall): MessageReadOptions {
  const encoding = findHeader(request.exchange.headers, "grpc-encoding");
  const { requestBytesMax: most } = environment;
  const isRead = request.operation?.access === "read";
  return { encoding, bytesMax: isRead ? Math.min(most, READ_ONLY_REQUEST_BYTES_MAX) : most };
}

/**
 * Converts an `IngressError` to a gRPC response.
 * @throws any error that is not an `IngressError`, since that is a server bug
 */
function refuse({ request, format }: GrpcCall, error: unknown): IngressResponse {
  if (!(error instanceof IngressError)) throw error;
  const isPathUnknown =
    (error.code === "SERVICE_NOT_FOUND" || error.code === "HANDLER_NOT_FOUND") &&
    !BUILT_IN_SERVICES.includes(request.segments[0] ?? "");
  return grpcRefusalResponse(format, error, {
    headers: [...encodingHeaders(request), ...(error.status === 429 ? error.headers : [])],
    status: isPathUnknown ? UNIMPLEMENTED : undefined,
  });
}

/** Builds the gRPC response that reports a refusal as a status. */
export function grpcRefusalResponse(
  format: GrpcFormat,
  error: IngressError,
  {
    headers = [],
    status,
  }: { readonly headers?: readonly string[]; readonly status?: number | undefined } = {},
): IngressResponse {
  const trailers = refusalTrailers(error.code, error.message, {
    status,
    headers: error.headers,
    budget: error.budget,
  });
  return grpcResponse(format, { headers, message: undefined, trailers });
}

/** Lists the supported compressions if the client uses an unsupported one. */
function encodingHeaders({ exchange }: IngressRequest): readonly string[] {
  const encoding = findHeader(exchange.headers, "grpc-encoding") ?? "identity";
  return ENCODINGS.includes(encoding) ? [] : ["grpc-accept-encoding", ENCODINGS.join(",")];
}

/**
 * Starts a streaming gRPC method, and returns its streamed response.
 * @throws IngressError as a rejection, if the request cannot be read
 */
async function openStream(call: GrpcCall, method: StreamingMethod): Promise<StreamedResponse> {
  const { request, format, environment } = call;
  await loadFor(request);
  const budget = environment.bodyBudgetOf(request.exchange.target);
  const options = { ...bodyOptionsOf(call), budget };
  // For gRPC-Web, read the whole request body first, since those clients send all of it before they
  // read the response.
  const parts = format.isWeb
    ? inOnePart(bytesOf(format, await readBodyThen(request, (body) => body)))
    : request.exchange.readParts();
  const read = (onTooLarge?: OversizedMessageHandler) =>
    readMessages(parts, { ...options, onTooLarge });
  const headers = [...dialInHeaders(call), ...encodingHeaders(request)];
  let guard: ResponseGuard | undefined;
  const setGuard = (given: ResponseGuard): void => {
    guard = given;
  };
  const answer = (signal: AbortSignal) => {
    const { pass, operation } = request;
    const { authorizer } = environment;
    if (pass === undefined || authorizer === undefined) return method(call, read, signal, setGuard);
    // Each ingested record counts as one call against the token's rate.
    const paced: typeof read = (onTooLarge) =>
      authorizer.pace(read(onTooLarge), pass.identity, signal);
    const reader = operation === INGRESS_OPERATIONS.ingest ? paced : read;
    return pass.watch(method(call, reader, signal, setGuard));
  };
  const response = streamGrpcResponse(format, answer, headers);
  // Only a dial-in sets a guard, and it cannot use gRPC-Web, which has no trailers.
  const mayGuard = request.operation === INGRESS_OPERATIONS.serve && !format.isWeb;
  return mayGuard ? { ...response, whenSendable: (hasRest) => guard?.(hasRest) } : response;
}

async function* inOnePart(body: Uint8Array): AsyncGenerator<Uint8Array> {
  yield body;
}
