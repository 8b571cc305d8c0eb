import { notImplementedError, planningError } from "../query-error.ts";
import {
  type ArrowType,
  arrowDecimalType,
  arrowDurationType,
  arrowListType,
  arrowTimestampType,
  BOOLEAN,
  DATE,
  FLOAT64,
  INT64,
  INTERVAL,
  NULL,
} from "./arrow-type.ts";
import {
  alignForComparison,
  commonNumericType,
  commonTextType,
  commonType,
  convertToCommonType,
  decimalTypeFor,
  isNumeric,
} from "./coercion.ts";
import { asFloat, asText, convertToType } from "./conversion.ts";
import { extractJsonMember, extractJsonText, translateJsonContains } from "./json-path.ts";
import { intervalInWholeDaysSql } from "./time-text.ts";
import { quoteText, sqlWithExactType, type TypedExpression } from "./typed.ts";

const COMPARISONS = new Set(["=", "!=", "<", ">", "<=", ">="]);
const DISTINCTIONS = new Set(["IS DISTINCT FROM", "IS NOT DISTINCT FROM"]);
/** The operators that match regular expressions. The forms with `*` ignore case. */
const REGULAR = new Set(["~", "!~", "~*", "!~*"]);
const PATTERNS: ReadonlyMap<string, "LIKE" | "ILIKE"> = new Map([
  ["~~", "LIKE"],
  ["!~~", "LIKE"],
  ["~~*", "ILIKE"],
  ["!~~*", "ILIKE"],
]);
const BITS: Readonly<Record<string, string>> = { "&": "&", "|": "|", "<<": "<<", ">>": ">>" };
/** The number of fractional digits that a decimal division adds. */
const DIGITS_OF_DIVISION = 4;

/** Translates a binary operator. */
export function translateBinaryOperator(
  written: string,
  left: TypedExpression,
  right: TypedExpression,
): TypedExpression {
  const operator = written === "==" ? "=" : written === "<>" ? "!=" : written;
  const print = (style: "name" | "full"): string =>
    `${left.print(style)} ${operator === "#" ? "BIT_XOR" : operator} ${right.print(style)}`;
  if (COMPARISONS.has(operator) || DISTINCTIONS.has(operator)) {
    const [leftSql, rightSql] = alignForComparison(left, right, operator);
    return { sql: `(${leftSql} ${operator} ${rightSql})`, type: BOOLEAN, print, isExact: true };
  }
  if ("+-*/%".includes(operator)) return { ...calculate(operator, left, right), print };
  if (operator === "^") return power(left, right);
  if (operator === "||") return concatenate(left, right, print);
  if (REGULAR.has(operator)) return { ...matchRegular(left, right, operator), print };
  const pattern = PATTERNS.get(operator);
  if (pattern !== undefined) {
    return { ...translatePatternMatch(left, right, pattern, operator.startsWith("!")), print };
  }
  return operateOnBits(operator, left, right, print) ?? operateOnParts(operator, left, right);
}

function unsupported(operator: string, left: ArrowType, right: ArrowType): Error {
  const detail = `${left.name} ${operator} ${right.name} to valid types`;
  return planningError(`Cannot coerce arithmetic expression ${detail}`);
}

type Value = Omit<TypedExpression, "print">;

function calculate(operator: string, left: TypedExpression, right: TypedExpression): Value {
  const isNull = left.type.kind === "null" || right.type.kind === "null";
  if (isNull || (isNumeric(left.type) && isNumeric(right.type))) {
    return calculateNumbers(operator, left, right);
  }
  const value = calculateTimes(operator, left, right);
  if (value === undefined) throw unsupported(operator, left.type, right.type);
  return value;
}

function calculateNumbers(operator: string, left: TypedExpression, right: TypedExpression): Value {
  const known = commonType(left.type, right.type) ?? NULL;
  const type = known.kind === "null" ? INT64 : known;
  if (left.type.kind === "null" || right.type.kind === "null") {
    return { sql: `CAST(NULL AS ${type.engine})`, type, isExact: true };
  }
  if (type.kind === "decimal") return calculateDecimals(operator, left, right);
  const [leftSql, rightSql] = [left, right].map((value) =>
    sqlWithExactType(convertToType(value, type)),
  );
  const isDivision = operator === "/" || operator === "%";
  if (type.kind === "float" || !isDivision) {
    return { sql: `(${leftSql} ${operator} ${rightSql})`, type };
  }
  const divisor = right.isNumber === true && right.sql !== "0" ? rightSql : notZero(rightSql ?? "");
  return { sql: `(${leftSql} ${operator === "/" ? "//" : "%"} ${divisor})`, type };
}

