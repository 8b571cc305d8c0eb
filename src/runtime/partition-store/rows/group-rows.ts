import type { InvocationId } from "#core/model/index";
import { groupCodec } from "#core/records/group-codec";
import type { Group, GroupTable } from "#core/state-machine/index";
import { CacheBudget } from "../cache/generational-cache.ts";
import { rowAssertion } from "../tables/row-assertion.ts";
import { BY_ID, prefixOf, type RowLayout, valuesOf } from "../tables/row-layout.ts";
import { type RowFormat, RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";

export const GROUPS: RowLayout<InvocationId, Group> = {
  table: "group",
  ...BY_ID,
  ...valuesOf(groupCodec),
};

/** The cache is small, since the row of a batch may have a megabyte. */
const CACHED_MAX = 64;

/** Creates the table of the call groups that this partition coordinates. */
export function groupRows({ partitionId, reader, undo, tables }: TableContext): GroupTable {
  const prefix = prefixOf(GROUPS, partitionId);
  const format: RowFormat<Group> = {
    assert: rowAssertion(partitionId, "group"),
    budget: new CacheBudget(CACHED_MAX),
    key: (name) => GROUPS.key(prefix, name as InvocationId),
    encode: GROUPS.encode,
    decode: GROUPS.decode,
  };
  return tables.add(new RowTable(format, reader, undo));
}
