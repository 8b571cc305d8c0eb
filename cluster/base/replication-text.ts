/** Parses and formats replication settings, as people and tools write them. */

const COPIES_MAX = 16;

const SCOPES = "{region: R, zone: Z, node: N}";

export const REPLICATION_SYNTAX_HINT = `a count from 1 to ${COPIES_MAX}, or ${SCOPES}`;

export interface ReplicationCopyCounts {
  readonly nodeCopies: number;
  readonly zoneCopies: number;
  /**
   * The number of regions that must hold a copy of each record. Missing if the setting does not
   * require several regions.
   */
  readonly regionCopies?: number | undefined;
}

/**
 * Parses a replication setting such as `2`, `{node: 2}`, `{region: 2, node: 3}` or `zone=2,node=3`,
 * or returns undefined. A missing node count defaults to the zone count, and that to the region
 * count.
 */
export function parseReplicationSetting(text: string): ReplicationCopyCounts | undefined {
  const copies = readCopies(text.trim());
  if (copies === undefined) return undefined;
  const regionCopies = copies.get("region") ?? 1;
  const zoneCopies = copies.get("zone") ?? regionCopies;
  const nodeCopies = copies.get("node") ?? zoneCopies;
  const isValid =
    zoneCopies >= 1 && nodeCopies >= zoneCopies && Math.max(nodeCopies, regionCopies) <= COPIES_MAX;
  return isValid ? copyCountsOf({ nodeCopies, zoneCopies, regionCopies }) : undefined;
}

/**
 * Returns only the node, zone and region counts of a replication setting. A region count of 1 is
 * left out, as earlier versions do.
 */
export function copyCountsOf(counts: ReplicationCopyCounts): ReplicationCopyCounts {
  const { nodeCopies, zoneCopies, regionCopies = 1 } = counts;
  return { nodeCopies, zoneCopies, ...(regionCopies > 1 && { regionCopies }) };
}

/** Formats a replication setting in a form that `parseReplicationSetting` accepts. */
export function formatReplication(counts: ReplicationCopyCounts): string {
  const { nodeCopies, zoneCopies, regionCopies = 1 } = counts;
  const regions = regionCopies === 1 ? "" : `region: ${regionCopies}, `;
  const zones = zoneCopies === regionCopies ? "" : `zone: ${zoneCopies}, `;
  return `{${regions}${zones}node: ${nodeCopies}}`;
}

/** Returns the region of a location, which is `region` or `region.zone`. */
export function regionOf(location: string): string {
  return location.split(".", 1)[0] as string;
}

/** Says in how many regions or zones nodes must run, so that every majority spans `copies`. */
export function describeDomainNeed(name: "region" | "zone", copies: number): string {
  return `${copies} ${name}s need nodes in ${2 * copies - 1}`;
}

function readCopies(text: string): ReadonlyMap<string, number> | undefined {
  if (/^\d+$/.test(text)) return new Map([["node", Number(text)]]);
  const body = text.replace(/^\{(.*)\}$/s, "$1");
  const copies = new Map<string, number>();
  for (const part of body.split(",")) {
    const match = /^\s*"?(node|zone|region)"?\s*[:=]\s*\+?(\d+)(?:\.0*)?\s*$/.exec(part);
    if (match === null) return undefined;
    copies.set(match[1] as string, Number(match[2]));
  }
  return copies;
}
