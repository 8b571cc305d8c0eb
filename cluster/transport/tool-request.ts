import { ClusterError } from "#base/cluster-error";
import { explainIgnoredDryRunFlag, findIgnoredDryRunFlag } from "#base/dry-run";
import { decodeJson } from "#base/json-bytes";
import type { NodeRpcService } from "#base/service-table";
import { DEFAULT_REQUEST_BYTES_MAX, TOOL_REQUEST_SPECS } from "#base/tool-requests";

/** The JSON fields of a tool's request, not yet validated. */
export type ToolRequestFields = Readonly<Record<string, unknown>>;

/**
 * Parses the request of a tool or a joining node, and checks its size and any dry-run flag against
 * the service's declaration.
 *
 * @throws ClusterError `INVALID_REQUEST`
 */
export function readToolRequest({ name }: NodeRpcService, payload: Uint8Array): ToolRequestFields {
  const { hasDryRun, isLarge } = TOOL_REQUEST_SPECS.get(name) ?? {};
  if (payload.length > DEFAULT_REQUEST_BYTES_MAX && !isLarge) {
    const text =
      `${name} takes at most ${DEFAULT_REQUEST_BYTES_MAX} bytes, and got ` + `${payload.length}`;
    throw new ClusterError("INVALID_REQUEST", text);
  }
  const members = membersOf(payload);
  const isUnderstood = hasDryRun && typeof members["isDryRun"] === "boolean";
  const stray = findIgnoredDryRunFlag(members, isUnderstood ? "isDryRun" : undefined);
  if (stray === undefined) return members;
  const way = hasDryRun && '"isDryRun": true';
  throw new ClusterError("INVALID_REQUEST", explainIgnoredDryRunFlag(name, stray, way));
}

function membersOf(payload: Uint8Array): ToolRequestFields {
  try {
    return decodeJson<ToolRequestFields | null>(payload) ?? {};
  } catch {
    // Invalid JSON is left to the service, which refuses it if it reads its request.
    return {};
  }
}
