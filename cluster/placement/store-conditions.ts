/**
 * Lets health say why a node cannot start on its store. Such a node sends no report, since one
 * without replicas would tell the others that it has none.
 */
import type { ClusterConditionCode } from "#base/condition-table";
import type { Condition } from "#base/conditions";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeCalls } from "#transport";

const SERVICE = "cluster.store-conditions";
const CODES = new Set<string>([
  "STORE_DAMAGED",
  "STORE_REBUILDING",
] satisfies ClusterConditionCode[]);
/** The status has waited for this node's report already. */
const TIMEOUT_MS = 500;

export function serveStoreConditions(calls: NodeCalls, list: () => readonly Condition[]): void {
  calls.register(SERVICE, async () => encodeJson(list().filter(({ code }) => CODES.has(code))));
}

/** Returns undefined if the node does not answer, as those before 0.7.0 do not. */
export function requestStoreConditions(
  calls: NodeCalls,
  nodeId: number,
): Promise<readonly Condition[] | undefined> {
  return calls
    .call({ nodeId, service: SERVICE }, new Uint8Array(), { timeoutMs: TIMEOUT_MS })
    .then(decodeJson<Condition[]>)
    .catch(() => undefined);
}
