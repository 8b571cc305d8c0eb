import { executionError, notImplementedError } from "../query-error.ts";

/** The unit of a time, timestamp or duration. */
export type TimeUnit = "s" | "ms" | "µs" | "ns";

/** The family to which a type belongs. */
export type TypeKind =
  | "null"
  | "boolean"
  | "integer"
  | "float"
  | "decimal"
  | "text"
  | "bytes"
  | "date"
  | "time"
  | "timestamp"
  | "duration"
  | "interval"
  | "list"
  /** The result of `->`: any JSON value. */
  | "json";

/**
 * The Arrow type of a value, which clients see, with the DuckDB type that stores it. Two types are
 * equal if their names are equal.
 */
export interface ArrowType {
  /** The type's name as `arrow_typeof` prints it, such as `Int64`. */
  readonly name: string;
  readonly kind: TypeKind;
  /** The DuckDB type that holds its values. */
  readonly engine: string;
  /** The width of an integer or float. */
  readonly bits?: number;
  readonly isSigned?: boolean;
  /** The total digits of a decimal, and its digits after the point. */
  readonly precision?: number;
  readonly scale?: number;
  readonly unit?: TimeUnit;
  readonly zone?: string;
  /** The element type of a list. */
  readonly item?: ArrowType;
}

export const NULL: ArrowType = { name: "Null", kind: "null", engine: "INTEGER" };
export const BOOLEAN: ArrowType = { name: "Boolean", kind: "boolean", engine: "BOOLEAN" };
export const UTF8: ArrowType = { name: "Utf8", kind: "text", engine: "VARCHAR" };
export const LARGE_UTF8: ArrowType = { ...UTF8, name: "LargeUtf8" };
export const UTF8_VIEW: ArrowType = { ...UTF8, name: "Utf8View" };
export const BINARY: ArrowType = { name: "Binary", kind: "bytes", engine: "BLOB" };
export const LARGE_BINARY: ArrowType = { ...BINARY, name: "LargeBinary" };
export const DATE: ArrowType = { name: "Date32", kind: "date", engine: "DATE" };
export const TIME: ArrowType = { name: "Time64(ns)", kind: "time", engine: "TIME", unit: "ns" };
export const INTERVAL: ArrowType = {
  name: "Interval(MonthDayNano)",
  kind: "interval",
  engine: "INTERVAL",
};
export const JSON_ARROW_TYPE: ArrowType = { name: "Union", kind: "json", engine: "VARCHAR" };
export const FLOAT32: ArrowType = { name: "Float32", kind: "float", engine: "FLOAT", bits: 32 };
export const FLOAT64: ArrowType = { name: "Float64", kind: "float", engine: "DOUBLE", bits: 64 };

const ENGINE_INTEGERS = new Map([
  [8, "TINYINT"],
  [16, "SMALLINT"],
  [32, "INTEGER"],
  [64, "BIGINT"],
]);

function integer(bits: number, isSigned: boolean): ArrowType {
  const name = `${isSigned ? "Int" : "UInt"}${bits}`;
  const engine = `${isSigned ? "" : "U"}${ENGINE_INTEGERS.get(bits)}`;
  return { name, kind: "integer", engine, bits, isSigned };
}

export const INT32 = integer(32, true);
export const INT64 = integer(64, true);
export const UINT64 = integer(64, false);

/** Maximum number of digits of a DuckDB decimal. */
const DIGITS_MAX = 38;

export function arrowDecimalType(precision: number, scale: number): ArrowType {
  const digits = Math.min(precision, DIGITS_MAX);
  return {
    name: `Decimal128(${digits}, ${scale})`,
    kind: "decimal",
    engine: `DECIMAL(${digits},${scale})`,
    precision: digits,
    scale,
  };
}

export function arrowTimestampType(unit: TimeUnit, zone?: string): ArrowType {
  if (zone === undefined) {
    return { name: `Timestamp(${unit})`, kind: "timestamp", engine: "TIMESTAMP", unit };
  }
  const name = `Timestamp(${unit}, ${JSON.stringify(zone)})`;
  return { name, kind: "timestamp", engine: "TIMESTAMPTZ", unit, zone };
}

export function arrowDurationType(unit: TimeUnit): ArrowType {
  return { name: `Duration(${unit})`, kind: "duration", engine: "INTERVAL", unit };
}

export function arrowListType(item: ArrowType): ArrowType {
  return { name: `List(${item.name})`, kind: "list", engine: `${item.engine}[]`, item };
}

