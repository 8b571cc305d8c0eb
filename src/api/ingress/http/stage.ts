/** The status route, which reports the stage of an invocation that was started earlier. */

import type { InvocationId } from "#core/model/index";
import type { IngressResponse } from "#platform/listener/server-exchange";
import type { InvocationProgress } from "#runtime/partition/index";
import { IngressError } from "#runtime/submit/ingress-error";
import { rethrowAsIngressError } from "#runtime/submit/routing-failure";
import type { RouteEnvironment } from "./environment.ts";
import { jsonResponse } from "./responses.ts";

/**
 * Queries the partition for an invocation's progress. Resolves to undefined if the invocation does
 * not exist.
 */
export function readInvocationProgress(
  { partitions }: Pick<RouteEnvironment, "partitions">,
  invocationId: InvocationId,
): Promise<InvocationProgress | undefined> {
  return partitions
    .progress({ invocationId, known: undefined })
    .catch((error: unknown) => rethrowAsIngressError(error, "read"));
}

/** Responds with the stage of an invocation: created, started or completed. */
export async function answerWithInvocationStage(
  id: InvocationId,
  environment: RouteEnvironment,
): Promise<IngressResponse> {
  const progress = await readInvocationProgress(environment, id);
  if (progress === undefined)
    throw new IngressError("INVOCATION_NOT_FOUND", "invocation not found");
  const answer = jsonResponse(stageOf(progress));
  return { ...answer, headers: ["x-restate-id", id, ...answer.headers] };
}

function stageOf({ state, hasStarted, failure }: InvocationProgress): object {
  if (state !== "completed")
    return { stage: hasStarted ? "started" : "created", paused: state === "paused" || undefined };
  if (failure === undefined) return { stage: "completed" };
  const { code, message, metadata, stacktrace } = failure;
  const error = {
    code,
    message,
    ...(metadata === undefined ? {} : { metadata: Object.fromEntries(metadata) }),
    ...(stacktrace === undefined ? {} : { stacktrace }),
  };
  return { stage: "completed", error };
}
