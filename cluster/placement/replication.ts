import { describeDomainNeed, regionOf } from "#base/replication-text";
import type { NodesOrMachinesLabel } from "../membership/machines.ts";

/**
 * How many nodes must have a record on disk before it is committed, and over how many zones the
 * replicas are spread. A partition may have more replicas than a commit needs.
 */
export interface Replication {
  /** The number of nodes that must store a record before it is committed. It is at least 1. */
  readonly nodeCopies: number;
  /**
   * The number of zones that should hold each committed record. This depends on how the replicas
   * are placed; see `failure-domains.ts`.
   */
  readonly zoneCopies: number;
  /**
   * The number of regions that should hold each committed record. If it is missing, placement
   * ignores regions.
   */
  readonly regionCopies?: number | undefined;
}

/** A single replica, which tolerates no failure. */
export const SINGLE_COPY: Replication = Object.freeze({ nodeCopies: 1, zoneCopies: 1 });

/**
 * The first storage format in which the partition table may store a region count (`regionCopies`).
 */
export const REGIONS_FORMAT = 6;

/** The maximum number of copies. A larger majority would be slower, and no safer in practice. */
const COPIES_MAX = 16;

/**
 * Returns a partition's number of voters, given `eligibleCount` nodes on different machines.
 *
 * For `c` = `nodeCopies`, that is normally `2c − 1`: a majority of `c` replicas stores each record
 * before it commits, and `c − 1` nodes may fail. With fewer nodes, all vote if their majority is
 * still `c`. Otherwise the number is rounded down to odd, because one more voter would tolerate no
 * further failure.
 */
export function voterCountFor({ nodeCopies }: Replication, eligibleCount: number): number {
  const count = Math.min(2 * nodeCopies - 1, eligibleCount);
  const isUseless = count % 2 === 0 && Math.floor(count / 2) + 1 < nodeCopies;
  return isUseless ? count - 1 : count;
}

/** Returns the reason why the hosts cannot provide this replication, or `undefined` if they can. */
export function explainImpossibleReplication(
  { nodeCopies, zoneCopies, regionCopies = 1 }: Replication,
  zonesOfEligibleHosts: readonly string[],
  hosts: NodesOrMachinesLabel = "nodes",
): string | undefined {
  if (![nodeCopies, zoneCopies, regionCopies].every(isCount) || zoneCopies > nodeCopies) {
    return `replicas are whole numbers from 1 to ${COPIES_MAX}, and zones not more than nodes`;
  }
  const count = zonesOfEligibleHosts.length;
  if (count < nodeCopies) {
    return `${nodeCopies} replicas need as many ${hosts} that may hold them; there are ${count}`;
  }
  const regions = new Set(zonesOfEligibleHosts.map(regionOf)).size;
  if (regions < regionCopies) return tooFewDomains("region", regionCopies, regions);
  const zoneCount = new Set(zonesOfEligibleHosts).size;
  return zoneCount < zoneCopies ? tooFewDomains("zone", zoneCopies, zoneCount) : undefined;
}

function tooFewDomains(name: "region" | "zone", copies: number, count: number): string {
  return `${describeDomainNeed(name, copies)}, each with its location; there are ${count}`;
}

/**
 * Returns a warning if there are too few hosts for the intended fault tolerance, else `undefined`.
 */
export function replicationWarning(
  { nodeCopies }: Replication,
  eligibleCount: number,
  hosts: NodesOrMachinesLabel = "nodes",
): string | undefined {
  const wanted = 2 * nodeCopies - 1;
  if (eligibleCount >= wanted) return undefined;
  const voters = voterCountFor({ nodeCopies, zoneCopies: 1 }, eligibleCount);
  const tolerated = Math.max(0, Math.ceil(voters / 2) - 1);
  return (
    `${nodeCopies} replicas tolerate ${nodeCopies - 1} lost ${hosts} with ${wanted} ${hosts}; ` +
    `with ${eligibleCount} they tolerate ${tolerated}`
  );
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 1 && value <= COPIES_MAX;
}
