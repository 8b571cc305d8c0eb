/** Parses the filters of object lists, as users write them in a URL, a command or the console. */

/** The operands of one field's conditions, by operator, such as `gte`. */
type Filter = Readonly<Record<string, unknown>>;
type Where = Readonly<Record<string, Filter>>;

/** A field, an operator, and the value as the user wrote it. */
export type RawObjectCondition = readonly [field: string, how: string, value: string];

const SIGNS: Readonly<Record<string, string>> = {
  "=": "eq",
  ">": "gt",
  ">=": "gte",
  "<": "lt",
  "<=": "lte",
  "^=": "prefix",
};

/** Parses conditions like `status=open` and `touched>=5`. Returns a message if one is invalid. */
export function parseObjectFilters(words: readonly string[]): Where | string {
  const conditions: RawObjectCondition[] = [];
  for (const word of words) {
    const [, field, sign = "", value = ""] =
      /^\s*([\p{L}\d_-]+)\s*([<>^]?=|[<>])(?![=<>])\s*(.*)$/su.exec(word) ?? [];
    if (field === undefined) {
      return `"${word}" is no condition: write it like status=open, size>=10 or title^=Re`;
    }
    conditions.push([field, SIGNS[sign] ?? sign, value]);
  }
  return toObjectFilters(conditions);
}

/**
 * Combines conditions into one filter for each field, or returns an error message. The list query
 * validates the names later.
 */
export function toObjectFilters(conditions: readonly RawObjectCondition[]): Where | string {
  const filters = new Map<string, Filter>();
  for (const [field, how, written] of conditions) {
    const filter = filters.get(field) ?? {};
    if (Object.hasOwn(filter, how)) return `${field} has two conditions of the kind ${how}`;
    const value = readValue(written);
    const isText = how === "prefix" && typeof value !== "string";
    filters.set(field, { ...filter, [how]: isText ? written : value });
  }
  return Object.fromEntries(filters);
}

/**
 * Parses a number, `true`, `false`, `null` or a quoted string as JSON. Anything else is a literal
 * string.
 */
function readValue(written: string): unknown {
  try {
    const value: unknown = JSON.parse(written);
    const isPlain = typeof value === "number" ? Number.isFinite(value) : !(value instanceof Object);
    return isPlain ? value : written;
  } catch {
    return written;
  }
}
