import { invalidStatementError, notImplementedError, planningError } from "../query-error.ts";
import {
  arrowTimestampType,
  BINARY,
  BOOLEAN,
  INTERVAL,
  NULL,
  parseSqlType,
  TIMESTAMP,
} from "./arrow-type.ts";
import { translateFunctionCall } from "./call-translator.ts";
import { alignForComparison, convertToCommonType, isNumeric } from "./coercion.ts";
import { convertToType } from "./conversion.ts";
import { translateBinaryOperator, translatePatternMatch } from "./operators.ts";
import type { NameScope, TranslatedQuery } from "./scope.ts";
import type {
  BetweenExpression,
  CaseExpression,
  Expression,
  InList,
  InSubquery,
  IsExpression,
  Query,
} from "./syntax.ts";
import { intervalColumnName, intervalSql } from "./time-text.ts";
import {
  NULL_EXPRESSION,
  numberLiteralExpression,
  quoteText,
  sqlWithExactType,
  stringLiteralExpression,
  type TypedExpression,
  withExactType,
} from "./typed.ts";

/** Translates an expression into the engine's SQL. */
export function translateExpression(expression: Expression, scope: NameScope): TypedExpression {
  const translateKind = TRANSLATORS[expression.kind] as (
    from: Expression,
    scope: NameScope,
  ) => TypedExpression;
  return translateKind(expression, scope);
}

const TRANSLATORS: {
  readonly [Kind in Expression["kind"]]: (
    expression: Extract<Expression, { readonly kind: Kind }>,
    scope: NameScope,
  ) => TypedExpression;
} = {
  number: ({ text }) => numberLiteralExpression(text),
  text: ({ value }) => stringLiteralExpression(value),
  boolean: ({ value }) => truth(String(value), () => `Boolean(${value})`),
  null: () => NULL_EXPRESSION,
  bytes: ({ value }) => {
    const print = (): string => `Binary("${Buffer.from(value, "hex").join(",")}")`;
    return { sql: `unhex(${quoteText(value)})`, type: BINARY, print, isExact: true };
  },
  interval: ({ text }) => {
    const print = (): string => intervalColumnName(text);
    return { sql: intervalSql(text), type: INTERVAL, print, isExact: true, constant: text };
  },
  column: ({ names }, scope) => scope.resolve(names),
  call: (call, scope) => translateFunctionCall(call, scope, translateExpression),
  negative: ({ operand }, scope) => negate(translateExpression(operand, scope)),
  binary: ({ operator, left, right }, scope) =>
    translateBinaryOperator(
      operator,
      translateExpression(left, scope),
      translateExpression(right, scope),
    ),
  not: (expression, scope) => {
    const operand = requireBoolean(translateExpression(expression.operand, scope), "NOT");
    return truth(`(NOT ${operand.sql})`, (style) => `NOT ${operand.print(style)}`);
  },
  and: ({ operands }, scope) => joinConditions(" AND ", operands, scope),
  or: ({ operands }, scope) => joinConditions(" OR ", operands, scope),
  is: translateIs,
  like: ({ operator, isNegated, ...expression }, scope) => {
    const operand = translateExpression(expression.operand, scope);
    const pattern = translateExpression(expression.pattern, scope);
    const words = `${isNegated ? "NOT " : ""}${operator}`;
    const print: TypedExpression["print"] = (s) =>
      `${operand.print(s)} ${words} ${pattern.print(s)}`;
    return { ...translatePatternMatch(operand, pattern, operator, isNegated), print };
  },
  between: translateBetween,
  in: translateIn,
  "in-query": translateInQuery,
  exists: ({ query, isNegated }, scope) => {
    const words = isNegated ? "NOT EXISTS" : "EXISTS";
    return truth(`(${words} (${translateInner(query, scope).sql}))`, () => words);
  },
  subquery: ({ query }, scope) => {
    const { sql, column } = translateColumn(query, scope, "Scalar subquery");
    return { sql: `(${sql})`, type: column.type, print: () => column.name, isExact: true };
  },
  case: translateCase,
  cast: ({ operand: from, type: written, isTry }, scope) => {
    const operand = translateExpression(from, scope);
    const type = parseSqlType(written);
    const converted = convertToType(operand, type, { isTry, countsSeconds: true });
    const print: TypedExpression["print"] = (style) =>
      style === "name" ? operand.print(style) : `CAST(${operand.print(style)} AS ${type.name})`;
    return { ...withExactType(converted), type, print };
  },
  zone: translateZone,
};

