/**
 * The header `stet-leaders`, with which a client learns where to send a call so that no node has to
 * forward it. It names nodes only by their ids: the client must already know their addresses.
 */
import type { IngressResponse } from "#platform/listener/server-exchange";

export const LEADERS_HEADER = "stet-leaders";

/** With more partitions, the header could exceed the 4 KiB that proxies commonly allow. */
const PARTITIONS_MAX = 1_024;

/** The leaders of all partitions, as the replicas on this node know them. */
export interface KnownLeaders {
  /** The id of this node. */
  readonly nodeId: number;
  /** The leader's node id for each partition, in key order. Undefined where it is unknown. */
  byPartition(): readonly (number | undefined)[];
}

/** Adds a header such as `stet-leaders: node=2; leaders=1,2,3,0`, in which 0 means unknown. */
export function withLeadersHeader(response: IngressResponse, known: KnownLeaders): IngressResponse {
  const leaders = known.byPartition();
  if (leaders.length > PARTITIONS_MAX) return response;
  const value = `node=${known.nodeId}; leaders=${leaders.map((nodeId) => nodeId ?? 0).join(",")}`;
  return { ...response, headers: [...response.headers, LEADERS_HEADER, value] };
}
