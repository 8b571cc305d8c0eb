/** The built-in gRPC methods, which every node serves whatever services are registered. */

import { setImmediate as nextTurn } from "node:timers/promises";
import type { Operation } from "#base/operation";
import type { ResponseGuard } from "#platform/listener/streamed-response";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import type { RouteEnvironment } from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";
import {
  authorizeDialIn,
  DIAL_IN_SERVICE,
  dialInIdentityOf,
  readResponsePieceHeaders,
} from "./dial-in.ts";
import { streamInvocationEvents } from "./follow.ts";
import { streamChangeFeed } from "./follow-changes.ts";
import type { GrpcFormat } from "./grpc-format.ts";
import { okTrailers } from "./grpc-status.ts";
import { checkHealth, HEALTH_SERVICE, watchHealth } from "./health.ts";
import { ingestRecords } from "./ingest.ts";
import { INGRESS_METHODS, INGRESS_SERVICE } from "./ingress-service.ts";
import type { OversizedMessageHandler } from "./message-stream.ts";
import type { UnaryMethodHandler } from "./method.ts";
import type { GrpcReflectionService } from "./reflection.ts";
import { ingestAsRestate, RESTATE_INGEST_PATH } from "./restate-ingest.ts";

/** The request, wire format and environment of one gRPC call. */
export interface GrpcCall {
  readonly request: IngressRequest;
  readonly format: GrpcFormat;
  readonly environment: RouteEnvironment;
}

/**
 * A method whose requests and responses are streams. It calls `read` when it is ready for requests.
 */
export type StreamingMethod = (
  call: GrpcCall,
  read: (onTooLarge?: OversizedMessageHandler) => AsyncGenerator<Uint8Array>,
  signal: AbortSignal,
  setGuard: (guard: ResponseGuard) => void,
) => AsyncIterable<Uint8Array>;

/**
 * A built-in method, either unary or streaming, with the operation that it needs permission for.
 */
export type BuiltInMethod = { readonly operation: Operation } & (
  | { readonly answer: UnaryMethodHandler }
  | { readonly stream: StreamingMethod }
);

const REFLECTION_SERVICES = [
  "grpc.reflection.v1.ServerReflection",
  "grpc.reflection.v1alpha.ServerReflection",
];

/** The built-in services, by the names that health checks and reflection use. */
export const BUILT_IN_SERVICES: readonly string[] = [
  INGRESS_SERVICE,
  HEALTH_SERVICE,
  ...REFLECTION_SERVICES,
];

const builtIn = BUILT_IN_SERVICES;
const { health, ingest: records, reflect: reflection, serve } = INGRESS_OPERATIONS;

const METHODS: Readonly<Record<string, BuiltInMethod>> = {
  [`/${INGRESS_SERVICE}/Ingest`]: {
    operation: records,
    stream: (call, read) => ingestRecords(read, call),
  },
  [`/${INGRESS_SERVICE}/Follow`]: {
    operation: INGRESS_OPERATIONS.follow,
    stream: (call, read, signal) => streamInvocationEvents(read(), call, signal),
  },
  [`/${INGRESS_SERVICE}/FollowChanges`]: {
    operation: INGRESS_OPERATIONS.follow_changes,
    stream: (call, read, signal) => streamChangeFeed(read(), call, signal),
  },
  [RESTATE_INGEST_PATH]: {
    operation: records,
    stream: (call, read) => ingestAsRestate(read(), call),
  },
  [`/${HEALTH_SERVICE}/Check`]: {
    operation: health,
    answer: async ({ received, environment }) => ({
      headers: [],
      message: checkHealth(received, { ...environment, builtIn }),
      trailers: okTrailers(),
    }),
  },
  [`/${HEALTH_SERVICE}/Watch`]: {
    operation: health,
    stream: ({ environment }, read, signal) =>
      watchHealth(read(), { ...environment, builtIn }, signal),
  },
  [`/${DIAL_IN_SERVICE}/Serve`]: {
    operation: serve,
    stream: (call, read, signal, setGuard) =>
      authorizeDialIn(call).carry(dialInIdentityOf(call.request), read(), signal, setGuard),
  },
  [`/${DIAL_IN_SERVICE}/Continue`]: {
    operation: serve,
    stream: (call, read) =>
      authorizeDialIn(call).takePiece(readResponsePieceHeaders(call.request), read()),
  },
  [`/${DIAL_IN_SERVICE}/Follow`]: {
    operation: serve,
    stream: (call, _, signal) => authorizeDialIn(call).follow(signal),
  },
};

export const BUILT_IN_METHODS: ReadonlyMap<string, BuiltInMethod> = new Map<string, BuiltInMethod>([
  ...Object.entries(METHODS),
  ...Object.entries(INGRESS_METHODS).map(
    ([name, method]) => [`/${INGRESS_SERVICE}/${name}`, method] as const,
  ),
  ...REFLECTION_SERVICES.map(
    (name) =>
      [`/${name}/ServerReflectionInfo`, { operation: reflection, stream: reflect }] as const,
  ),
]);

const reflections = new WeakMap<RouteEnvironment, GrpcReflectionService>();

/** Serves gRPC reflection. Few clients use it, so its module is loaded with the first request. */
async function* reflect(
  { environment }: GrpcCall,
  read: () => AsyncGenerator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  // The first request may just have loaded protobufjs, so calls get a turn before the next module.
  // Only the second of these waits until the sockets have been read.
  await nextTurn();
  await nextTurn();
  const { GrpcReflectionService } = await import("./reflection.ts");
  const answering = reflections.get(environment) ?? new GrpcReflectionService(environment, builtIn);
  reflections.set(environment, answering);
  for await (const received of read()) yield answering.answer(received);
}
