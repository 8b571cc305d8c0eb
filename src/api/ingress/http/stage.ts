/** Status: how far an invocation that was started earlier has come. */

import type { InvocationId } from "#core/model/index";
import type { IngressResponse } from "#platform/listener/server-exchange";
import type { InvocationProgress } from "#runtime/partition/index";
import { IngressError } from "#runtime/submit/ingress-error";
import { refuseRoutingFailure } from "#runtime/submit/routing-failure";
import type { RouteEnvironment } from "./environment.ts";
import { jsonResponse } from "./responses.ts";

/** Asks the partition what an invocation does; undefined if there is none. */
export function readProgress(
  { partitions }: Pick<RouteEnvironment, "partitions">,
  invocationId: InvocationId,
): Promise<InvocationProgress | undefined> {
  return partitions
    .progress({ invocationId, known: undefined })
    .catch((error: unknown) => refuseRoutingFailure(error, "read"));
}

/** Answers whether an invocation has begun, and has ended. */
export async function answerWithStage(
  id: InvocationId,
  environment: RouteEnvironment,
): Promise<IngressResponse> {
  const progress = await readProgress(environment, id);
  if (progress === undefined)
    throw new IngressError("INVOCATION_NOT_FOUND", "invocation not found");
  const answer = jsonResponse(stageOf(progress));
  return { ...answer, headers: ["x-restate-id", id, ...answer.headers] };
}

function stageOf({ state, hasStarted, failure }: InvocationProgress): object {
  if (state !== "completed") return { stage: hasStarted ? "started" : "created" };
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