export const TIMESTAMP = arrowTimestampType("ns");

const SIMPLE_TYPES: ReadonlyMap<string, ArrowType> = new Map(
  [
    NULL,
    BOOLEAN,
    UTF8,
    LARGE_UTF8,
    UTF8_VIEW,
    BINARY,
    LARGE_BINARY,
    DATE,
    TIME,
    INTERVAL,
    FLOAT32,
    FLOAT64,
    ...[8, 16, 32, 64].flatMap((bits) => [integer(bits, true), integer(bits, false)]),
  ].map((type) => [type.name, type]),
);

const UNITS: Readonly<Record<string, TimeUnit>> = {
  s: "s",
  ms: "ms",
  us: "µs",
  µs: "µs",
  ns: "ns",
  Second: "s",
  Millisecond: "ms",
  Microsecond: "µs",
  Nanosecond: "ns",
};

/** Reads a type as `arrow_typeof` prints it, or with the longer names of units. */
export function parseArrowType(name: string): ArrowType {
  const simple = SIMPLE_TYPES.get(name);
  if (simple !== undefined) return simple;
  const [, head = "", body = ""] = /^(\w+)\((.*)\)$/s.exec(name) ?? [];
  const [first = "", second = ""] = body.split(",").map((part) => part.trim());
  const unit = UNITS[first];
  if (head === "List") return arrowListType(parseArrowType(body));
  if (head === "Duration" && unit !== undefined) return arrowDurationType(unit);
  if (head === "Timestamp" && unit !== undefined) {
    const zone = /^(?:Some\()?"(.*)"\)?$/.exec(second)?.[1];
    return arrowTimestampType(unit, zone);
  }
  if (head === "Decimal128" && /^\d+$/.test(first) && /^\d+$/.test(second)) {
    return arrowDecimalType(Number(first), Number(second));
  }
  throw executionError(
    `Unsupported type '${name}'. Must be a supported arrow type name such as ` +
      "'Int32' or 'Timestamp(ns)'",
  );
}

const INTEGERS: readonly (readonly [bits: number, names: readonly string[]])[] = [
  [8, ["tinyint"]],
  [16, ["smallint", "int2"]],
  [32, ["int", "integer", "int4"]],
  [64, ["bigint", "int8"]],
];
const SQL_NAMES: readonly (readonly [type: ArrowType, ...names: string[]])[] = [
  ...INTEGERS.flatMap(([bits, names]) => [
    [integer(bits, true), ...names] as const,
    [integer(bits, false), ...names.map((name) => `${name} unsigned`)] as const,
  ]),
  [BOOLEAN, "boolean", "bool"],
  [FLOAT32, "float", "float4", "real"],
  [FLOAT64, "float8", "double", "double precision"],
  [UTF8_VIEW, "char", "varchar", "text", "string"],
  [BINARY, "bytea"],
  [DATE, "date"],
  [TIME, "time"],
  [INTERVAL, "interval"],
  [TIMESTAMP, "timestamp", "timestamptz"],
  [TIMESTAMP, "timestamp with time zone", "timestamp without time zone"],
  [arrowDecimalType(38, 10), "decimal", "numeric"],
];
const SQL_TYPES = new Map(
  SQL_NAMES.flatMap(([type, ...names]) => names.map((name) => [name, type] as const)),
);

const TIMESTAMP_UNITS: Readonly<Record<string, TimeUnit>> = { 0: "s", 3: "ms", 6: "µs", 9: "ns" };

/** Parses a type name as it is written in CAST. */
export function parseSqlType(text: string): ArrowType {
  if (text.endsWith("[]")) return arrowListType(parseSqlType(text.slice(0, -2)));
  const [, name = text, size = "", rest = ""] = /^([^(]+)\(([^)]*)\)(.*)$/.exec(text) ?? [];
  const [first = "", second = "0"] = size.split(",");
  if (size !== "" && (name === "decimal" || name === "numeric")) {
    return arrowDecimalType(Number(first), Number(second));
  }
  const unit = TIMESTAMP_UNITS[first];
  if (size !== "" && name.startsWith("timestamp") && unit !== undefined)
    return arrowTimestampType(unit);
  const type = SQL_TYPES.get(`${name}${rest}`);
  if (type !== undefined) return type;
  const written = text.toUpperCase();
  throw notImplementedError(`Unsupported SQL type ${written}`);
}
