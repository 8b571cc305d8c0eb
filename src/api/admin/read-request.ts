/** Reads a request's query and body, according to its route's declaration. */
import { explainIgnoredDryRunFlag, findIgnoredDryRunFlag } from "#base/dry-run";
import { isPublicOperation } from "#base/operation";
import { awaitFirstBodyTimeSlice, UNTHROTTLED_BODY_BYTES } from "#platform/listener/body-throttle";
import type { HttpRequest } from "#platform/listener/http-server";
import { AdminError } from "./admin-error.ts";
import { BODY_SIZE_LIMITS, type BodyReservation, nodeBusyError } from "./body-size.ts";
import { readBody } from "./exchange.ts";
import { parseBody, parseQuery, parseUnexpectedBody } from "./request-body.ts";
import type { Route, RouteRequest } from "./route.ts";

type Read = Pick<RouteRequest<unknown, unknown>, "query" | "body">;

/**
 * Reads and validates a request's query string and body.
 * @throws AdminError if the request is invalid or too large, or the node is busy
 */
export async function readRequest(
  request: HttpRequest,
  route: Route,
  { search, hold }: { readonly search: string; readonly hold: BodyReservation },
): Promise<Read> {
  // Large read requests wait in a queue to be parsed. Write requests skip it: they come from
  // trusted roles, and must not wait behind requests that any client can send.
  const takesTurns = route.operation.access !== "change";
  if (takesTurns && search.length > UNTHROTTLED_BODY_BYTES) await waitInLine(route);
  const parameters = new URLSearchParams(search);
  refuseStrayDryRun(route, "headers", request.headers);
  refuseStrayDryRun(
    route,
    "query",
    [...parameters].map(([name, value]) => ({ [name]: value })),
  );
  const query = parseQuery(route, parameters);
  if (route.method === "GET") {
    request.resume();
    return { query, body: undefined };
  }
  const { bytesMax } = BODY_SIZE_LIMITS[route.bodySize];
  const bytes = await readBody(request, { bytesMax, hold, takesTurns });
  if (route.takes === "bytes") return { query, body: bytes };
  if (takesTurns && bytes.length > UNTHROTTLED_BODY_BYTES) await waitInLine(route);
  const inspect = (json: unknown) => refuseStrayDryRun(route, "body", json);
  if (route.body === undefined) {
    inspect(parseUnexpectedBody(bytes));
    return { query, body: undefined };
  }
  const raw = { contentType: request.headers["content-type"], bytes };
  return { query, body: await parseBody(route, raw, inspect) };
}

async function waitInLine({ operation }: Route): Promise<void> {
  const turn = awaitFirstBodyTimeSlice(isPublicOperation(operation));
  if (turn === undefined) throw nodeBusyError();
  await turn;
}

/** True if the route supports a dry run and the request selects it. */
export function isDryRun({ dryRun }: Route, read: Read): boolean {
  if (dryRun === undefined) return false;
  return (read[dryRun.in] as Readonly<Record<string, unknown>>)[dryRun.as] === true;
}

function refuseStrayDryRun(
  { dryRun, operation }: Route,
  source: "headers" | keyof Read,
  members: unknown,
): void {
  const stray = findIgnoredDryRunFlag(members, dryRun?.in === source ? dryRun.as : undefined);
  if (stray === undefined) return;
  const way =
    dryRun &&
    (dryRun.in === "body" ? `"${dryRun.as}": true in the body` : `${dryRun.as}=true in the query`);
  throw new AdminError("INVALID_ARGUMENT", explainIgnoredDryRunFlag(operation.name, stray, way));
}
