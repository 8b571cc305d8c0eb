import type { InvocationId } from "#core/model/index";
import { groupCodec } from "#core/records/group-codec";
import type { Group, GroupTable } from "#core/state-machine/index";
import { CacheBudget } from "../cache/generational-cache.ts";
import { rowAssertion } from "../tables/row-assertion.ts";
import {
  KEYED_BY_ID,
  prefixOfLayout,
  type RowLayout,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import { type RowFormat, RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";

export const CALL_GROUP_LAYOUT: RowLayout<InvocationId, Group> = {
  table: "group",
  ...KEYED_BY_ID,
  ...valueFormOfCodec(groupCodec),
};

/**
 * The most call groups in one generation of the cache. It is small, since the row of a batch may
 * have a megabyte.
 */
const CACHED_MAX = 64;

/** Creates the table of the call groups that this partition coordinates. */
export function callGroupRows({ partitionId, reader, undo, tables }: TableContext): GroupTable {
  const prefix = prefixOfLayout(CALL_GROUP_LAYOUT, partitionId);
  const format: RowFormat<Group> = {
    assert: rowAssertion(partitionId, "group"),
    budget: new CacheBudget(CACHED_MAX),
    key: (name) => CALL_GROUP_LAYOUT.key(prefix, name as InvocationId),
    encode: CALL_GROUP_LAYOUT.encode,
    decode: CALL_GROUP_LAYOUT.decode,
  };
  return tables.add(new RowTable(format, reader, undo));
}
