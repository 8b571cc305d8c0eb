import { findDrainedMachines, machineOf } from "../membership/machines.ts";
import type { NodeInfo } from "../membership/membership.ts";
import { mayVoteOnMetadata } from "../membership/nodes-document.ts";

/**
 * Returns the drained nodes that still vote on the metadata, if the others make no majority yet. It
 * returns none if no other machine could take over, since waiting would then not help.
 */
export function findNeededVotes(
  nodes: readonly NodeInfo[],
  isVoter: (nodeId: number) => boolean,
): readonly number[] {
  const drained = findDrainedMachines(nodes);
  const staying = nodes.filter((node) => !drained.has(machineOf(node)));
  if (drained.size === 0 || !staying.some(mayVoteOnMetadata)) return [];
  const voters = nodes.filter(({ nodeId }) => isVoter(nodeId));
  const leaving = voters.filter((node) => drained.has(machineOf(node)));
  return 2 * leaving.length < voters.length ? [] : leaving.map(({ nodeId }) => nodeId);
}