/** Makes a division by zero fail as in Restate. The engine would return null. */
function notZero(sql: string): string {
  const failure = "error('Arrow error: Divide by zero error')";
  return `(CASE WHEN ${sql} = 0 THEN ${failure} ELSE ${sql} END)`;
}

function calculateDecimals(operator: string, left: TypedExpression, right: TypedExpression): Value {
  const [a, b] = [decimalTypeFor(left.type), decimalTypeFor(right.type)];
  const [leftScale, rightScale] = [a.scale ?? 0, b.scale ?? 0];
  const [leftDigits, rightDigits] = [a.precision ?? 0, b.precision ?? 0];
  const [leftSql, rightSql] = [left, right].map(decimalSql);
  const common = commonNumericType(a, b);
  switch (operator) {
    case "*": {
      const type = arrowDecimalType(leftDigits + rightDigits + 1, leftScale + rightScale);
      return { sql: `(${leftSql} * ${rightSql})`, type };
    }
    case "/": {
      // Digits beyond the result's scale are truncated, not rounded.
      const scale = leftScale + DIGITS_OF_DIVISION;
      const type = arrowDecimalType(leftDigits - leftScale + rightScale + scale, scale);
      const raised = (sql = "", by = 0): string => `CAST(${sql} * ${10 ** by} AS HUGEINT)`;
      const quotient =
        `${raised(leftSql, leftScale + rightScale + DIGITS_OF_DIVISION)} // ` +
        notZero(raised(rightSql, rightScale));
      const unit = `CAST(${(10 ** -scale).toFixed(scale)} AS DECIMAL(${scale + 1},${scale}))`;
      return { sql: `(CAST(${quotient} AS DECIMAL(${38 - scale - 1},0)) * ${unit})`, type };
    }
    case "%":
      return { sql: `(${leftSql} % ${notZero(rightSql ?? "")})`, type: common };
    default: {
      const type = arrowDecimalType((common.precision ?? 0) + 1, common.scale ?? 0);
      return { sql: `(${leftSql} ${operator} ${rightSql})`, type };
    }
  }
}

/**
 * Returns the SQL for an operand of decimal arithmetic. An integer is cast to DuckDB's 128-bit
 * HUGEINT, so that it cannot overflow.
 */
function decimalSql(value: TypedExpression): string {
  return value.type.kind === "decimal" ? sqlWithExactType(value) : `CAST(${value.sql} AS HUGEINT)`;
}

/**
 * Translates `+` and `-` on timestamps, dates, times and intervals. Returns undefined for an
 * unsupported combination.
 */
function calculateTimes(
  operator: string,
  left: TypedExpression,
  right: TypedExpression,
): Value | undefined {
  if (operator !== "+" && operator !== "-") return undefined;
  const [one, other] = [left.type, right.type];
  const isLength = ({ kind }: ArrowType): boolean => kind === "interval" || kind === "duration";
  const plain = `(${sqlWithExactType(left)} ${operator} ${sqlWithExactType(right)})`;
  if (isLength(one) && isLength(other)) {
    const isSame = one.kind === "duration" && other.kind === "duration";
    return { sql: plain, type: isSame ? (commonType(one, other) ?? one) : INTERVAL };
  }
  if (one.kind === "date" && isLength(other)) return shiftDate(operator, left, right);
  if (one.kind === "date" && other.kind === "integer") {
    return { sql: `(${left.sql} ${operator} CAST(${right.sql} AS INTEGER))`, type: DATE };
  }
  if ((one.kind === "timestamp" || one.kind === "time") && isLength(other)) {
    return { sql: plain, type: one };
  }
  if (operator === "+") {
    const isSwapped = isLength(one) && ["timestamp", "date", "time"].includes(other.kind);
    return isSwapped ? calculateTimes(operator, right, left) : undefined;
  }
  if (one.kind === "date" && other.kind === "date") return { sql: plain, type: INT64 };
  return difference(left, right);
}

