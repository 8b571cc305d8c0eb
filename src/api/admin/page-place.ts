/** The `next_page` of a list that reads the partitions in turn: a partition and a name in it. */
import { invalidField } from "./admin-error.ts";

export function printPlace(partitionId: number | undefined, name: string | null): string {
  return `${partitionId}.${Buffer.from(name ?? "").toString("base64url")}`;
}

/** The partitions that are still to be read, and the name behind which the first one goes on. */
export function parsePlace(text: string | undefined, all: readonly number[]) {
  if (text === undefined) return { partitionIds: all, after: null };
  const [, id, name = ""] = /^(\d+)\.([\w-]*)$/.exec(text) ?? [];
  const at = all.indexOf(Number(id ?? -1));
  if (at < 0) throw invalidField("after", "it is no next_page");
  return { partitionIds: all.slice(at), after: Buffer.from(name, "base64url").toString() || null };
}
