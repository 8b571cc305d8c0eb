import { planningError } from "../query-error.ts";
import {
  type ArrowType,
  arrowDecimalType,
  arrowDurationType,
  arrowListType,
  arrowTimestampType,
  FLOAT32,
  FLOAT64,
  INT64,
  INTERVAL,
  LARGE_UTF8,
  NULL,
  parseArrowType,
  type TimeUnit,
  UTF8,
  UTF8_VIEW,
} from "./arrow-type.ts";
import { convertToType } from "./conversion.ts";
import { sqlWithExactType, type TypedExpression } from "./typed.ts";

const NUMBERS = new Set(["integer", "float", "decimal"]);
const BITS_MAX = 64;
/** Digits of the largest number of 64 bits. */
const DIGITS_OF_64_BITS = 20;

export function isNumeric({ kind }: ArrowType): boolean {
  return NUMBERS.has(kind);
}

/**
 * Returns the common type of two numeric types: a type that holds both, or else the type that
 * Restate chooses.
 */
export function commonNumericType(left: ArrowType, right: ArrowType): ArrowType {
  if (left.name === right.name) return left;
  const floats = [left, right].filter(({ kind }) => kind === "float");
  if (floats.length > 0) {
    const isLong = floats.some(({ bits }) => bits === BITS_MAX);
    return isLong || left.kind === "decimal" || right.kind === "decimal" ? FLOAT64 : FLOAT32;
  }
  if (left.kind === "decimal" || right.kind === "decimal") {
    const [a, b] = [decimalTypeFor(left), decimalTypeFor(right)];
    const scale = Math.max(a.scale ?? 0, b.scale ?? 0);
    return arrowDecimalType(Math.max(wholeDigits(a), wholeDigits(b)) + scale, scale);
  }
  const bits = Math.max(left.bits ?? 0, right.bits ?? 0);
  if (left.isSigned === right.isSigned) return (left.bits ?? 0) === bits ? left : right;
  const [signed, unsigned] = left.isSigned === true ? [left, right] : [right, left];
  if ((signed.bits ?? 0) > (unsigned.bits ?? 0)) return signed;
  if (bits === BITS_MAX) return arrowDecimalType(DIGITS_OF_64_BITS, 0);
  return parseArrowType(`Int${2 * bits}`);
}

/**
 * Returns a decimal type unchanged, and `Decimal128(20, 0)`, which holds every 64-bit integer, for
 * any other type.
 */
export function decimalTypeFor(type: ArrowType): ArrowType {
  return type.kind === "decimal" ? type : arrowDecimalType(DIGITS_OF_64_BITS, 0);
}

function wholeDigits({ precision = 0, scale = 0 }: ArrowType): number {
  return precision - scale;
}

const FINENESS: readonly TimeUnit[] = ["s", "ms", "µs", "ns"];

function finerUnit(left: ArrowType, right: ArrowType): TimeUnit {
  const unitOf = ({ unit = "s" }: ArrowType): number => FINENESS.indexOf(unit);
  return FINENESS[Math.max(unitOf(left), unitOf(right))] ?? "ns";
}

/** Returns the string type to which all the given string types are converted. */
export function commonTextType(types: readonly ArrowType[]): ArrowType {
  const names = new Set(types.map(({ name }) => name));
  if (names.has(UTF8_VIEW.name)) return UTF8_VIEW;
  return names.has(LARGE_UTF8.name) ? LARGE_UTF8 : UTF8;
}

/**
 * Returns the common type to which values of both types convert, or undefined if they have no
 * common type.
 *
 * @param textWins true converts numbers to text, as in CASE; otherwise the text has to be a number
 */
export function commonType(
  left: ArrowType,
  right: ArrowType,
  textWins = false,
): ArrowType | undefined {
  if (left.name === right.name || right.kind === "null") return left;
  if (left.kind === "null") return right;
  if (isNumeric(left) && isNumeric(right)) return commonNumericType(left, right);
  if (left.kind === "text" && right.kind === "text") return commonTextType([left, right]);
  if (left.kind === "list" && right.kind === "list") {
    const item = commonType(left.item ?? NULL, right.item ?? NULL, textWins);
    return item === undefined ? undefined : arrowListType(item);
  }
  return commonTime(left, right) ?? commonWithText(left, right, textWins);
}

