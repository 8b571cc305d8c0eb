/** Reads query and body of a request, as far as its route has declared that it takes them. */
import { explainStrayDryRun, findStrayDryRun } from "#base/dry-run";
import { isForAnyone } from "#base/operation";
import { FREE_BYTES, joinLine } from "#platform/listener/body-turns";
import type { HttpRequest } from "#platform/listener/http-server";
import { AdminError } from "./admin-error.ts";
import { BODY_SIZES, type BodyHold, busy } from "./body-size.ts";
import { readBody } from "./exchange.ts";
import { parseBody, parseQuery, parseUnwanted } from "./request-body.ts";
import type { Route, RouteRequest } from "./route.ts";

type Read = Pick<RouteRequest<unknown, unknown>, "query" | "body">;

/** @throws AdminError */
export async function readRequest(
  request: HttpRequest,
  route: Route,
  { search, hold }: { readonly search: string; readonly hold: BodyHold },
): Promise<Read> {
  // Changes are for trusted roles, and must not wait behind what anyone can send.
  const takesTurns = route.operation.access !== "change";
  if (takesTurns && search.length > FREE_BYTES) await waitInLine(route);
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
  const { bytesMax } = BODY_SIZES[route.bodySize];
  const bytes = await readBody(request, { bytesMax, hold, takesTurns });
  if (route.takes === "bytes") return { query, body: bytes };
  if (takesTurns && bytes.length > FREE_BYTES) await waitInLine(route);
  const look = (json: unknown) => refuseStrayDryRun(route, "body", json);
  if (route.body === undefined) {
    look(parseUnwanted(bytes));
    return { query, body: undefined };
  }
  const raw = { contentType: request.headers["content-type"], bytes };
  return { query, body: await parseBody(route, raw, look) };
}

async function waitInLine({ operation }: Route): Promise<void> {
  const turn = joinLine(isForAnyone(operation));
  if (turn === undefined) throw busy();
  await turn;
}

/** Whether a request asks for the dry run that its route has. */
export function isDryRun({ dryRun }: Route, read: Read): boolean {
  if (dryRun === undefined) return false;
  return (read[dryRun.in] as Readonly<Record<string, unknown>>)[dryRun.as] === true;
}

function refuseStrayDryRun(
  { dryRun, operation }: Route,
  place: "headers" | keyof Read,
  members: unknown,
): void {
  const stray = findStrayDryRun(members, dryRun?.in === place ? dryRun.as : undefined);
  if (stray === undefined) return;
  const way =
    dryRun &&
    (dryRun.in === "body" ? `"${dryRun.as}": true in the body` : `${dryRun.as}=true in the query`);
  throw new AdminError("INVALID_ARGUMENT", explainStrayDryRun(operation.name, stray, way));
}
