/**
 * Keeps a client's retry from running a call twice. A key prevents that only while the result is
 * retained, so a retry that may come after the retention joins its call, but never starts it.
 */
import type { InvocationId } from "#core/model/index";
import { isKeyOfOtherOwner } from "#core/model/security/tenant-of-call";
import type { CallCommand, CallContent, CallReply } from "#runtime/submit/enter-call";
import { findHeader } from "#runtime/submit/header-fields";
import { readIdStatus } from "#runtime/submit/id-status";
import { IngressError } from "#runtime/submit/ingress-error";
import { rethrowAsIngressError } from "#runtime/submit/routing-failure";
import type { RouteEnvironment } from "./http/environment.ts";
import { readInvocationProgress } from "./http/stage.ts";

/** The header has the milliseconds since the first try that a node may have accepted. */
export const RETRY_AGE_HEADER = "stet-retry-age";
/** A request may wait 30 s for a leader, and the retention can pass meanwhile. */
const ARRIVAL_MS_MAX = 35_000;

/** @throws IngressError if the header is there, and is not a whole number */
export function readNumberHeader(headers: readonly string[], name: string): number | undefined {
  const text = findHeader(headers, name);
  if (text === undefined) return undefined;
  if (/^\d+$/.test(text)) return Number(text);
  throw new IngressError("INVALID_ARGUMENT", `${name} must be a whole number`);
}

export function isLateRetry(ageMs: number | undefined, { request }: CallCommand): boolean {
  return ageMs !== undefined && ageMs + ARRIVAL_MS_MAX > request.retention.completionMs;
}

/** @throws IngressError `RETRY_TOO_LATE` if the call is unknown, or another owner has its key */
export async function joinEarlierTry(
  { request, mode }: CallCommand,
  environment: RouteEnvironment,
  caller: CallContent["caller"],
): Promise<CallReply> {
  const invocationId = request.id;
  const { isTaken, owner } = await readIdStatus(environment.leaders, invocationId).catch(
    (error: unknown) => rethrowAsIngressError(error, "read"),
  );
  const isForeign = owner !== undefined && isKeyOfOtherOwner(request, owner);
  if (mode === "send" || isForeign) {
    // Unlike the first query, this one enforces the token's restrictions.
    await readInvocationProgress(environment, invocationId);
    if (!isTaken || isForeign) throw tooLate(invocationId);
    const status = "previously-accepted";
    return { kind: "submitted", invocationId, executionTimeMs: undefined, status };
  }
  const reply = await environment.partitions
    .request(invocationId, { kind: "attach-invocation", invocationId }, caller)
    .catch((error: unknown) => rethrowAsIngressError(error, "read"));
  if (reply.kind !== "result") throw tooLate(invocationId);
  return reply;
}

function tooLate(id: InvocationId): IngressError {
  return new IngressError(
    "RETRY_TOO_LATE",
    `The call ${id} may have run, and its retention may have passed, so Stet refuses this retry. ` +
      "Check its effect, and give the handler a retention of five minutes or more",
  );
}
