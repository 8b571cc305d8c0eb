/** Validates a caller's query for a list. Error messages quote field names, but never values. */
import { ServerError } from "#core/errors/index";
import { xxh3 } from "#core/model/index";
import {
  asIndexValue,
  INDEX_TEXT_LENGTH_MAX,
  type IndexField,
  KEY_ORDER_INDEX_SOURCE,
} from "#core/model/services/object-settings";
import {
  encodeIndexValue,
  encodeTextPrefix,
  indexPrefixEnd,
} from "#runtime/partition-store/rows/index-keys";
import {
  boundsAfterPosition,
  type FieldFilter,
  type IndexBounds,
  type PartitionListQuery,
} from "./list-query.ts";

const PAGE_MAX = 1_000;
export const LIST_PAGE_SIZES = { usual: 50, max: PAGE_MAX };
const EVERYTHING: IndexBounds = { from: "\0", to: "\xff" };
/**
 * The size limit of a list query's JSON. It is large because the query's cursor contains an object
 * key, which may be as long as a call's URL path.
 */
export const LIST_QUERY_BYTES_MAX = 128 * 1024;

type Members = Readonly<Record<string, unknown>>;

/**
 * Parses a query from JSON, without validating its members.
 * @throws ServerError `INVALID_ARGUMENT`
 */
export function parseListQueryJson(bytes: Uint8Array): Members {
  if (bytes.length > LIST_QUERY_BYTES_MAX)
    throw invalid(`A query has at most ${LIST_QUERY_BYTES_MAX} bytes`);
  let rawQuery: unknown;
  try {
    rawQuery = bytes.length === 0 ? {} : JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    // The parser's message is dropped, since it would quote the query.
  }
  if (!isObject(rawQuery)) throw invalid("A query is a JSON object");
  return rawQuery;
}

/**
 * Validates a list query, and converts its filters, order and cursor to index ranges.
 * @throws ServerError `INVALID_ARGUMENT`
 */
export function validateListQuery(
  rawQuery: unknown,
  fields: readonly IndexField[],
): Omit<PartitionListQuery, "service" | "space"> {
  if (!isObject(rawQuery)) throw invalid("A query is a JSON object");
  const present = Object.fromEntries(Object.entries(rawQuery).filter(([, each]) => each !== null));
  const { where = {}, sort, limit = LIST_PAGE_SIZES.usual, cursor, ...others } = present;
  const [other] = Object.keys(others);
  if (other !== undefined)
    throw invalid(`A query has where, sort, limit and cursor, but no ${other}`);
  if (!isObject(where)) throw invalid('"where" is an object like {"status": "open"}');
  if (
    typeof limit !== "number" ||
    !Number.isInteger(limit) ||
    limit < 1 ||
    limit > LIST_PAGE_SIZES.max
  ) {
    throw invalid(`"limit" must be a whole number from 1 to ${LIST_PAGE_SIZES.max}`);
  }
  if (sort !== undefined && typeof sort !== "string") throw invalid('"sort" names a field');
  const filters = joinFilters(
    Object.entries(where).map(([name, wanted]) => {
      return { source: sourceOf(name, fields), ...boundsOf(name, wanted) };
    }),
  );
  const isDescending = sort?.startsWith("-") === true;
  const sortName = sort?.slice(isDescending ? 1 : 0) ?? "key";
  const source = sortName === "key" ? KEY_ORDER_INDEX_SOURCE : sourceOf(sortName, fields);
  // To sort by key, scan the index entries of an equality filter if there is one. They are in key
  // order, and far fewer than all objects.
  const single = sortName === "key" ? filters.find(isSingleValue) : undefined;
  const whole = single ??
    filters.find((each) => each.source === source) ?? { source, ...EVERYTHING };
  const sources = [...new Set([KEY_ORDER_INDEX_SOURCE, ...fields.map((field) => field.source)])];
  const query = { sources, filters, order: whole, isDescending, limit };
  if (cursor === undefined) return query;
  const rest = boundsAfterPosition(readCursor(cursor, query), EVERYTHING, isDescending);
  return { ...query, order: { ...whole, ...intersect(whole, rest) } };
}

function sourceOf(name: string, fields: readonly IndexField[]): string {
  const field = fields.find((each) => each.name === name);
  if (field !== undefined) return field.source;
  const names = fields.map((each) => each.name).join(", ");
  throw invalid(`The index has no field ${JSON.stringify(name.slice(0, 60))}; it has ${names}`);
}