/** Builds a boolean expression. */
function truth(sql: string, print: TypedExpression["print"]): TypedExpression {
  return { sql, type: BOOLEAN, print, isExact: true };
}

function translateInner(query: Query, scope: NameScope): TranslatedQuery {
  return scope.context.translateQuery(query, scope.context, scope);
}

/** Translates a subquery that must have exactly one column. */
function translateColumn(query: Query, scope: NameScope, what: string) {
  const { sql, columns } = translateInner(query, scope);
  const [column, ...others] = columns;
  if (column !== undefined && others.length === 0) return { sql, column };
  throw planningError(`${what} needs one column`);
}

function negate(operand: TypedExpression): TypedExpression {
  const { type } = operand;
  const isSigned = isNumeric(type) && type.isSigned !== false;
  if (!isSigned && type.kind !== "interval" && type.kind !== "null") {
    throw planningError(
      "Unary operator '-' only supports signed numeric, interval and timestamp types",
    );
  }
  const print: TypedExpression["print"] = (style) => `(- ${operand.print(style)})`;
  return { sql: `(- ${sqlWithExactType(operand)})`, type, print };
}

/**
 * Returns the value as a boolean expression.
 * @throws QueryError if the value is neither boolean nor null
 */
export function requireBoolean(value: TypedExpression, what: string): TypedExpression {
  if (value.type.kind === "boolean") return value;
  if (value.type.kind === "null") return { ...value, sql: "CAST(NULL AS BOOLEAN)" };
  throw invalidStatementError(`'${what}' requires a boolean expression, got ${value.type.name}`);
}

function joinConditions(
  word: string,
  operands: readonly Expression[],
  scope: NameScope,
): TypedExpression {
  const values = operands.map((operand) =>
    requireBoolean(translateExpression(operand, scope), word.trim()),
  );
  const sql = `(${values.map((value) => value.sql).join(word)})`;
  return truth(sql, (style) => values.map((value) => value.print(style)).join(word));
}

function translateIs(
  { operand, test, isNegated }: IsExpression,
  scope: NameScope,
): TypedExpression {
  const value = translateExpression(operand, scope);
  const words = `IS ${isNegated ? "NOT " : ""}${test}`;
  const isOfNull = test === "NULL" || test === "UNKNOWN";
  const subject = isOfNull ? value : requireBoolean(value, words);
  const sql = `(${subject.sql} ${isOfNull ? words.replace("UNKNOWN", "NULL") : words})`;
  return truth(sql, (style) => `${value.print(style)} ${words}`);
}

function translateBetween(expression: BetweenExpression, scope: NameScope): TypedExpression {
  const operand = translateExpression(expression.operand, scope);
  const low = translateExpression(expression.low, scope);
  const high = translateExpression(expression.high, scope);
  const [lowOperand, lowSql] = alignForComparison(operand, low, ">=");
  const [highOperand, highSql] = alignForComparison(operand, high, "<=");
  const isSame = lowOperand === highOperand;
  const inside = isSame
    ? `(${lowOperand} BETWEEN ${lowSql} AND ${highSql})`
    : `(${lowOperand} >= ${lowSql} AND ${highOperand} <= ${highSql})`;
  const words = expression.isNegated ? "NOT BETWEEN" : "BETWEEN";
  const print: TypedExpression["print"] = (style) =>
    `${operand.print(style)} ${words} ${low.print(style)} AND ${high.print(style)}`;
  return truth(expression.isNegated ? `(NOT ${inside})` : inside, print);
}

