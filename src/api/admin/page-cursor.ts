/**
 * Encodes the `next_page` cursor of a list that reads the partitions in order. It holds a partition
 * id and a name in that partition.
 */
import { invalidField } from "./admin-error.ts";

export function printPageCursor(partitionId: number | undefined, name: string | null): string {
  return `${partitionId}.${Buffer.from(name ?? "").toString("base64url")}`;
}

/**
 * Decodes a `next_page` cursor into the remaining partitions, and the name after which the first of
 * them continues.
 */
export function parsePageCursor(text: string | undefined, all: readonly number[]) {
  if (text === undefined) return { partitionIds: all, after: null };
  const [, id, name = ""] = /^(\d+)\.([\w-]*)$/.exec(text) ?? [];
  const at = all.indexOf(Number(id ?? -1));
  if (at < 0) throw invalidField("after", "it is no next_page");
  return { partitionIds: all.slice(at), after: Buffer.from(name, "base64url").toString() || null };
}
