/** Answers a query from the stored index of one partition. */
import { UNREADABLE_INDEX_VALUE } from "#core/model/services/object-settings";
import type { CataloguedService } from "#core/state-machine/objects/catalogue";
import type { KeyValueReader } from "#engine";
import type { PartitionStore } from "#runtime/partition-store/index";
import {
  encodeIndexValue,
  indexEntryKey,
  indexFieldPrefix,
  indexPositionOf,
  indexPrefixEnd,
  instanceAtIndexPosition,
} from "#runtime/partition-store/rows/index-keys";
import {
  boundsAfterPosition,
  type FieldFilter,
  type FoundObject,
  isWithinBounds,
  matchesFilters,
  matchesKeys,
  type PartitionListQuery,
  type PartitionListResponse,
  sortAndTakeFirstPage,
} from "./list-query.ts";

/**
 * Maximum of index entries that one request examines in sort order. If they do not fill the page,
 * the response is a short page with a cursor.
 */
const WALKED_MAX = 10_000;
/**
 * If a filter matches at most this many objects, the search may read them all and sort them in
 * memory, instead of walking the sort field's index.
 */
const SORTED_MAX = 1_000;
const PAGE = 1_000;
/**
 * A walk in sort order, or a read of one filter's entries, ends after this many bytes, since keys
 * may be long.
 */
const WALKED_BYTES_MAX = 2 * 1024 * 1024;
/**
 * The most index entries per read. It is small because the engine limits reads only by count, not
 * by size.
 */
const READ_MAX = 128;

export interface IndexSearchContext {
  readonly store: PartitionStore;
  /** A snapshot of the engine, so that index entries and objects' values agree. */
  readonly reader: KeyValueReader;
  readonly service: CataloguedService;
}

/**
 * Finds a page of matching objects by walking the index of the sort field. If the first entries do
 * not fill the page, the search looks for a filter with so few matches that it can read and sort
 * them all.
 */
export async function searchIndex(
  context: IndexSearchContext,
  query: PartitionListQuery,
): Promise<Omit<PartitionListResponse, "state">> {
  const { isDescending, limit } = query;
  const others = query.filters.filter(({ source }) => source !== query.order.source);
  const found: FoundObject[] = [];
  let rest = query.order;
  let count = Math.min(others.length === 0 ? limit : 2 * limit, PAGE);
  let bytesLeft = WALKED_BYTES_MAX;
  for (let walked = 0; ; count = Math.min(2 * count, PAGE)) {
    const read = await readPositions(context, query, { ...rest, count, bytesLeft });
    const { positions } = read;
    bytesLeft = read.bytesLeft;
    found.push(...(await readObjects(context, query, positions)));
    const last = positions.at(-1);
    if (found.length > limit) return sortAndTakeFirstPage(found, query);
    if (last === undefined || read.isAll) return { found };
    const isSpent = walked >= WALKED_MAX || bytesLeft <= 0;
    if (found.length === limit || isSpent) return { found, frontier: last };
    for (const filter of walked === 0 ? others : []) {
      const all = await readFew(context, query, filter);
      if (all !== undefined) return sortAndTakeFirstPage(all, query);
    }
    walked += count;
    rest = { ...rest, ...boundsAfterPosition(last, rest, isDescending) };
  }
}

/**
 * Finds one object in the listed scopes whose state for a filtered field is not valid JSON. It is
 * outside the query's keys only if there are too many to look at them all.
 */
export async function findObjectWithInvalidJson(
  context: IndexSearchContext,
  query: PartitionListQuery,
): Promise<PartitionListResponse["unreadable"]> {
  const from = encodeIndexValue(UNREADABLE_INDEX_VALUE);
  const count = query.keys === undefined ? 1 : WALKED_MAX;
  const first = { from, to: indexPrefixEnd(from), count, bytesLeft: WALKED_BYTES_MAX };
  for (const { source } of query.filters) {
    const { positions, isAll } = await readPositions(context, query, { source, ...first });
    const all = positions.map((position) => instanceAtIndexPosition(position, query.service));
    const instance = all.find((each) => matchesKeys(query, each)) ?? (isAll ? undefined : all[0]);
    if (instance !== undefined) return { instance, source };
  }
  return undefined;
}

/** Returns all matching objects, or undefined if the filter selects too many. */
async function readFew(
  context: IndexSearchContext,
  query: PartitionListQuery,
  filter: FieldFilter,
) {
  const most = { count: SORTED_MAX, bytesLeft: WALKED_BYTES_MAX };
  const { positions, isAll } = await readPositions(context, query, { ...filter, ...most });
  return isAll ? readObjects(context, query, positions) : undefined;
}

/** Reads the first index entries of a field, up to `count` entries or `bytesLeft` bytes. */
async function readPositions(
  { store, reader, service }: IndexSearchContext,
  { space, isDescending: reverse }: PartitionListQuery,
  { source, count, bytesLeft, ...bounds }: FieldFilter & Record<"count" | "bytesLeft", number>,
) {
  const positions: string[] = [];
  const field = service.fields.find((each) => each.source === source);
  if (field === undefined) return { positions, bytesLeft, isAll: true };
  const prefix = indexFieldPrefix(store.partitionId, field.number);
  const skipped = prefix.length + space.length + 1;
  for (let { from, to } = bounds; from < to;) {
    const range = {
      start: indexEntryKey(prefix, space, from),
      end: indexEntryKey(prefix, space, to),
    };
    const limit = Math.min(count - positions.length, READ_MAX);
    const rows = await reader.scan(range, { limit, reverse, keysOnly: true });
    for (const { key } of rows) {
      positions.push(
        Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1", skipped),
      );
      bytesLeft -= key.length - skipped;
      if (bytesLeft <= 0 || positions.length === count)
        return { positions, bytesLeft, isAll: false };
    }
    if (rows.length < limit) break;
    ({ from, to } = boundsAfterPosition(positions.at(-1) ?? "", bounds, reverse));
  }
  return { positions, bytesLeft, isAll: true };
}

/**
 * Reads the objects that these index entries (of any field) point to, and returns those that match
 * the query.
 */
async function readObjects(
  { store, reader, service }: IndexSearchContext,
  query: PartitionListQuery,
  positions: readonly string[],
): Promise<FoundObject[]> {
  const instances = positions
    .map((position) => instanceAtIndexPosition(position, query.service))
    .filter((instance) => matchesKeys(query, instance));
  if (instances.length === 0) return [];
  const rows = await store.catalogue.readValues(reader, service.epoch, instances);
  const numberOf = (source: string) =>
    service.fields.find((each) => each.source === source)?.number;
  const numbers = query.sources.map(numberOf);
  const orderAt = query.sources.indexOf(query.order.source);
  return instances.flatMap((instance, i) => {
    const row = new Map(rows[i]);
    // While a field's index is being built, leave out an object whose value is not indexed yet,
    // rather than show it with `null`.
    const values = numbers.map((number) => row.get(number ?? 0));
    if (!values.every((value) => value !== undefined) || !matchesFilters(query, values)) return [];
    const position = indexPositionOf(values[orderAt] ?? null, instance);
    return isWithinBounds(position, query.order) ? { position, instance, values } : [];
  });
}
