import { executionError, notImplementedError, planningError } from "../../query-error.ts";
import {
  type ArrowType,
  arrowListType,
  arrowTimestampType,
  BINARY,
  BOOLEAN,
  DATE,
  FLOAT64,
  INT32,
  INT64,
  NULL,
  parseArrowType,
  TIME,
  TIMESTAMP,
  type TimeUnit,
  UINT64,
  UTF8,
  UTF8_VIEW,
} from "../arrow-type.ts";
import { alignForComparison, commonTextType, convertToCommonType } from "../coercion.ts";
import { asText, convertToType } from "../conversion.ts";
import { JSON_FUNCTIONS } from "../json-path.ts";
import { quoteText, sqlWithExactType, type TypedExpression, withExactType } from "../typed.ts";
import { translateTimeFormat } from "./time-format.ts";

/**
 * A translated SQL function call. It has `print` only if the function overrides how the call
 * appears in a result column's name.
 */
export type TranslatedFunctionCall = Omit<TypedExpression, "print"> &
  Partial<Pick<TypedExpression, "print">>;

type SpecialFunction = (
  parameters: readonly [TypedExpression, ...TypedExpression[]],
  name: string,
  nowMs: number,
) => TranslatedFunctionCall;

/** Returns the text of an argument that must be a string constant. */
function constantOf(value: TypedExpression | undefined, name: string, what: string): string {
  if (value?.constant !== undefined) return value.constant;
  throw executionError(`${name} needs a text in quotes as ${what}`);
}

/**
 * Translates coalesce, nvl, greatest and least. The engine ignores nulls in them, as Restate does.
 */
const choose: SpecialFunction = (parameters, name) => {
  const values = convertToCommonType(parameters, `'${name}'`);
  const type = name === "nvl" ? viewOf(values[0]?.type ?? NULL) : (values[0]?.type ?? NULL);
  const engineName = name === "nvl" ? "coalesce" : name;
  const sql = `${engineName}(${values.map((value) => value.sql).join(", ")})`;
  return { sql, type, isExact: true };
};

function viewOf(type: ArrowType): ArrowType {
  return type.kind === "text" ? UTF8_VIEW : type;
}

const castArrow: SpecialFunction = ([value, type], name) => {
  const target = parseArrowType(constantOf(type, name, "type"));
  const { print: _print, ...converted } = convertToType(value, target, {
    isTry: name === "arrow_try_cast",
  });
  return { ...converted, type: target };
};

const PARTS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ["year", "quarter", "month", "week", "day", "hour", "minute", "second"].map((x) => [x, x]),
  ),
  millisecond: "millisecond",
  microsecond: "microsecond",
  epoch: "epoch",
  dow: "dow",
  isodow: "isodow",
  doy: "doy",
  isoyear: "isoyear",
};

/**
 * Drops the time zone. All times are in UTC, and the engine is 15 times faster without looking up a
 * zone.
 */
function withoutZone(time: TypedExpression): string {
  const sql = sqlWithExactType(time);
  return time.type.zone === undefined ? sql : `make_timestamp(epoch_us(${sql}))`;
}

const datePart: SpecialFunction = ([part, value], name) => {
  const word = constantOf(part, name, "part").toLowerCase();
  const known = PARTS[word] ?? PARTS[word.replace(/s$/, "")];
  if (known === undefined || value === undefined) {
    throw executionError(`Date part '${word}' not supported`);
  }
  const time = value.type.kind === "text" ? convertToType(value, TIMESTAMP) : value;
  const type = known === "epoch" ? FLOAT64 : INT32;
  return { sql: `date_part('${known}', ${withoutZone(time)})`, type };
};

const CUTS = "microsecond millisecond second minute hour day week month quarter year".split(" ");

const dateTrunc: SpecialFunction = ([unit, value], name) => {
  const word = constantOf(unit, name, "unit").toLowerCase();
  if (!CUTS.includes(word) || value === undefined) {
    throw executionError(
      `Unsupported date_trunc granularity: '${word}'. Supported values are: ` + CUTS.join(", "),
    );
  }
  const time = value.type.kind === "timestamp" ? value : convertToType(value, TIMESTAMP);
  const cut = `date_trunc('${word}', ${withoutZone(time)})`;
  const isZoned = time.type.zone !== undefined;
  return { sql: isZoned ? `make_timestamptz(epoch_us(${cut}))` : cut, type: time.type };
};