function translateIn({ operand, values, isNegated }: InList, scope: NameScope): TypedExpression {
  const subject = translateExpression(operand, scope);
  const items = values.map((value) => translateExpression(value, scope));
  const words = isNegated ? "NOT IN" : "IN";
  const print: TypedExpression["print"] = (style) => {
    const list = items.map((item) => item.print(style)).join(", ");
    return `${subject.print(style)} ${words} ${style === "name" ? list : `([${list}])`}`;
  };
  const pairs = items.map((item) => alignForComparison(subject, item, "IN"));
  // If the items of the IN list need different casts of the left operand, cast the operand and all
  // items to one common type.
  const isSame = pairs.every(([left]) => left === pairs[0]?.[0]);
  const [left, list] = isSame ? [pairs[0]?.[0] ?? subject.sql, pairs.map(([, x]) => x)] : unified();
  return truth(`(${left} ${words} (${list.join(", ")}))`, print);

  function unified(): readonly [string, readonly string[]] {
    const [first, ...rest] = convertToCommonType([subject, ...items], "IN").map(({ sql }) => sql);
    return [first ?? "", rest];
  }
}

function translateInQuery(expression: InSubquery, scope: NameScope): TypedExpression {
  const operand = translateExpression(expression.operand, scope);
  const { sql, column } = translateColumn(expression.query, scope, "InSubquery");
  const { comparison, isNegated } = expression;
  const words = isNegated ? "NOT IN" : "IN";
  const operator =
    comparison === undefined ? words : `${comparison.operator} ${comparison.isAll ? "ALL" : "ANY"}`;
  const item: TypedExpression = {
    sql: "",
    type: column.type,
    print: () => column.name,
    isExact: true,
  };
  // Called only as a type check: it throws if the operand cannot be compared with the subquery's
  // column.
  alignForComparison(operand, item, "IN");
  return truth(`(${operand.sql} ${operator} (${sql}))`, (s) => `${operand.print(s)} ${operator}`);
}

function translateCase(
  { operand, branches, otherwise }: CaseExpression,
  scope: NameScope,
): TypedExpression {
  const subject = operand === undefined ? undefined : translateExpression(operand, scope);
  const conditions = branches.map(({ when }) => translateExpression(when, scope));
  const results = branches.map(({ result }) => translateExpression(result, scope));
  const last = otherwise === undefined ? undefined : translateExpression(otherwise, scope);
  const values = convertToCommonType(
    last === undefined ? results : [...results, last],
    "CASE WHEN",
    true,
  );
  const cases = conditions.map((value, index) => {
    const [left, right] =
      subject === undefined ? ["", whenSql(value)] : alignForComparison(subject, value, "=");
    const test = subject === undefined ? right : `${left} = ${right}`;
    return `WHEN ${test} THEN ${values[index]?.sql}`;
  });
  const end = last === undefined ? "" : ` ELSE ${values.at(-1)?.sql}`;
  const print: TypedExpression["print"] = (style) => {
    const parts = conditions.map(
      (value, index) => `WHEN ${value.print(style)} THEN ${results[index]?.print(style)} `,
    );
    const head = subject === undefined ? "" : `${subject.print(style)} `;
    const tail = last === undefined ? "" : `ELSE ${last.print(style)} `;
    return `CASE ${head}${parts.join("")}${tail}END`;
  };
  const type = values[0]?.type ?? NULL;
  return { sql: `CASE ${cases.join(" ")}${end} END`, type, print, isExact: true };
}

/** Returns the SQL for a CASE WHEN condition. A number is allowed, and is true unless it is 0. */
function whenSql(value: TypedExpression): string {
  return isNumeric(value.type) ? `(${value.sql} <> 0)` : requireBoolean(value, "CASE WHEN").sql;
}

function translateZone(
  expression: Extract<Expression, { readonly kind: "zone" }>,
  scope: NameScope,
): TypedExpression {
  const operand = translateExpression(expression.operand, scope);
  const { constant } = translateExpression(expression.zone, scope);
  if (constant === undefined || !/^(?:utc|\+00:00|z)$/i.test(constant)) {
    throw notImplementedError("times are shown in UTC only");
  }
  const type = arrowTimestampType("ns", constant);
  return {
    ...withExactType(convertToType(convertToType(operand, TIMESTAMP), type)),
    type,
    print: operand.print,
  };
}
