import {
  type AwakeableId,
  failureOf,
  type NotificationResult,
  parseAwakeableId,
} from "#core/model/index";
import {
  badPathShape,
  invalidArgument,
  methodNotAllowed,
  notFound,
} from "#runtime/submit/ingress-error";
import { rethrowAsIngressError } from "#runtime/submit/routing-failure";
import type { RouteEnvironment, RouteResponseOrPromise } from "./environment.ts";
import { type IngressRequest, readBodyThen } from "./ingress-request.ts";
import { emptyResponse } from "./responses.ts";

const SHAPE = "either /restate/awakeables/:id/resolve or /restate/awakeables/:id/reject";
/** Code of the failure that a rejected awakeable ends with. */
const REJECTED_CODE = 500;
const lossyUtf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Handles `POST /restate/a/{id}/resolve` and `/reject`. */
export function completeAwakeable(
  request: IngressRequest,
  environment: RouteEnvironment,
): RouteResponseOrPromise {
  const [, , text, verb] = request.segments;
  if (text === undefined || verb === undefined) throw badPathShape(SHAPE);
  if (verb !== "resolve" && verb !== "reject") throw notFound();
  if (request.exchange.method !== "POST") throw methodNotAllowed("POST");
  const id = parseId(text);
  return readBodyThen(request, (body) => {
    const result: NotificationResult =
      verb === "resolve"
        ? { kind: "success", value: body }
        : { kind: "failure", failure: failureOf(REJECTED_CODE, lossyUtf8.decode(body)) };
    return complete(id, result, environment);
  });
}

function parseId(text: string): AwakeableId {
  const parsed = parseAwakeableId(text);
  if (parsed.ok) return parsed.value;
  throw invalidArgument(`bad awakeable id '${text}': ${parsed.error}`);
}

function complete(
  id: AwakeableId,
  result: NotificationResult,
  { partitions }: RouteEnvironment,
): RouteResponseOrPromise {
  const accepted = emptyResponse(202);
  // Respond with 202 to an awakeable id in the legacy format, as to any unknown id, and do nothing.
  // Only invocations on unsupported protocol versions could wait for such an id.
  if (id.kind === "legacy") return accepted;
  const { invocationId, index: signal, rerunTag } = id;
  return partitions
    .request(invocationId, { kind: "append-signal", invocationId, signal, rerunTag, result })
    .then(
      () => accepted,
      (error: unknown) => rethrowAsIngressError(error, "complete"),
    );
}
