import { TOOL_REQUEST_SPECS } from "#base/tool-requests";
import type { AuditFields, AuditValue } from "./audit-fields.ts";

/**
 * Returns the audit fields for a cluster management request from a `stet` command, on the admin
 * port or the node port.
 */
export function toolAuditFields(
  service: string,
  request: Readonly<Record<string, unknown>>,
): AuditFields {
  const { target = [], details = [] } = TOOL_REQUEST_SPECS.get(service)?.records ?? {};
  // The request is not validated yet. `printAuditFields` omits values of the wrong type.
  const fieldOf = (name: string) => request[name] as AuditValue;
  const named = details.map((name) => [name.replace(/[A-Z]/g, "_$&").toLowerCase(), fieldOf(name)]);
  return { target: target.map(fieldOf), ...Object.fromEntries(named) };
}
