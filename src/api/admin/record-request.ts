import { isPublicOperation } from "#base/operation";
import type { Random } from "#base/random";
import type { HttpRequest } from "#platform/listener/http-server";
import { printAuditFields } from "#security/audit/audit-fields";
import type { AuditResponseInfo } from "#security/audit/audit-log";
import { NO_AUDIT } from "#security/audit/no-audit";
import type { Identity, RequestCredentials } from "#security/auth/identity";
import type { AllAdminServices } from "./admin-services.ts";
import { toAdminError } from "./error-mapping.ts";
import { restrictAdminServices } from "./limit-services.ts";
import { isDryRun } from "./read-request.ts";
import type { Route, RouteReply, RouteRequest } from "./route.ts";

const REQUEST_ID_BYTES = 12;
/** Matches the client-supplied request ids that are safe to write to a log. */
const REQUEST_ID = /^[\w.:+/=@-]{1,128}$/;

/**
 * Returns a request's id for the audit log: a valid `x-request-id` from the client or a proxy, or
 * else a random id.
 */
export function requestIdOf({ headers }: HttpRequest, random: Random): string {
  const given = headers["x-request-id"]?.toString() ?? "";
  if (REQUEST_ID.test(given)) return given;
  return Buffer.from(random.nextBytes(REQUEST_ID_BYTES)).toString("base64url");
}

/** Runs the route of an admitted request, and records the outcome in the audit log. */
export async function handleWithAudit(
  services: AllAdminServices,
  { route, identity, credentials }: Admitted,
  request: RouteRequest<unknown, unknown>,
): Promise<RouteReply> {
  const { audit = NO_AUDIT } = services;
  const { connection, requestId } = credentials;
  const handle = async () =>
    route.handle({ ...request, requestId }, restrictAdminServices(services, identity));
  const { operation, records } = route;
  // Write requests pass through the audit log even while it is off, because creating the first
  // token turns the log on and must be recorded.
  if (!audit.isOn && operation.access !== "change") return handle();
  const { target = [], ...details } =
    typeof records === "function" ? await records(request, services) : {};
  const event = {
    operation,
    // Public operations are not authenticated, so they have no identity.
    identity: isPublicOperation(operation) ? undefined : identity,
    ...printAuditFields({ ...details, target: [credentials.target, ...target] }),
    isDryRun: isDryRun(route, request),
    address: connection.remoteAddress,
    requestId,
  };
  return audit.record(event, handle, (outcome) =>
    "error" in outcome
      ? { error: toAdminError(outcome.error)?.code ?? "INTERNAL" }
      : endOf(route, outcome.value),
  );
}

interface Admitted {
  readonly route: Route;
  readonly identity: Identity;
  readonly credentials: RequestCredentials;
}

function endOf({ operation }: Route, { headers, recorded = {} }: RouteReply): AuditResponseInfo {
  const { details = {}, ...end } = recorded;
  // The `location` header ends with the id of the resource that the request has created.
  const created = operation.access === "change" && headers?.["location"]?.split("/").at(-1);
  return { ...end, ...printAuditFields({ target: [created || undefined], ...details }) };
}
