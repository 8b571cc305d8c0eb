import { invalidStatementError, planningError } from "../query-error.ts";
import { NULL } from "./arrow-type.ts";
import { orderBySql } from "./call-translator.ts";
import { commonType, convertToCommonType } from "./coercion.ts";
import { convertToType } from "./conversion.ts";
import { translateExpression } from "./expression-translator.ts";
import { aliasColumns, withUniqueEngineNames } from "./from-translator.ts";
import {
  type KnownTable,
  NameScope,
  type StatementContext,
  type TranslatedColumn,
  type TranslatedQuery,
} from "./scope.ts";
import { columnAtPosition, translateSelect } from "./select-translator.ts";
import type { CommonTableExpression, Expression, Query, QueryBody, SortKey } from "./syntax.ts";
import { quoteName, sqlWithExactType, type TypedExpression } from "./typed.ts";

/**
 * Translates a query into the engine's SQL.
 *
 * @param outer the enclosing scope, if this is a subquery
 */
export function translateQuery(
  query: Query,
  context: StatementContext,
  outer?: NameScope,
): TranslatedQuery {
  let inner = context;
  const definitions: string[] = [];
  for (const expression of query.expressions) {
    const { table, sql } = translateCommonTable(expression, inner, query.isRecursive);
    definitions.push(sql);
    const commonTables = new Map([...inner.commonTables, [expression.name, table]]);
    inner = { ...inner, commonTables };
  }
  const head =
    definitions.length === 0
      ? ""
      : `WITH ${query.isRecursive ? "RECURSIVE " : ""}${definitions.join(", ")} `;
  const { sql, columns } = translateBody(query, inner, outer);
  return { sql: `${head}${sql}${limitsOf(query, inner)}`, columns };
}

function translateCommonTable(
  { name, columns, query }: CommonTableExpression,
  context: StatementContext,
  isRecursive: boolean,
): { readonly table: KnownTable; readonly sql: string } {
  const engineName = context.newName("with");
  const tableOf = (translated: TranslatedQuery): KnownTable => ({
    qualifier: name,
    engineName,
    columns: aliasColumns(translated.columns, columns),
  });
  const { body } = query;
  const refersToItself = isRecursive && body.kind === "set";
  let inner = context;
  if (refersToItself) {
    // A recursive table takes its column types from its non-recursive part.
    const aside = { ...context, reading: { tables: [], valueBytes: 0 } };
    const start = translateQuery({ ...query, body: body.left }, aside, new NameScope(aside, []));
    inner = {
      ...context,
      commonTables: new Map([...context.commonTables, [name, tableOf(start)]]),
    };
  }
  const translated = translateQuery(query, inner, new NameScope(inner, []));
  return { table: tableOf(translated), sql: `${quoteName(engineName)} AS (${translated.sql})` };
}

/** Translates the body of a query together with its ORDER BY. */
function translateBody(
  query: Query,
  context: StatementContext,
  outer?: NameScope,
): TranslatedQuery {
  const { body, orderBy } = query;
  if (body.kind === "select") return translateSelect(body, query, context, outer);
  const inner = translatePart(body, context, outer);
  if (orderBy.length === 0) return inner;
  const name = quoteName(context.newName("rows"));
  const columns = inner.columns.map((column) => ({
    ...column,
    sql: `${name}.${quoteName(column.engineName)}`,
  }));
  const scope = new NameScope(context, columns, outer);
  const orders = orderBy.map((order) => ({ ...order, value: orderValue(order, columns, scope) }));
  return {
    sql: `SELECT * FROM (${inner.sql}) AS ${name} ${orderBySql(orders)}`,
    columns: inner.columns,
  };
}

function orderValue(
  { expression }: SortKey,
  columns: readonly (TranslatedColumn & { readonly sql: string })[],
  scope: NameScope,
): TypedExpression {
  const column = columnAtPosition(expression, columns);
  if (column === undefined) return translateExpression(expression, scope);
  return { sql: column.sql, type: column.type, print: () => column.name, isExact: true };
}

