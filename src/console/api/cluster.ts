/** Fetches the overview of nodes and partitions. */

import type { ClusterOverview } from "#core/api-types/server";
import { request } from "./client.ts";

export function getCluster(signal: AbortSignal): Promise<ClusterOverview> {
  return request(["stet", "cluster"], { signal });
}
