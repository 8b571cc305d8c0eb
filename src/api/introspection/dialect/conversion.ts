import { planningError, QueryError } from "../query-error.ts";
import { type ArrowType, FLOAT64, type TimeUnit, type TypeKind, UTF8 } from "./arrow-type.ts";
import { intervalSql, normalizeTimestampLiteral } from "./time-text.ts";
import { quoteText, sqlWithExactType, type TypedExpression, withExactType } from "./typed.ts";

/** The number of each time unit in one second. */
const PER_SECOND: Readonly<Record<TimeUnit, number>> = { s: 1, ms: 1e3, µs: 1e6, ns: 1e9 };
const MICROS_PER_SECOND = 1_000_000;
const ISO = "%Y-%m-%dT%H:%M:%S";

export interface ConversionOptions {
  /** True to yield null instead of an error, as TRY_CAST does. */
  readonly isTry?: boolean;
  /**
   * When an integer is converted to a timestamp: true to read it as seconds, false to read it in
   * the timestamp's own unit.
   */
  readonly countsSeconds?: boolean;
}

/**
 * Converts a value to a type as Restate does.
 *
 * @throws QueryError if the types have no conversion, or if a constant does not convert
 */
export function convertToType(
  value: TypedExpression,
  type: ArrowType,
  options: ConversionOptions = {},
): TypedExpression {
  if (value.type.name === type.name) return value;
  const { print } = value;
  if (value.type.kind === "null") {
    return { sql: `CAST(NULL AS ${type.engine})`, type, print, isExact: true };
  }
  try {
    const sql =
      type.kind === "list"
        ? listOfItems(value, type)
        : CONVERSIONS[type.kind][value.type.kind]?.(value, type, options);
    if (sql === undefined) throw noConversion(value.type, type);
    if (options.isTry !== true) return { sql, type, print };
    return { sql: `TRY(CAST(${sql} AS ${type.engine}))`, type, print, isExact: true };
  } catch (error) {
    if (options.isTry !== true || !(error instanceof ConstantError)) throw error;
    return { sql: `CAST(NULL AS ${type.engine})`, type, print, isExact: true };
  }
}

/** Thrown when a constant cannot be converted to a type. */
class ConstantError extends QueryError {}

function noConversion(from: ArrowType, to: ArrowType): Error {
  return planningError(`Unsupported CAST from ${from.name} to ${to.name}`);
}

function failed(value: string, type: ArrowType): Error {
  const detail = `Cannot cast string '${value}' to value of ${type.name} type`;
  return new ConstantError("QUERY_FAILED", `Datafusion error: Arrow error: Cast error: ${detail}`);
}

type Conversion = (value: TypedExpression, type: ArrowType, options: ConversionOptions) => string;

const asItIs: Conversion = ({ sql }) => sql;
/** Uses the engine's own CAST. */
const cast: Conversion = ({ sql }, type) => castTo(sql, type);
const castExactly: Conversion = (value, type) => castTo(sqlWithExactType(value), type);

/** The conversions between kinds of types, keyed by the target kind and then by the source kind. */
const CONVERSIONS: Readonly<
  Record<Exclude<TypeKind, "list">, Readonly<Partial<Record<TypeKind, Conversion>>>>
