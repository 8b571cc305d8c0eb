/** The cancel route. */
import type { InvocationId } from "#core/model/index";
import type { IngressResponse } from "#platform/listener/server-exchange";
import { IngressError } from "#runtime/submit/ingress-error";
import { rethrowAsIngressError } from "#runtime/submit/routing-failure";
import { isPublicHandler } from "../guards/public-handler.ts";
import type { RouteEnvironment } from "./environment.ts";
import type { IngressRequest } from "./ingress-request.ts";
import { emptyResponse } from "./responses.ts";
import { readInvocationProgress } from "./stage.ts";

/**
 * Answers when the cancellation is durable. It leaves an invocation alone that has had one, since
 * clients retry this request, and a second cancellation would interrupt the handler's clean-up.
 */
export async function answerCancel(
  invocationId: InvocationId,
  request: IngressRequest,
  environment: RouteEnvironment,
): Promise<IngressResponse> {
  request.auditDetails = { invocation: invocationId };
  // This query enforces the token's limits, which the query of links does not know.
  await requirePublicInvocation(invocationId, environment, notFound);
  if (await isCancelled(invocationId, environment)) return emptyResponse(202);
  const reply = await environment.partitions
    .request(invocationId, { kind: "cancel-invocation", invocationId }, request.exchange)
    .catch((error: unknown) => rethrowAsIngressError(error, "complete"));
  if (reply.kind !== "not-found") return emptyResponse(202);
  throw notFound();
}

/** @throws IngressError unless the invocation exists, and is one of a public handler */
export async function requirePublicInvocation(
  invocationId: InvocationId,
  environment: RouteEnvironment,
  missing: (id: InvocationId) => IngressError,
): Promise<void> {
  const progress = await readInvocationProgress(environment, invocationId);
  if (progress === undefined) throw missing(invocationId);
  if (isPublicHandler(environment.handlers, progress.target)) return;
  const text = 'the invoked handler is not public. Use "stet invocations cancel"';
  throw new IngressError("SERVICE_NOT_PUBLIC", text);
}

function notFound(): IngressError {
  return new IngressError("INVOCATION_NOT_FOUND", "invocation not found");
}

async function isCancelled(invocationId: InvocationId, environment: RouteEnvironment) {
  const status = await environment.links
    ?.inspect({ invocationId, signal: undefined, promise: undefined })
    .catch((error: unknown) => rethrowAsIngressError(error, "read"));
  return status?.cancelledAtMs !== undefined;
}