/**
 * Intersects the filters on the same indexed value, since two field names may refer to the same
 * state key and path.
 */
function joinFilters(filters: readonly FieldFilter[]): readonly FieldFilter[] {
  const joined = new Map<string, FieldFilter>();
  for (const filter of filters) {
    const { source } = filter;
    joined.set(source, { source, ...intersect(filter, joined.get(source) ?? EVERYTHING) });
  }
  return [...joined.values()].sort((left, right) => (left.source < right.source ? -1 : 1));
}

function boundsOf(name: string, wanted: unknown): IndexBounds {
  const conditions = Object.entries(isObject(wanted) ? wanted : { eq: wanted });
  if (conditions.length === 0) throw invalid(`The filter for ${name} has no condition`);
  return conditions.map(([how, value]) => conditionOf(name, how, value)).reduce(intersect);
}

function conditionOf(name: string, how: string, value: unknown): IndexBounds {
  const isOrdered = typeof value === "string" || Number.isFinite(value);
  const encoded = encodeIndexValue(asIndexValue(value));
  const type = { from: encoded.charAt(0), to: indexPrefixEnd(encoded.charAt(0)) };
  if (how === "eq" && (isOrdered || value === null || typeof value === "boolean")) {
    return { from: encoded, to: indexPrefixEnd(encoded) };
  }
  if (how === "prefix" && typeof value === "string" && isPrefix(value)) {
    return { from: encodeTextPrefix(value), to: indexPrefixEnd(encodeTextPrefix(value)) };
  }
  if (isOrdered && how === "gt") return { ...type, from: indexPrefixEnd(encoded) };
  if (isOrdered && how === "gte") return { ...type, from: encoded };
  if (isOrdered && how === "lt") return { ...type, to: encoded };
  if (isOrdered && how === "lte") return { ...type, to: indexPrefixEnd(encoded) };
  throw invalid(
    `The filter for ${name} is wrong: eq takes a text, a number, true, false or null; gt, gte, ` +
      "lt and lte take a text or a number; and prefix takes a text of up to 200 characters",
  );
}

/**
 * Whether a string can be used in a prefix filter. A long string cannot, since the index stores
 * only its start.
 */
function isPrefix(text: string): boolean {
  return text.length <= INDEX_TEXT_LENGTH_MAX && asIndexValue(text) === text;
}

/**
 * Whether the bounds select exactly one value, rather than a prefix. A complete string encoding
 * ends in a terminator, and a complete number has a fixed length.
 */
function isSingleValue({ from, to }: IndexBounds): boolean {
  const zero = encodeIndexValue(0);
  const isWhole = from.startsWith(encodeTextPrefix(""))
    ? from.endsWith("\0\0")
    : !from.startsWith(zero.charAt(0)) || from.length === zero.length;
  return isWhole && to === indexPrefixEnd(from);
}

function intersect(left: IndexBounds, right: IndexBounds): IndexBounds {
  const [, from = ""] = [left.from, right.from].sort();
  const [to = ""] = [left.to, right.to].sort();
  return { from, to };
}

type Ordered = Pick<PartitionListQuery, "order" | "isDescending">;

/** Encodes a cursor. It does not depend on partitions, so it stays valid across a resize. */
export function encodeListCursor(position: string, query: Ordered): string {
  return `${markOf(query)}.${Buffer.from(position, "latin1").toString("base64url")}`;
}

function readCursor(cursor: unknown, query: Ordered): string {
  const text = typeof cursor === "string" && cursor.length <= LIST_QUERY_BYTES_MAX ? cursor : "";
  const [, mark, position] = /^(\w+)\.([\w-]+)$/.exec(text) ?? [];
  if (mark === markOf(query) && position !== undefined) {
    return Buffer.from(position, "base64url").toString("latin1");
  }
  throw invalid("The cursor is not from a list with this order; begin again without it");
}

function markOf({ order, isDescending }: Ordered): string {
  return xxh3(Buffer.from(`${isDescending} ${order.source}`))
    .toString(36)
    .slice(0, 6);
}

function isObject(value: unknown): value is Members {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function invalid(text: string): ServerError {
  return new ServerError("INVALID_ARGUMENT", text);
}
