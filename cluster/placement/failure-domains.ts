/**
 * Judges how replicas are spread over regions and zones.
 *
 * A record is committed once any majority of a partition's replicas has it. So a replication such
 * as `{region: 2}` holds only if every majority spans two regions, which depends on the placement.
 */
import type { ConditionFinding } from "#base/conditions";
import { plural } from "#base/plural";
import { formatReplication, regionOf } from "#base/replication-text";
import type { VoterSpread } from "../metadata/plan-voters.ts";
import type { PlacementTable } from "./placement-table.ts";
import type { Replication } from "./replication.ts";

interface LocatedNode {
  readonly nodeId: number;
  readonly location: string;
}

interface Scope {
  readonly name: "region" | "zone";
  readonly copies: number;
  /** Returns the domain of a location; the empty text if the node has no location. */
  domainOf(location: string): string;
}

/** Returns the scopes in which the replication asks for several copies, the largest first. */
function scopesOf({ regionCopies = 1, zoneCopies }: Replication): Scope[] {
  const scopes: Scope[] = [
    { name: "region", copies: regionCopies, domainOf: regionOf },
    { name: "zone", copies: zoneCopies, domainOf: (location) => location },
  ];
  return scopes.filter(({ copies }) => copies > 1);
}

/**
 * Returns the fewest domains that hold a majority of the replicas. A replica without a location
 * might be in any of them, and so adds none.
 */
function fewestDomainsOfMajority(domains: readonly string[]): number {
  const known = domains.filter((domain) => domain !== "");
  const sizes = [...Map.groupBy(known, (domain) => domain).values()].map(({ length }) => length);
  let missing = Math.floor(domains.length / 2) + 1 - (domains.length - known.length);
  let count = 0;
  for (const size of sizes.sort((left, right) => right - left)) {
    if (missing <= 0) break;
    missing -= size;
    count++;
  }
  return Math.max(1, count);
}

/** True if every majority of replicas at these locations spans enough regions and zones. */
export function isSpreadEnough(replication: Replication, locations: readonly string[]): boolean {
  return scopesOf(replication).every(
    ({ copies, domainOf }) => fewestDomainsOfMajority(locations.map(domainOf)) >= copies,
  );
}

/** Exceeds the pairs among the 31 replicas that a partition can have. */
const SCOPE_WEIGHT = 1_000;

/**
 * Scores a placement, lower is better: by the pairs of replicas that may share a region, and then
 * by those that may share a zone. It is 0 if the replication asks for neither.
 */
export function crowdingOf(replication: Replication, locations: readonly string[]): number {
  let score = 0;
  for (const { domainOf } of scopesOf(replication)) {
    const domains = locations.map(domainOf);
    score *= SCOPE_WEIGHT;
    for (const [index, domain] of domains.entries()) {
      const others = domains.slice(0, index);
      score += others.filter((other) => other === domain || other === "" || domain === "").length;
    }
  }
  return score;
}

/** Spreads the voters of the metadata as replicas are, so that it survives the same losses. */
export function voterSpreadOf(
  replication: Replication,
  nodes: readonly LocatedNode[],
): VoterSpread {
  const locations = new Map(nodes.map(({ nodeId, location }) => [nodeId, location]));
  const locate = (nodeIds: readonly number[]) => nodeIds.map((id) => locations.get(id) ?? "");
  return {
    crowdingOf: (nodeIds) => crowdingOf(replication, locate(nodeIds)),
    isEnough: (nodeIds) => isSpreadEnough(replication, locate(nodeIds)),
  };
}

/**
 * Adds the regions of the configuration to a table whose replication came from it. Up to 0.4.0, a
 * new cluster stored its regions as zones.
 */
export function withConfiguredRegions(
  table: PlacementTable,
  configured: Replication | undefined,
): PlacementTable {
  const { nodeCopies, zoneCopies, regionCopies } = table.replication;
  const isSame = configured?.nodeCopies === nodeCopies && configured.zoneCopies === zoneCopies;
  if (!isSame || regionCopies !== undefined || configured.regionCopies === undefined) return table;
  return { ...table, replication: { ...table.replication, regionCopies: configured.regionCopies } };
}

/** Describes the largest scope in which some partitions do not keep the table's replication. */
export function findUnkeptReplication(
  { replication, partitions }: PlacementTable,
  nodes: readonly LocatedNode[],
): ConditionFinding[] {
  for (const { name, copies, domainOf } of scopesOf(replication)) {
    const domains = new Map(nodes.map(({ nodeId, location }) => [nodeId, domainOf(location)]));
    const short = partitions
      .map(({ replicas }) => replicas.map(({ nodeId }) => domains.get(nodeId) ?? ""))
      .map(fewestDomainsOfMajority)
      .filter((count) => count < copies);
    if (short.length === 0) continue;
    const fewest = short.reduce((left, right) => Math.min(left, right));
    const detail =
      `with ${formatReplication(replication)}, ${short.length} of ${partitions.length} ` +
      `partitions can confirm a call that is in only ${fewest} ${plural(fewest, name)}; ` +
      `${copies} ${name}s need nodes in ${2 * copies - 1}`;
    return [{ detail }];
  }
  return [];
}
