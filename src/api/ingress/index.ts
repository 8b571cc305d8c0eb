/**
 * The entry point for client requests: HTTP/1 and HTTP/2 on one port, the routes of the ingress
 * reference, and the OpenAPI description of each service.
 *
 * The ingress resolves targets against the registry, derives invocation ids, and sends each request
 * to the partition of its id. It keeps no state, and a client that disconnects cancels nothing. Its
 * owner passes it a `PartitionClient` that retries during leader elections, and must close the
 * ingress before that client.
 */

export type { BoundAddress, ListenAddress } from "#platform/listener/listening-sockets";
export { createCallSender } from "./caller.ts";
export type { DialInService } from "./http/environment.ts";
export { Ingress, type IngressLimits, type IngressOptions } from "./ingress.ts";
export type { FinishedRequest, IngressMetrics, RequestOutcome } from "./ingress-metrics.ts";
export type {
  OpenApiHandler,
  OpenApiOptions,
  OpenApiPayload,
  OpenApiService,
} from "./openapi.ts";
export { openApiOf } from "./openapi.ts";
export type { IngressStreamOptions } from "./streams/stream-options.ts";
