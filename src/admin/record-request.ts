import { isDryRun, namesIn } from "#audit/names-in";
import { NO_AUDIT } from "#audit/no-audit";
import type { Random } from "#base/random";
import type { Credentials, Identity } from "#gate/identity";
import type { HttpRequest } from "#listener/http-server";
import type { AdminServices } from "./admin-services.ts";
import { toAdminError } from "./error-mapping.ts";
import { servicesFor } from "./limit-services.ts";
import type { Route, RouteReply, RouteRequest } from "./route.ts";

const REQUEST_ID_BYTES = 12;
/** Ids of clients that can stand in a log. */
const REQUEST_ID = /^[\w.:+/=@-]{1,128}$/;

/** What a request is called in the audit log: as its client or proxy says, or by a new name. */
export function requestIdOf({ headers }: HttpRequest, random: Random): string {
  const given = headers["x-request-id"]?.toString() ?? "";
  if (REQUEST_ID.test(given)) return given;
  return Buffer.from(random.nextBytes(REQUEST_ID_BYTES)).toString("base64url");
}

/** Has a route answer a request that was let in, and the audit log say how that ended. */
export async function answerRecorded(
  services: AdminServices,
  { route, identity, credentials }: Admitted,
  request: RouteRequest<unknown, unknown>,
): Promise<RouteReply> {
  const { audit = NO_AUDIT } = services;
  const handle = async () => route.handle(request, servicesFor(services, identity));
  // The first token turns the log on, and is in it.
  if (!audit.isOn && route.operation.access !== "change") return handle();
  const { body, query } = request;
  // What only shows what would happen changes nothing.
  const access = isDryRun(body) || isDryRun(query) ? "read" : route.operation.access;
  const operation = { ...route.operation, access };
  const { connection, requestId } = credentials;
  // Other members of a query may be words of a search, which can quote payloads.
  const { ids } = (query ?? {}) as { readonly ids?: unknown };
  const names = [credentials.target, namesIn(ids), namesIn(body)];
  const target = names.filter(Boolean).join("/") || undefined;
  const event = { operation, identity, target, address: connection.remoteAddress, requestId };
  return audit.record(event, handle, (outcome) =>
    "error" in outcome
      ? { error: toAdminError(outcome.error)?.code ?? "INTERNAL" }
      : { target: createdBy(outcome.value) },
  );
}

interface Admitted {
  readonly route: Route;
  readonly identity: Identity;
  readonly credentials: Credentials;
}

/** Id of what a request has created. */
function createdBy({ headers }: RouteReply): string | undefined {
  return headers?.["location"]?.split("/").at(-1);
}
