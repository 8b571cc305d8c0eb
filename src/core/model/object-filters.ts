/** Filters of object lists as people write them: in a URL, a command or the console. */

/** Values by the kind of their condition, such as `gte`. */
type Filter = Readonly<Record<string, unknown>>;
type Where = Readonly<Record<string, Filter>>;

/** A field, the kind of its condition, and the value as it was written. */
export type WrittenCondition = readonly [field: string, how: string, value: string];

const SIGNS: Readonly<Record<string, string>> = {
  "=": "eq",
  ">": "gt",
  ">=": "gte",
  "<": "lt",
  "<=": "lte",
  "^=": "prefix",
};

/** Reads words like `status=open` and `touched>=5`. A text says what is wrong with them. */
export function parseConditions(words: readonly string[]): Where | string {
  const conditions: WrittenCondition[] = [];
  for (const word of words) {
    const [, field, sign = "", value = ""] =
      /^\s*([\p{L}\d_-]+)\s*([<>^]?=|[<>])(?![=<>])\s*(.*)$/su.exec(word) ?? [];
    if (field === undefined) {
      return `"${word}" is no condition: write it like status=open, size>=10 or title^=Re`;
    }
    conditions.push([field, SIGNS[sign] ?? sign, value]);
  }
  return joinConditions(conditions);
}

/** A text says what is wrong with them. Lists check the names themselves. */
export function joinConditions(conditions: readonly WrittenCondition[]): Where | string {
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

/** A number, `true`, `false`, `null` and a quoted text are JSON. All else is a text as it is. */
function readValue(written: string): unknown {
  try {
    const value: unknown = JSON.parse(written);
    const isPlain = typeof value === "number" ? Number.isFinite(value) : !(value instanceof Object);
    return isPlain ? value : written;
  } catch {
    return written;
  }
}