/** Adds an interval to a date, or subtracts it. Any part of less than a day is ignored. */
function shiftDate(operator: string, date: TypedExpression, length: TypedExpression): Value {
  const days =
    length.constant === undefined
      ? `to_days(CAST(epoch_us(${length.sql}) // 86400000000 AS INTEGER))`
      : intervalInWholeDaysSql(length.constant);
  return {
    sql: `CAST(${sqlWithExactType(date)} ${operator} ${days} AS DATE)`,
    type: DATE,
    isExact: true,
  };
}

function difference(left: TypedExpression, right: TypedExpression): Value | undefined {
  const isPoint = ({ kind }: ArrowType): boolean => kind === "timestamp" || kind === "date";
  if (!isPoint(left.type) || !isPoint(right.type)) return undefined;
  const isSame = left.type.name === right.type.name;
  const type = arrowTimestampType("ns", left.type.zone ?? right.type.zone);
  const [leftSql, rightSql] = [left, right].map((value) =>
    value.type.engine === type.engine
      ? sqlWithExactType(value)
      : sqlWithExactType(convertToType(value, type)),
  );
  const unit = isSame ? (left.type.unit ?? "ns") : "ns";
  // Subtract the timestamps as microseconds. DuckDB's own subtraction yields an interval with days,
  // which would be printed as days.
  const micros = `(epoch_us(${leftSql}) - epoch_us(${rightSql}))`;
  return { sql: `to_microseconds(${micros})`, type: arrowDurationType(unit), isExact: true };
}

function power(base: TypedExpression, exponent: TypedExpression): TypedExpression {
  const sql = `power(${asFloat(base).sql}, ${asFloat(exponent).sql})`;
  const print: TypedExpression["print"] = (style) =>
    `power(${base.print(style)},${exponent.print(style)})`;
  return { sql, type: FLOAT64, print, isExact: true };
}

function concatenate(
  left: TypedExpression,
  right: TypedExpression,
  print: TypedExpression["print"],
): TypedExpression {
  const [one, other] = [left.type.kind, right.type.kind];
  if (one === "list" || other === "list") return joinLists(left, right);
  const texts = [left, right].filter(({ type }) => type.kind === "text");
  if (texts.length === 0) {
    throw planningError(
      "Cannot infer common string type for string concat operation " +
        `${left.type.name} || ${right.type.name}`,
    );
  }
  const type = commonTextType(texts.map((text) => text.type));
  return { sql: `(${asText(left).sql} || ${asText(right).sql})`, type, print, isExact: true };
}

function joinLists(left: TypedExpression, right: TypedExpression): TypedExpression {
  const name =
    left.type.kind !== "list"
      ? "array_prepend"
      : right.type.kind === "list"
        ? "array_concat"
        : "array_append";
  const lists = [left, right].map((value) =>
    value.type.kind === "list"
      ? value
      : {
          ...value,
          sql: `[${sqlWithExactType(value)}]`,
          type: arrowListType(value.type),
          isExact: true,
        },
  );
  const [one, other] = convertToCommonType(lists, `'${name}'`);
  const print: TypedExpression["print"] = (style) =>
    `${name}(${left.print(style)},${right.print(style)})`;
  return { sql: `(${one?.sql} || ${other?.sql})`, type: one?.type ?? NULL, print, isExact: true };
}

function textOrRefuse(value: TypedExpression, other: TypedExpression, operator: string): string {
  if (value.type.kind === "text" || value.type.kind === "null") return value.sql;
  if (value.type.kind === "json") return asText(value).sql;
  throw planningError(
    `There isn't a common type to coerce ${value.type.name} and ` +
      `${other.type.name} in ${operator} expression`,
  );
}

function matchRegular(value: TypedExpression, pattern: TypedExpression, operator: string): Value {
  const [valueSql, patternSql] = [
    textOrRefuse(value, pattern, operator),
    textOrRefuse(pattern, value, operator),
  ];
  const options = operator.endsWith("*") ? ", 'i'" : "";
  const sql = `regexp_matches(${valueSql}, ${patternSql}${options})`;
  return { sql: operator.startsWith("!") ? `(NOT ${sql})` : sql, type: BOOLEAN, isExact: true };
}

/**
 * Translates LIKE, ILIKE and SIMILAR TO. In the first two, a backslash escapes the next character.
 */
