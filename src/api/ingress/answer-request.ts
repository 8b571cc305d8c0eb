import type { IngressResponse, ServerExchange } from "#platform/listener/server-exchange";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError, methodNotAllowed } from "#runtime/submit/ingress-error";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { admitRequest } from "./admit-request.ts";
import { answerGrpc, grpcRefusalResponse } from "./grpc/answer-grpc.ts";
import { BUILT_IN_METHODS } from "./grpc/built-in-methods.ts";
import { grpcFormatOf } from "./grpc/grpc-format.ts";
import type { RouteEnvironment, RouteResponseOrPromise } from "./http/environment.ts";
import { findHttpRoute } from "./http/find-http-route.ts";
import type { IngressRequest } from "./http/ingress-request.ts";
import { ingressErrorResponse } from "./http/responses.ts";
import type { HttpRoute } from "./http/restate-routes.ts";
import { retryWithLatestRegistry } from "./latest-registry.ts";
import { answerLink, isLinkRequest } from "./links/answer-link.ts";
import { isMcpPath } from "./mcp/mcp-path.ts";

/**
 * Handles a request in the protocol that its content type names. The request's operation is
 * determined before any work is done for it.
 *
 * @throws IngressError synchronously or as a rejection
 */
export function answerRequest(
  request: IngressRequest,
  environment: RouteEnvironment,
): RouteResponseOrPromise {
  if (isLinkRequest(request)) return answerLink(request, environment);
  if (isMcpPath(request.segments, environment)) {
    return import("./mcp/answer-mcp.ts").then(({ answerMcp }) => answerMcp(request, environment));
  }
  const format = grpcFormatOf(findHeader(request.exchange.headers, "content-type"));
  if (format === undefined) {
    const route = findHttpRoute(request.segments, environment.handlers);
    const { operation } = route;
    request.operation = operation;
    const { authorizer } = environment;
    if (authorizer === undefined) return answerHttp(route, request, environment);
    const answer = (allowed: RouteEnvironment) => answerHttp(route, request, allowed);
    return admitRequest(request, authorizer, environment, { operation, answer });
  }
  if (request.exchange.method !== "POST") throw methodNotAllowed("POST");
  if (request.exchange.httpVersion === 1 && !format.isWeb) {
    const text = "gRPC needs HTTP/2; over HTTP/1.1 there is gRPC-Web, or plain JSON";
    throw new IngressError("NOT_SUPPORTED", text);
  }
  const method = BUILT_IN_METHODS.get(request.path);
  const { operation } = method ?? { operation: INGRESS_OPERATIONS.call };
  request.operation = operation;
  const { authorizer } = environment;
  if (authorizer === undefined) return answerGrpc({ request, format, environment }, method);
  const answer = (allowed: RouteEnvironment) =>
    answerGrpc({ request, format, environment: allowed }, method);
  return admitRequest(request, authorizer, environment, { operation, answer });
}

/**
 * Runs an HTTP route, and retries it with the latest registry if its handler is unknown. That is
 * safe because routes look up their handler synchronously, before they read the body.
 */
function answerHttp(
  route: HttpRoute,
  request: IngressRequest,
  environment: RouteEnvironment,
): RouteResponseOrPromise {
  try {
    return route.answer(request, environment);
  } catch (error) {
    return retryWithLatestRegistry(error, { request, environment }, () =>
      route.answer(request, environment),
    );
  }
}

/** Builds the error response for a refused request, in the client's protocol. */
export function buildRefusalResponse(
  { headers, httpVersion }: Pick<ServerExchange, "headers" | "httpVersion">,
  error: IngressError,
): IngressResponse {
  const format = grpcFormatOf(findHeader(headers, "content-type"));
  const isHeard = format !== undefined && (httpVersion === 2 || format.isWeb);
  if (!isHeard) return ingressErrorResponse(error);
  return grpcRefusalResponse(format, error, { headers: error.status === 429 ? error.headers : [] });
}
