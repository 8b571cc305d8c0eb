import { TOOL_REQUESTS } from "#base/tool-requests";
import type { AuditFacts, Fact } from "./facts.ts";

/** What the audit log says of a request for a service for tools, on either port. */
export function factsOfTool(
  service: string,
  request: Readonly<Record<string, unknown>>,
): AuditFacts {
  const { target = [], details = [] } = TOOL_REQUESTS.get(service)?.records ?? {};
  // Nothing has checked the request yet: `printFacts` leaves out what is no fact.
  const factOf = (name: string) => request[name] as Fact;
  const named = details.map((name) => [name.replace(/[A-Z]/g, "_$&").toLowerCase(), factOf(name)]);
  return { target: target.map(factOf), ...Object.fromEntries(named) };
}
