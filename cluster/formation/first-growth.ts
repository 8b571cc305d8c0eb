import { copyCountsOf } from "#base/replication-text";
import { machineOf } from "../membership/machines.ts";
import type { NodesDocument } from "../membership/nodes-document.ts";
import { REGIONS_FORMAT, type Replication } from "../placement/replication.ts";

/** A node's registration, as the nodes document before and after it. */
export interface NodesChange {
  readonly before: NodesDocument;
  readonly after: NodesDocument;
}

/**
 * Returns the replication that a cluster takes with this change, or undefined if it keeps its own.
 * A single machine with single copies takes `configured` when the second joins, since spreading
 * single copies would make the loss of either disk lose data.
 */
export function replicationAfterGrowth(
  { before, after }: NodesChange,
  present: Replication,
  configured: Replication | undefined,
): Replication | undefined {
  if (configured === undefined || configured.nodeCopies === 1) return undefined;
  if (present.nodeCopies > 1) return undefined;
  if (countStoringMachines(before) !== 1 || countStoringMachines(after) !== 2) return undefined;
  const { nodeCopies, zoneCopies } = configured;
  const storesRegions = (after.format ?? 0) >= REGIONS_FORMAT;
  return storesRegions ? copyCountsOf(configured) : { nodeCopies, zoneCopies };
}

function countStoringMachines({ nodes }: NodesDocument): number {
  const storing = nodes.filter(
    ({ roles, storageState }) =>
      storageState !== "gone" && roles.includes("worker") && roles.includes("log-server"),
  );
  return new Set(storing.map(machineOf)).size;
}