function translatePart(
  body: QueryBody,
  context: StatementContext,
  outer?: NameScope,
): TranslatedQuery {
  switch (body.kind) {
    case "select":
      return translateSelect(body, undefined, context, outer);
    case "nested":
      return translateQuery(body.query, context, outer);
    case "values":
      return translateValues(body.rows, context, outer);
    case "set": {
      const scope = outer ?? new NameScope(context, []);
      const left = translatePart(body.left, context, scope);
      const right = translatePart(body.right, context, scope);
      if (left.columns.length !== right.columns.length) {
        throw invalidStatementError(`${body.operator} queries have different number of columns`);
      }
      const columns = left.columns.map((column, index) => ({
        ...column,
        type: typeOfBoth(column, right.columns[index] ?? column),
      }));
      const operator = `${body.operator}${body.isAll ? " ALL" : ""}`;
      const parts = [left, right].map((part) => `(${withTypes(part, columns, context)})`);
      return { sql: parts.join(` ${operator} `), columns };
    }
  }
}

function typeOfBoth(left: TranslatedColumn, right: TranslatedColumn): TranslatedColumn["type"] {
  const type = commonType(left.type, right.type, true);
  if (type !== undefined) return type;
  throw invalidStatementError(
    `UNION column ${left.name} has types ${left.type.name} and ${right.type.name}`,
  );
}

/** Returns the query's SQL with its columns converted to the given types. */
function withTypes(
  query: TranslatedQuery,
  columns: readonly TranslatedColumn[],
  context: StatementContext,
): string {
  const isSame = query.columns.every(({ type }, at) => type.engine === columns[at]?.type.engine);
  if (isSame) return query.sql;
  const name = quoteName(context.newName("rows"));
  const items = query.columns.map((column, index) => {
    const sql = `${name}.${quoteName(column.engineName)}`;
    const value: TypedExpression = {
      sql,
      type: column.type,
      print: () => column.name,
      isExact: true,
    };
    const converted = sqlWithExactType(convertToType(value, columns[index]?.type ?? column.type));
    return `${converted} AS ${quoteName(column.engineName)}`;
  });
  return `SELECT ${items.join(", ")} FROM (${query.sql}) AS ${name}`;
}

function translateValues(
  rows: readonly (readonly Expression[])[],
  context: StatementContext,
  outer?: NameScope,
): TranslatedQuery {
  const scope = new NameScope(context, [], outer);
  const values = rows.map((row) => row.map((value) => translateExpression(value, scope)));
  const count = values[0]?.length ?? 0;
  if (values.some((row) => row.length !== count)) {
    throw invalidStatementError("Inconsistent data length across values list");
  }
  const columns = Array.from({ length: count }, (_none, index) =>
    convertToCommonType(
      values.map((row) => row[index] ?? row[0]).filter((value) => value !== undefined),
      "values",
      true,
    ),
  );
  const names = columns.map((_column, index) => `column${index + 1}`);
  const sql = values.map((_row, at) => `(${columns.map((column) => column[at]?.sql).join(", ")})`);
  const head = `SELECT * FROM (VALUES ${sql.join(", ")})`;
  return {
    sql: `${head} AS ${quoteName(context.newName("rows"))}(${names.map(quoteName).join(", ")})`,
    columns: withUniqueEngineNames(
      columns.map((column, index) => ({ name: names[index] ?? "", type: column[0]?.type ?? NULL })),
    ),
  };
}

/** Translates LIMIT and OFFSET, which may be integer expressions. */
function limitsOf({ limit, offset }: Query, context: StatementContext): string {
  const numberOf = (expression: Expression | undefined, word: string): string => {
    if (expression === undefined) return "";
    const value = translateExpression(expression, new NameScope(context, []));
    if (value.type.kind === "null") return "";
    if (value.type.kind !== "integer") {
      throw planningError(`Expected ${word} to be an integer or null, but got ${value.type.name}`);
    }
    if (value.isNumber === true && value.sql.startsWith("-")) {
      throw planningError(`${word} must be >= 0, '${value.sql}' was provided`);
    }
    return ` ${word} ${value.sql}`;
  };
  return `${numberOf(limit, "LIMIT")}${numberOf(offset, "OFFSET")}`;
}