export function translatePatternMatch(
  value: TypedExpression,
  pattern: TypedExpression,
  operator: "LIKE" | "ILIKE" | "SIMILAR TO",
  isNegated: boolean,
): Value {
  if (operator === "SIMILAR TO") return matchRegular(value, pattern, isNegated ? "!~" : "~");
  const valueSql = textOrRefuse(value, pattern, operator);
  let patternSql = textOrRefuse(pattern, value, operator);
  let ending = " ESCAPE '\\'";
  if (pattern.constant !== undefined) {
    // A trailing backslash has no character to escape, so it matches itself.
    const text = pattern.constant.replace(/(?<!\\)((?:\\\\)*)\\$/, "$1\\\\");
    const regular = regularOf(text, operator);
    if (regular !== undefined) {
      const cased = (sql: string) => (operator === "ILIKE" ? `lower(${sql})` : sql);
      const sql = `regexp_full_match(${cased(valueSql)}, ${cased(quoteText(regular))})`;
      return { sql: isNegated ? `(NOT ${sql})` : sql, type: BOOLEAN, isExact: true };
    }
    patternSql = quoteText(text);
    // Omit the ESCAPE clause if the pattern has no backslash, since DuckDB matches faster without
    // it.
    if (!text.includes("\\")) ending = "";
  }
  const not = isNegated ? "NOT " : "";
  const sql = `(${valueSql} ${not}${operator} ${patternSql}${ending})`;
  return { sql, type: BOOLEAN, isExact: true };
}

/**
 * Converts a LIKE pattern into a regular expression, to avoid DuckDB's backtracking, whose cost
 * multiplies with each `%`. Returns undefined if the pattern is simple enough to be cheap as it is.
 */
function regularOf(pattern: string, operator: "LIKE" | "ILIKE"): string | undefined {
  const isSimple = operator === "LIKE" && !/[_\\]/.test(pattern);
  if (isSimple || (pattern.match(/%[^%]/g)?.length ?? 0) < 2) return undefined;
  const regular = pattern.replace(/\\?./gsu, (part) => {
    if (part === "%" || part === "_") return part === "%" ? ".*" : ".";
    return part.replace(/^\\/, "").replace(/[\\^$.*+?()[\]{}|]/, "\\$&");
  });
  return `(?s)${regular}`;
}

function operateOnBits(
  operator: string,
  left: TypedExpression,
  right: TypedExpression,
  print: TypedExpression["print"],
): TypedExpression | undefined {
  if (operator !== "#" && BITS[operator] === undefined) return undefined;
  const [leftSql, rightSql] = [left, right].map((value) => {
    if (isNumeric(value.type) || value.type.kind === "null")
      return sqlWithExactType(convertToType(value, INT64));
    throw planningError(
      "Cannot infer common type for bitwise operation " +
        `${left.type.name} ${operator} ${right.type.name}`,
    );
  });
  const isShift = operator === "<<" || operator === ">>";
  const count = isShift ? `(${rightSql} & 63)` : rightSql;
  const sql =
    operator === "#" ? `xor(${leftSql}, ${rightSql})` : `(${leftSql} ${operator} ${count})`;
  return { sql, type: INT64, print };
}

/** Translates the operators on lists and on JSON. */
function operateOnParts(
  operator: string,
  left: TypedExpression,
  right: TypedExpression,
): TypedExpression {
  const isContained = operator === "<@";
  if (isContained || operator === "@>") {
    const [list, part] = isContained ? [right, left] : [left, right];
    const [one, other] = convertToCommonType([list, part], "'array_has_all'");
    const print: TypedExpression["print"] = (style) =>
      `array_has_all(${list.print(style)},${part.print(style)})`;
    return { sql: `list_has_all(${one?.sql}, ${other?.sql})`, type: BOOLEAN, print, isExact: true };
  }
  const print = (): string => `${bareName(left)} ${operator} ${bareName(right)}`;
  if (operator === "->") return { ...extractJsonMember(left, [right]), print };
  if (operator === "->>") return { ...extractJsonText(left, [right]), print };
  if (operator === "?") return { ...translateJsonContains(left, [right]), print };
  throw notImplementedError(`Unsupported binary operator: ${operator}`);
}

/**
 * Prints an operand of a JSON operator as it appears in the name of a result column: a column
 * without its table prefix, and a constant as written.
 */
function bareName(value: TypedExpression): string {
  if (value.constant !== undefined) return quoteText(value.constant);
  if (value.isNumber === true) return value.sql;
  const name = value.print("name");
  return /^\w+\.\w+$/.test(name) ? name.slice(name.indexOf(".") + 1) : name;
}
