/** Parses and formats replication settings, as people and tools write them. */

const COPIES_MAX = 16;

export const REPLICATION_SYNTAX_HINT = `a count from 1 to ${COPIES_MAX}, or {zone: Z, node: N}`;

export interface ReplicationCopyCounts {
  readonly nodeCopies: number;
  readonly zoneCopies: number;
}

/** Reads `2`, `{node: 2}`, `{zone: 2, node: 3}` or `zone=2,node=3`; undefined for anything else. */
export function parseReplicationSetting(text: string): ReplicationCopyCounts | undefined {
  const copies = readCopies(text.trim());
  const zoneCopies = copies?.get("zone") ?? copies?.get("region") ?? 1;
  const nodeCopies = copies?.get("node") ?? zoneCopies;
  const isValid = zoneCopies >= 1 && nodeCopies >= zoneCopies && nodeCopies <= COPIES_MAX;
  return copies !== undefined && isValid ? { nodeCopies, zoneCopies } : undefined;
}

/** Formats a replication setting in a form that `parseReplicationSetting` accepts. */
export function formatReplication({ nodeCopies, zoneCopies }: ReplicationCopyCounts): string {
  return zoneCopies === 1 ? `{node: ${nodeCopies}}` : `{zone: ${zoneCopies}, node: ${nodeCopies}}`;
}

function readCopies(text: string): ReadonlyMap<string, number> | undefined {
  if (/^\d+$/.test(text)) return new Map([["node", Number(text)]]);
  const body = text.replace(/^\{(.*)\}$/, "$1");
  const copies = new Map<string, number>();
  for (const part of body.split(",")) {
    const match = /^\s*"?(node|zone|region)"?\s*[:=]\s*(\d+)\s*$/.exec(part);
    if (match === null) return undefined;
    copies.set(match[1] as string, Number(match[2]));
  }
  return copies;
}