const toChar: SpecialFunction = ([value, format], name) => {
  const time = value.type.kind === "text" ? convertToType(value, TIMESTAMP) : value;
  const text = translateTimeFormat(constantOf(format, name, "format"));
  const sql = `strftime(CAST(${withoutZone(time)} AS TIMESTAMP), ${quoteText(text)})`;
  return { sql, type: UTF8, isExact: true };
};

const TIMESTAMP_UNITS: Readonly<Record<string, TimeUnit>> = {
  to_timestamp_seconds: "s",
  to_timestamp_millis: "ms",
  to_timestamp_micros: "µs",
  to_timestamp_nanos: "ns",
};

const toTimestamp: SpecialFunction = ([value, format], name) => {
  const type = arrowTimestampType(TIMESTAMP_UNITS[name] ?? "ns");
  if (format === undefined) {
    const options = { countsSeconds: name === "to_timestamp" };
    return { sql: sqlWithExactType(convertToType(value, type, options)), type, isExact: true };
  }
  const text = quoteText(translateTimeFormat(constantOf(format, name, "format")));
  return { sql: `strptime(${asText(value).sql}, ${text})`, type };
};

const toDate: SpecialFunction = ([value, format], name) => {
  if (format === undefined)
    return { sql: sqlWithExactType(convertToType(value, DATE)), type: DATE };
  const text = quoteText(translateTimeFormat(constantOf(format, name, "format")));
  return { sql: `strptime(${asText(value).sql}, ${text})`, type: DATE };
};

/**
 * Translates the flags of a regular expression. It allows only g, i, m and s, which have the same
 * letters in DuckDB.
 */
function flagsOf(value: TypedExpression | undefined, name: string): string {
  if (value === undefined) return "";
  const flags = constantOf(value, name, "flags");
  if (/^[gims]*$/.test(flags)) return `, ${quoteText(flags)}`;
  throw executionError(`${name} knows the flags g, i, m and s`);
}

const regexpReplace: SpecialFunction = ([text, pattern, replacement, flags], name) => {
  // DuckDB refers to capture groups as \1. Restate also accepts $1 and ${1}, so rewrite those.
  const by = replacement?.constant?.replace(/\$(?:(\d+)|\{(\d+)\})/g, "\\$1$2");
  const bySql = by === undefined ? asText(replacement ?? text).sql : quoteText(by);
  const patternSql = asText(pattern ?? text).sql;
  const sql = `regexp_replace(${asText(text).sql}, ${patternSql}, ${bySql}${flagsOf(flags, name)})`;
  return { sql, type: text.type.name === "LargeUtf8" ? UTF8_VIEW : commonTextType([text.type]) };
};

const regexpMatch: SpecialFunction = ([text, pattern, flags], name) => {
  const options = flagsOf(flags, name);
  const source = constantOf(pattern, name, "pattern");
  const groups = [...source.replace(/\\.|\[[^\]]*\]/g, "").matchAll(/\((?!\?[^P<])/g)].length;
  const groupNumbers =
    groups === 0 ? [0] : Array.from({ length: groups }, (_none, index) => index + 1);
  const [textSql, patternSql] = [asText(text).sql, quoteText(source)];
  const parts = groupNumbers.map(
    (groupNumber) => `regexp_extract(${textSql}, ${patternSql}, ${groupNumber}${options})`,
  );
  const matches = `regexp_matches(${textSql}, ${patternSql}${options})`;
  const item = text.type.name === "LargeUtf8" ? UTF8_VIEW : commonTextType([text.type]);
  return { sql: `CASE WHEN ${matches} THEN [${parts.join(", ")}] END`, type: arrowListType(item) };
};

/**
 * Returns the SQL for the text from position `start` on, or for the whole text if there is no
 * start.
 */
function tailOf(text: TypedExpression, start: TypedExpression | undefined): string {
  const { sql } = asText(text);
  return start === undefined ? sql : `substr(${sql}, ${sqlWithExactType(start)})`;
}

