import { type ArrowType, FLOAT64, INT64, NULL, UINT64, UTF8 } from "./arrow-type.ts";

/**
 * How an expression is printed: in the names of result columns, or inside of a function that was
 * called by its second name, where the original prints more.
 */
export type Style = "name" | "full";

/** An expression in the language of the engine, and what clients know of it. */
export interface Typed {
  /** Can stand anywhere: it is in parentheses if it has to be. */
  readonly sql: string;
  readonly type: ArrowType;
  readonly print: (style: Style) => string;
  /** The engine's value has exactly the type that belongs to `type`. */
  readonly isExact?: boolean;
  /** A column that who asks may not see. */
  readonly isWithheld?: boolean;
  /** The text of a constant. */
  readonly constant?: string;
  /** A number as it was written, which takes the type of what it meets. */
  readonly isNumber?: boolean;
}

/** A text as the engine reads it. */
export function quoteText(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** A name as the engine reads it. */
export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** The expression with its value in exactly the type that the engine has for it. */
export function exactSql({ sql, type, isExact }: Typed): string {
  return isExact === true ? sql : `CAST(${sql} AS ${type.engine})`;
}

export function exact(typed: Typed): Typed {
  return typed.isExact === true ? typed : { ...typed, sql: exactSql(typed), isExact: true };
}

export const NULL_VALUE: Typed = { sql: "NULL", type: NULL, print: () => "NULL" };

export function textValue(value: string): Typed {
  const print = (): string => `Utf8("${value}")`;
  return { sql: quoteText(value), type: UTF8, print, isExact: true, constant: value };
}

const UINT64_MAX = 2n ** 64n - 1n;
const INT64_MAX = 2n ** 63n - 1n;

/** A number as it was written: a whole one if it fits into 64 bits. */
export function numberValue(text: string): Typed {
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

/** All digits of a number: `0.0000001` and not `1e-7`. */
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