function commonTime(left: ArrowType, right: ArrowType): ArrowType | undefined {
  const kinds = new Set([left.kind, right.kind]);
  const isOf = (...expected: string[]): boolean =>
    expected.every((kind) => kinds.delete(kind as never)) && kinds.size === 0;
  if (left.kind === "timestamp" && right.kind === "timestamp") {
    return arrowTimestampType(finerUnit(left, right), left.zone ?? right.zone);
  }
  if (left.kind === "duration" && right.kind === "duration")
    return arrowDurationType(finerUnit(left, right));
  if (isOf("date", "timestamp")) return arrowTimestampType("ns");
  return undefined;
}

function commonWithText(
  left: ArrowType,
  right: ArrowType,
  textWins: boolean,
): ArrowType | undefined {
  const text = [left, right].find(({ kind }) => kind === "text");
  const other = text === left ? right : left;
  if (text === undefined) return undefined;
  if (isNumeric(other)) return textWins ? text : other;
  if (["timestamp", "date", "time", "interval", "bytes"].includes(other.kind)) return other;
  return textWins && other.kind === "boolean" ? text : undefined;
}

/**
 * Converts values to their common type.
 *
 * @param what the expression, for the error message
 * @throws QueryError if they have no common type
 */
export function convertToCommonType(
  values: readonly TypedExpression[],
  what: string,
  textWins = false,
): readonly TypedExpression[] {
  let type: ArrowType = NULL;
  for (const value of values) {
    const common = commonType(type, value.type, textWins);
    if (common === undefined) {
      throw planningError(
        `Failed to coerce ${type.name} and ${value.type.name} to a common type in ${what}`,
      );
    }
    type = common;
  }
  return values.map((value) => ({ ...convertedTo(value, type), print: value.print }));
}

function convertedTo(value: TypedExpression, type: ArrowType): TypedExpression {
  const converted = convertToType(value, type);
  return { ...converted, sql: sqlWithExactType(converted), isExact: true };
}

/**
 * Converts both sides of a comparison so that the engine compares them as Restate does. Columns
 * stay unconverted wherever possible, so that the engine can skip data that does not match.
 */
export function alignForComparison(
  left: TypedExpression,
  right: TypedExpression,
  operator: string,
): readonly [string, string] {
  const types: readonly [ArrowType, ArrowType] = [left.type, right.type];
  const [leftKind, rightKind] = [left.type.kind, right.type.kind];
  const isPlain =
    (isNumeric(left.type) && isNumeric(right.type)) ||
    (leftKind === rightKind && !["json", "list"].includes(leftKind) && isSameEngine(...types)) ||
    leftKind === "null" ||
    rightKind === "null";
  if (isPlain) return [left.sql, right.sql];
  if (leftKind === "json") return [jsonAs(left, right.type), right.sql];
  if (rightKind === "json") return [left.sql, jsonAs(right, left.type)];
  const type = comparedAs(...types);
  if (type === undefined) {
    throw planningError(
      "Cannot infer common argument type for comparison operation " +
        `${left.type.name} ${operator} ${right.type.name}`,
    );
  }
  const sqlOf = (value: TypedExpression): string => {
    return isSameEngine(value.type, type)
      ? value.sql
      : sqlWithExactType(convertToType(value, type));
  };
  return [sqlOf(left), sqlOf(right)];
}

function isSameEngine(left: ArrowType, right: ArrowType): boolean {
  return left.engine === right.engine;
}

/**
 * Returns the SQL that converts a JSON value for comparison with a value of `type`. If the
 * conversion fails, the SQL yields null, so the comparison does not match.
 */
function jsonAs(value: TypedExpression, type: ArrowType): string {
  if (type.kind === "text" || type.kind === "json") return `(${value.sql} ->> '$')`;
  return convertToType(value, isNumeric(type) ? FLOAT64 : type, { isTry: true }).sql;
}

function comparedAs(left: ArrowType, right: ArrowType): ArrowType | undefined {
  const kinds = [left.kind, right.kind];
  if (kinds.includes("interval") && kinds.includes("duration")) return INTERVAL;
  // A date is compared with an integer as its number of days since 1970.
  if (kinds.includes("date") && kinds.includes("integer")) return INT64;
  const common = commonType(left, right);
  const zone = left.zone ?? right.zone;
  if (common?.kind === "timestamp" && zone !== undefined) return arrowTimestampType("ns", zone);
  return common;
}
