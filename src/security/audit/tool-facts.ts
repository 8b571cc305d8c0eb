import { TOOL_REQUESTS } from "#base/tool-requests";
import type { AuditFacts, Fact } from "./facts.ts";

/** Returns the audit fields for a request to a tool service, on either port. */
export function factsOfTool(
  service: string,
  request: Readonly<Record<string, unknown>>,
): AuditFacts {
  const { target = [], details = [] } = TOOL_REQUESTS.get(service)?.records ?? {};
  // The request is not validated yet. `printFacts` omits values of the wrong type.
  const factOf = (name: string) => request[name] as Fact;
  const named = details.map((name) => [name.replace(/[A-Z]/g, "_$&").toLowerCase(), factOf(name)]);
  return { target: target.map(factOf), ...Object.fromEntries(named) };
}
