import { type ArrowType, FLOAT64, INT64, NULL, UINT64, UTF8 } from "./arrow-type.ts";

/**
 * How an expression is printed in the name of a result column. `name` is the normal style. `full`
 * has more detail, and Restate uses it for the arguments of a function that is called by an alias.
 */
export type ExpressionPrintStyle = "name" | "full";

/**
 * A translated expression: its SQL for the engine, and the type and printed name that clients see.
 */
export interface TypedExpression {
  /** The SQL, in parentheses where needed, so that it can be embedded anywhere. */
  readonly sql: string;
  readonly type: ArrowType;
  readonly print: (style: ExpressionPrintStyle) => string;
  /** True if the SQL already yields the DuckDB type `type.engine`, and needs no cast. */
  readonly isExact?: boolean;
  /** True for a column that the caller may not see. */
  readonly isWithheld?: boolean;
  /** The text of a string or interval literal. Undefined for any other expression. */
  readonly constant?: string;
  /** True for a number literal, which adopts the type of the other operand. */
  readonly isNumber?: boolean;
}

/** Quotes a string as an SQL literal. */
export function quoteText(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** Quotes a name as an SQL identifier. */
export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** Returns the expression's SQL, cast to its engine type if necessary. */
export function sqlWithExactType({ sql, type, isExact }: TypedExpression): string {
  return isExact === true ? sql : `CAST(${sql} AS ${type.engine})`;
}

export function withExactType(typed: TypedExpression): TypedExpression {
  return typed.isExact === true ? typed : { ...typed, sql: sqlWithExactType(typed), isExact: true };
}

export const NULL_EXPRESSION: TypedExpression = { sql: "NULL", type: NULL, print: () => "NULL" };

export function stringLiteralExpression(value: string): TypedExpression {
  const print = (): string => `Utf8("${value}")`;
  return { sql: quoteText(value), type: UTF8, print, isExact: true, constant: value };
}

const UINT64_MAX = 2n ** 64n - 1n;
const INT64_MAX = 2n ** 63n - 1n;

/**
 * Translates a number literal. An integer that fits into 64 bits stays an integer, and any other
 * number becomes a Float64.
 */
export function numberLiteralExpression(text: string): TypedExpression {
  const whole = /^-?\d+$/.test(text) ? BigInt(text) : undefined;
  const isSigned = whole !== undefined && whole <= INT64_MAX && whole >= -INT64_MAX - 1n;
  if (whole !== undefined && (isSigned || (whole > 0n && whole <= UINT64_MAX))) {
    const type = isSigned ? INT64 : UINT64;
    const print = (): string => `${type.name}(${whole})`;
    return { sql: String(whole), type, print, isNumber: true };
  }
  const value = Number(text);
  const sql = Number.isFinite(value) ? value.toExponential() : `'${value}'::DOUBLE`;
  const print = (): string => `Float64(${withoutExponent(value)})`;
  return { sql: `(${sql})`, type: FLOAT64, print, isExact: true, isNumber: true };
}

/** Formats a number without an exponent: `0.0000001`, not `1e-7`. */
function withoutExponent(value: number): string {
  if (!Number.isFinite(value)) return value < 0 ? "-inf" : "inf";
  const [mantissa = "", exponentText] = String(value).split("e");
  if (exponentText === undefined) return mantissa;
  const sign = mantissa.startsWith("-") ? "-" : "";
  const [whole = "", fraction = ""] = mantissa.replace("-", "").split(".");
  const exponent = Number(exponentText);
  if (exponent < 0) return `${sign}0.${"0".repeat(-exponent - 1)}${whole}${fraction}`;
  return `${sign}${whole}${fraction.padEnd(exponent, "0")}`;
}