const regexpCount: SpecialFunction = ([text, pattern, start, flags], name) => {
  const options = flags === undefined ? "" : `, 0${flagsOf(flags, name)}`;
  const patternSql = asText(pattern ?? text).sql;
  return {
    sql: `len(regexp_extract_all(${tailOf(text, start)}, ${patternSql}${options}))`,
    type: INT64,
  };
};

const regexpInstr: SpecialFunction = ([text, pattern, start, ...others], name) => {
  if (others.length > 0) {
    throw notImplementedError(`${name} with more than a start`);
  }
  const tail = tailOf(text, start);
  const patternSql = asText(pattern ?? text).sql;
  // Compute the position of the first match from the length of the text that precedes it.
  const before = `regexp_extract(${tail}, '(?s)^(.*?)(?:' || ${patternSql} || ')', 1)`;
  const offset = start === undefined ? "1" : sqlWithExactType(start);
  const matches = `regexp_matches(${tail}, ${patternSql})`;
  const position = `length(${before}) + ${offset}`;
  return {
    sql: `CASE WHEN ${matches} THEN ${position} WHEN NOT ${matches} THEN 0 END`,
    type: INT64,
  };
};

const encode: SpecialFunction = ([value, format], name) => {
  const word = constantOf(format, name, "format");
  const bytes = sqlWithExactType(convertToType(value, BINARY));
  const isLarge = value.type.name.startsWith("Large");
  const type = isLarge ? parseArrowType("LargeUtf8") : commonTextType([value.type]);
  if (word === "hex") return { sql: `lower(hex(${bytes}))`, type, isExact: true };
  if (word === "base64pad") return { sql: `to_base64(${bytes})`, type, isExact: true };
  if (word === "base64") return { sql: `rtrim(to_base64(${bytes}), '=')`, type, isExact: true };
  throw unknownEncoding(name, word);
};

const decode: SpecialFunction = ([value, format], name) => {
  const word = constantOf(format, name, "format");
  const { sql } = asText(value);
  if (word === "hex") return { sql: `unhex(${sql})`, type: BINARY, isExact: true };
  if (word !== "base64" && word !== "base64pad") throw unknownEncoding(name, word);
  const length = `CAST((length(${sql}) + 3) // 4 * 4 AS INTEGER)`;
  return { sql: `from_base64(rpad(${sql}, ${length}, '='))`, type: BINARY, isExact: true };
};

function unknownEncoding(name: string, word: string): Error {
  const detail = `There is no built-in encoding named '${word}', currently supported encodings are`;
  return planningError(`${name}: ${detail}: base64, base64pad, hex`);
}

const digest: SpecialFunction = ([value, method], name) => {
  const word = constantOf(method, name, "method");
  if (word !== "md5" && word !== "sha256") {
    throw executionError(`${name} knows md5 and sha256, not ${word}`);
  }
  return { sql: `unhex(${word}(${sqlWithExactType(value)}))`, type: BINARY, isExact: true };
};

const element: SpecialFunction = ([list, index]) => {
  const position = index === undefined ? "" : sqlWithExactType(convertToType(index, INT64));
  const type = list.type.item;
  if (type === undefined) throw notAList(list.type);
  return { sql: `list_extract(${list.sql}, ${position})`, type, isExact: true };
};

const slice: SpecialFunction = ([list, ...bounds]) => {
  if (list.type.item === undefined) throw notAList(list.type);
  const indexes = bounds.map((bound) => sqlWithExactType(convertToType(bound, INT64)));
  const sql = `list_slice(${[list.sql, ...indexes].join(", ")})`;
  return { sql, type: list.type, isExact: true };
};

function notAList(type: ArrowType): Error {
  return planningError(`${type.name} is not a list`);
}

const makeArray: SpecialFunction = (parameters) => {
  const items = convertToCommonType(parameters, "'make_array'");
  const type = arrowListType(items[0]?.type ?? NULL);
  return { sql: `[${items.map(({ sql }) => sql).join(", ")}]`, type, isExact: true };
};

