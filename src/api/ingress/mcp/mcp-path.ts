/** The paths of the MCP route. This is the only file of the folder that a start loads. */
import { MCP_SERVICE } from "#core/model/tools";
import type { RouteEnvironment } from "../http/environment.ts";

export const WELL_KNOWN = ".well-known";
/** The second segment of the path of a protected resource's metadata (RFC 9728). */
export const RESOURCE_METADATA = "oauth-protected-resource";

export function isMcpPath(segments: readonly string[], { handlers }: RouteEnvironment): boolean {
  if (segments[0] === WELL_KNOWN) {
    return segments[1] === RESOURCE_METADATA && segments[2] === MCP_SERVICE;
  }
  if (segments[0] !== MCP_SERVICE) return false;
  // A registered service of that name keeps its paths. No handler's name begins with @.
  const isOfRoute = segments.length <= 2 && (segments[1] ?? "@").startsWith("@");
  return isOfRoute || handlers.service(MCP_SERVICE) === undefined;
}
