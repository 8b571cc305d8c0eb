/** Types and helpers shared by the methods of built-in services. */

import type { ProtoMessage } from "#core/messages/message";
import type { InvocationId } from "#core/model/index";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import type { PartitionReply, PartitionRequest } from "#runtime/partition/index";
import { type RetryAdviceKind, rethrowAsIngressError } from "#runtime/submit/routing-failure";
import type { RouteEnvironment } from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";
import type { UnaryResponse } from "./grpc-format.ts";
import { okTrailers } from "./grpc-status.ts";

export interface BuiltInMethodRequest {
  readonly request: IngressRequest;
  readonly received: Uint8Array;
  readonly environment: RouteEnvironment;
}

/**
 * Handles a unary request. It refuses a request by throwing or rejecting with an `IngressError`.
 */
export type UnaryMethodHandler = (request: BuiltInMethodRequest) => Promise<UnaryResponse>;

/** Sends a request to the partition of an invocation. */
export function sendPartitionRequest(
  { request: { exchange }, environment }: Omit<BuiltInMethodRequest, "received">,
  request: Extract<PartitionRequest, { readonly invocationId: InvocationId }>,
  operation: RetryAdviceKind,
): Promise<PartitionReply> {
  return environment.partitions
    .request(request.invocationId, request, exchange)
    .catch((error: unknown) => rethrowAsIngressError(error, operation));
}

/** Builds a successful response with a message. */
export function okUnaryResponse<T>(message: ProtoMessage<T>, fields: Partial<T>): UnaryResponse {
  return { headers: [], message: message.encode(fields), trailers: okTrailers() };
}

/** A successful response with an empty message. */
export const EMPTY_OK_RESPONSE: UnaryResponse = {
  headers: [],
  message: EMPTY_BODY,
  trailers: okTrailers(),
};