/** Translates array_to_string, which prints whole floats without a decimal point. */
const joinItems: SpecialFunction = ([list, separator, forNull]) => {
  if (list.type.item === undefined) throw notAList(list.type);
  const items = sqlWithExactType(convertToType(list, arrowListType(UTF8)));
  const texts = list.type.item.kind === "float" ? withoutPoint(items) : items;
  const all =
    forNull === undefined
      ? texts
      : `list_transform(${texts}, lambda item: coalesce(item, ${asText(forNull).sql}))`;
  const sql = `array_to_string(${all}, ${asText(separator ?? list).sql})`;
  return { sql, type: UTF8, isExact: true };
};

function withoutPoint(items: string): string {
  return `list_transform(${items}, lambda item: regexp_replace(item, '\\.0$', ''))`;
}

function dimensionsOf(type: ArrowType): number {
  return type.item === undefined ? 0 : 1 + dimensionsOf(type.item);
}

/** Functions whose result type or SQL depends on more than the kinds of their arguments. */
export const SPECIAL_FUNCTIONS: ReadonlyMap<string, SpecialFunction> = new Map<
  string,
  SpecialFunction
>([
  ["array_element", element],
  ["array_ndims", ([list]) => ({ sql: String(dimensionsOf(list.type)), type: UINT64 })],
  ["array_slice", slice],
  ["array_to_string", joinItems],
  ["arrow_cast", castArrow],
  ["arrow_try_cast", castArrow],
  ["arrow_typeof", ([value]) => ({ sql: quoteText(value.type.name), type: UTF8, isExact: true })],
  ["coalesce", choose],
  ["date_part", datePart],
  ["date_trunc", dateTrunc],
  ["decode", decode],
  ["digest", digest],
  ["encode", encode],
  ["greatest", choose],
  ["least", choose],
  ["make_array", makeArray],
  [
    "nullif",
    ([value, other]) => {
      const [left, right] = alignForComparison(value, other ?? value, "=");
      const sql = `CASE WHEN ${left} = ${right} THEN NULL ELSE ${sqlWithExactType(value)} END`;
      return { sql, type: value.type };
    },
  ],
  ["nvl", choose],
  [
    "nvl2",
    ([value, ...others]) => {
      const [then, otherwise] = convertToCommonType(others, "'nvl2'");
      const sql = `CASE WHEN ${value.sql} IS NOT NULL THEN ${then?.sql} ELSE ${otherwise?.sql} END`;
      return { sql, type: then?.type ?? NULL };
    },
  ],
  ["regexp_count", regexpCount],
  ["regexp_instr", regexpInstr],
  [
    "regexp_like",
    ([text, pattern, flags], name) => {
      const patternSql = asText(pattern ?? text).sql;
      const sql = `regexp_matches(${asText(text).sql}, ${patternSql}${flagsOf(flags, name)})`;
      return { sql, type: BOOLEAN, isExact: true };
    },
  ],
  ["regexp_match", regexpMatch],
  ["regexp_replace", regexpReplace],
  ["to_char", toChar],
  ["to_date", toDate],
  ["to_timestamp", toTimestamp],
  ...Object.keys(TIMESTAMP_UNITS).map((name): [string, SpecialFunction] => [name, toTimestamp]),
  ["unnest", ([list]) => unnest(list)],
  ...[...JSON_FUNCTIONS].map(([name, read]): [string, SpecialFunction] => [
    name,
    ([document, ...path]) => read(document, path),
  ]),
]);

function unnest(list: TypedExpression): TranslatedFunctionCall {
  if (list.type.item === undefined) throw notAList(list.type);
  const print: TypedExpression["print"] = (style) => `UNNEST(${list.print(style)})`;
  return { sql: `unnest(${withExactType(list).sql})`, type: list.type.item, print };
}

/**
 * Translates `now()` and the other functions that return the current time. Returns undefined for
 * any other name.
 */
export function translateCurrentTime(
  name: string,
  nowMs: number,
): TranslatedFunctionCall | undefined {
  const time = new Date(nowMs).toISOString().slice(0, -1);
  const [day = "", hour = ""] = time.split("T");
  switch (name) {
    case "now":
    case "current_timestamp":
      return { sql: `TIMESTAMP '${day} ${hour}'`, type: TIMESTAMP, isExact: true };
    case "current_date":
      return { sql: `DATE '${day}'`, type: DATE, isExact: true };
    case "current_time":
      return { sql: `TIME '${hour}'`, type: TIME, isExact: true };
    default:
      return undefined;
  }
}
