import { findDrainedMachines, machineOf } from "../membership/machines.ts";
import type { NodeInfo } from "../membership/membership.ts";

/**
 * Returns the drained nodes that still vote on the metadata, if the live others make no majority.
 *
 * @param voters undefined while they are uncertain, so that any drained node may be needed
 */
export function findNeededVotes(
  nodes: readonly NodeInfo[],
  voters: readonly number[] | undefined,
): readonly number[] {
  const drained = findDrainedMachines(nodes);
  const staying = nodes.filter((node) => !drained.has(machineOf(node)));
  const leaving = nodes.filter((node) => drained.has(machineOf(node))).map(({ nodeId }) => nodeId);
  if (voters === undefined) return leaving;
  const kept = staying.filter(({ nodeId, isAlive }) => isAlive && voters.includes(nodeId));
  return 2 * kept.length > voters.length ? [] : leaving.filter((nodeId) => voters.includes(nodeId));
}