> = {
  null: {},
  text: {
    text: asItIs,
    integer: castExactly,
    decimal: castExactly,
    boolean: castExactly,
    date: castExactly,
    time: castExactly,
    // The engine prints 1e+20 and 1e-07, where Restate prints 1e20 and 1e-7.
    float: (value) =>
      `regexp_replace(CAST(${sqlWithExactType(value)} AS VARCHAR), 'e\\+?(-?)0*', 'e\\1')`,
    bytes: (value) => `decode(${sqlWithExactType(value)})`,
    timestamp: timestampAsText,
    duration: durationAsText,
    json: (value) => `(${sqlWithExactType(value)} ->> '$')`,
    list: listAsText,
  },
  integer: {
    integer: cast,
    boolean: cast,
    json: cast,
    float: (value, type) => castTo(`trunc(${sqlWithExactType(value)})`, type),
    decimal: (value, type) => castTo(`trunc(${sqlWithExactType(value)})`, type),
    date: ({ sql }, type) => castTo(`(${sql} - DATE '1970-01-01')`, type),
    timestamp: (value, type) => castTo(countOf(value), type),
    duration: (value, type) => castTo(countOf(value), type),
    text: integerOfText,
  },
  float: {
    integer: cast,
    float: cast,
    decimal: cast,
    boolean: cast,
    json: ({ sql }, type) => castTo(`(${sql} ->> '$')`, type),
    text: ({ sql, constant }, type) => {
      const isNumber = constant === undefined || /^\s*[+-]?(?:\d|\.\d|inf|nan)/i.test(constant);
      if (isNumber) return castTo(sql, type);
      throw failed(constant, type);
    },
  },
  decimal: { integer: castExactly, float: castExactly, decimal: castExactly, text: castExactly },
  boolean: { integer: cast, float: cast, json: cast, text: booleanOfText },
  date: {
    text: dateOfText,
    timestamp: (value, type) => castTo(`CAST(${sqlWithExactType(value)} AS TIMESTAMP)`, type),
    integer: ({ sql }) => `(DATE '1970-01-01' + CAST(${sql} AS INTEGER))`,
  },
  time: { text: cast, timestamp: cast },
  timestamp: {
    timestamp: cutToUnit(sqlWithExactType),
    date: cutToUnit(sqlWithExactType),
    integer: cutToUnit(({ sql }, { unit = "ns" }, { countsSeconds }) => {
      return `make_timestamp(CAST(${scaled(sql, countsSeconds ? "s" : unit)} AS BIGINT))`;
    }),
    float: cutToUnit(({ sql }) => `make_timestamp(CAST(${sql} * ${MICROS_PER_SECOND} AS BIGINT))`),
    // A timestamp without a zone is in UTC, the session's time zone.
    text: cutToUnit(({ sql, constant }) =>
      constant === undefined
        ? `CAST(${sql} AS TIMESTAMPTZ)`
        : `TIMESTAMPTZ '${normalizeTimestampLiteral(constant)}'`,
    ),
  },
  duration: {
    duration: asItIs,
    interval: asItIs,
    integer: ({ sql }, { unit = "ms" }) => `to_microseconds(CAST(${scaled(sql, unit)} AS BIGINT))`,
  },
  interval: {
    text: ({ sql, constant }) =>
      constant === undefined ? `CAST(${sql} AS INTERVAL)` : intervalSql(constant),
    duration: ({ sql }) => `CAST(${sql} AS INTERVAL)`,
  },
  bytes: { bytes: asItIs, text: ({ sql }) => `encode(${sql})` },
  json: { text: ({ sql }) => `CAST(to_json(${sql}) AS VARCHAR)` },
};

function castTo(sql: string, type: ArrowType): string {
  return `CAST(${sql} AS ${type.engine})`;
}

function listAsText(value: TypedExpression, type: ArrowType): string {
  const item = value.type.item ?? UTF8;
  const variable: TypedExpression = { sql: "item", type: item, print: value.print, isExact: true };
  const text = convertToType(variable, type).sql;
  const texts = `list_transform(${sqlWithExactType(value)}, lambda item: coalesce(${text}, ''))`;
  return `('[' || array_to_string(${texts}, ', ') || ']')`;
}

/** Formats a timestamp with as many fractional digits as it needs: zero, three or six. */
function timestampAsText(value: TypedExpression): string {
  const sql = `CAST(${sqlWithExactType(value)} AS TIMESTAMP)`;
  const zone = value.type.zone === undefined ? "" : "Z";
  return (
    `CASE WHEN epoch_us(${sql}) % 1000000 = 0 THEN strftime(${sql}, '${ISO}${zone}') ` +
    `WHEN epoch_us(${sql}) % 1000 = 0 THEN strftime(${sql}, '${ISO}.%g${zone}') ` +
    `ELSE strftime(${sql}, '${ISO}.%f${zone}') END`
  );
}

function durationAsText(value: TypedExpression): string {
  const micros = `epoch_us(${sqlWithExactType(value)})`;
  const digits = Math.log10(PER_SECOND[value.type.unit ?? "ms"]);
  const seconds = `CAST(${micros} % 60000000 AS DOUBLE) / ${MICROS_PER_SECOND}`;
  return (
    `printf('%d days %d hours %d mins %.${digits}f secs', ${micros} // 86400000000, ` +
    `${micros} // 3600000000 % 24, ${micros} // 60000000 % 60, ${seconds})`
  );
}

/** Returns the SQL for the number of time units since 1970, or in a duration. */
function countOf(value: TypedExpression): string {
  const { unit = "ms" } = value.type;
  const micros = `epoch_us(${sqlWithExactType(value)})`;
  return unit === "ns"
    ? `(${micros} * 1000)`
    : `(${micros} // ${MICROS_PER_SECOND / PER_SECOND[unit]})`;
}

/**
 * Converts text to an integer. It checks the format first, because the engine would round `5.7`.
 */
function integerOfText(
  { sql, constant }: TypedExpression,
  type: ArrowType,
  { isTry }: ConversionOptions,
): string {
  if (constant !== undefined) {
    if (!/^\s*[+-]?\d+\s*$/.test(constant)) throw failed(constant, type);
    return castTo(String(BigInt(constant.replace("+", ""))), type);
  }
  const message = `'Arrow error: Cast error: Cannot cast string ''' || ${sql} || ''' to a number'`;
  const otherwise = isTry === true ? "" : ` ELSE error(${message})`;
  return (
    `CASE WHEN ${sql} IS NULL OR regexp_full_match(${sql}, '\\s*[+-]?[0-9]+\\s*') ` +
    `THEN ${castTo(sql, type)}${otherwise} END`
  );
}

const TRUE_WORDS = ["true", "t", "yes", "y", "on", "1"];
const FALSE_WORDS = ["false", "f", "no", "n", "off", "0"];

function booleanOfText(
  { sql, constant }: TypedExpression,
  type: ArrowType,
  { isTry }: ConversionOptions,
): string {
  if (constant !== undefined) {
    const word = constant.trim().toLowerCase();
    if (![...TRUE_WORDS, ...FALSE_WORDS].includes(word)) throw failed(constant, type);
    return TRUE_WORDS.includes(word) ? "true" : "false";
  }
  const words = (list: readonly string[]): string => list.map(quoteText).join(", ");
  const text = `lower(trim(${sql}))`;
  const message = "Arrow error: Cast error: Cannot cast value to value of Boolean type";
  const otherwise = isTry === true ? "" : ` WHEN ${sql} IS NOT NULL THEN error('${message}')`;
  return (
    `CASE WHEN ${text} IN (${words(TRUE_WORDS)}) THEN true ` +
    `WHEN ${text} IN (${words(FALSE_WORDS)}) THEN false${otherwise} END`
  );
}

function dateOfText({ sql, constant }: TypedExpression, type: ArrowType): string {
  if (constant === undefined) return castTo(`CAST(${sql} AS TIMESTAMP)`, type);
  const [, year, month, day] = /^(\d{4})-?(\d\d?)-?(\d\d?)(?:$|[T ])/.exec(constant) ?? [];
  if (day === undefined) throw failed(constant, type);
  return castTo(`'${year}-${month}-${day}'`, type);
}

/**
 * Wraps a conversion so that it truncates to the target's unit. Dates, and timestamps with the same
 * or a coarser unit, need no truncation.
 */
function cutToUnit(instantOf: Conversion): Conversion {
  return (value, type, options) => {
    const sql = instantOf(value, type, options);
    const isCoarser = PER_SECOND[type.unit ?? "ns"] < PER_SECOND[value.type.unit ?? "s"];
    const cut = type.unit === "s" ? "second" : type.unit === "ms" ? "millisecond" : undefined;
    const isCut = (isCoarser || value.type.kind === "text") && cut !== undefined;
    return castTo(isCut ? `date_trunc('${cut}', CAST(${sql} AS TIMESTAMP))` : sql, type);
  };
}

/** Returns the SQL that converts a number of units to microseconds. */
function scaled(sql: string, unit: TimeUnit): string {
  if (unit === "ns") return `(${sql} // 1000)`;
  return `(CAST(${sql} AS BIGINT) * ${MICROS_PER_SECOND / PER_SECOND[unit]})`;
}

/** Converts the items of a list, or wraps a single value in a list. */
function listOfItems(value: TypedExpression, type: ArrowType): string | undefined {
  const { item: from } = value.type;
  const { item: to } = type;
  if (to === undefined) return undefined;
  if (from === undefined) return `[${withExactType(convertToType(value, to)).sql}]`;
  if (from.kind === "null") return castTo(value.sql, type);
  if (from.engine === to.engine) return value.sql;
  const variable: TypedExpression = { sql: "item", type: from, print: value.print, isExact: true };
  return (
    `list_transform(${sqlWithExactType(value)}, lambda ` +
    `item: ${sqlWithExactType(convertToType(variable, to))})`
  );
}

/** Converts a value to text, for `||` and `concat`. */
export function asText(value: TypedExpression): TypedExpression {
  return value.type.kind === "text" ? value : { ...convertToType(value, UTF8), print: value.print };
}

/** Converts a number to Float64, for mathematical functions. */
export function asFloat(value: TypedExpression): TypedExpression {
  return withExactType(convertToType(value, FLOAT64));
}
