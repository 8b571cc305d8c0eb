import { invalidStatementError } from "../query-error.ts";
import { orderBySql } from "./call-translator.ts";
import { requireBoolean, translateExpression } from "./expression-translator.ts";
import { translateTable, withUniqueEngineNames } from "./from-translator.ts";
import {
  columnExpression,
  isSameTableName,
  NameScope,
  type StatementContext,
  type TranslatedQuery,
} from "./scope.ts";
import { recordPushdownFilters, scanRowLimitOf } from "./statement-reads.ts";
import type { Expression, GroupBy, Query, Select, SelectItem, SortKey } from "./syntax.ts";
import { quoteName, sqlWithExactType, type TypedExpression } from "./typed.ts";

interface Item {
  readonly name: string;
  readonly value: TypedExpression;
  /** The source table, for a column that is selected unchanged. */
  readonly qualifier?: string | undefined;
  /** True if the statement gives the name as an alias. */
  readonly isAlias?: boolean;
}

/**
 * Translates a SELECT together with its ORDER BY.
 *
 * @param query the query whose body this SELECT is; undefined for an operand of UNION, INTERSECT or
 *   EXCEPT
 */
export function translateSelect(
  select: Select,
  query: Query | undefined,
  context: StatementContext,
  outer: NameScope | undefined,
): TranslatedQuery {
  const tables = select.from.map((reference) => translateTable(reference, context, outer));
  const columns = tables.flatMap((table) => table.columns);
  const scope = new NameScope(context, columns, outer, select.windows);
  const items = select.items.flatMap((item) => translateItem(item, scope));
  if (items.length === 0) {
    throw invalidStatementError("SELECT needs something to select");
  }
  refuseSameNames(items);
  const outputs = withUniqueEngineNames(
    items.map(({ name, value, qualifier }) => ({ name, value, qualifier, type: value.type })),
  );
  const isTop = outer === undefined;
  const list = outputs.map(({ value, engineName }) => {
    // A number literal in the outermost select list needs no cast: the type that the client sees
    // does not depend on its type in DuckDB.
    const sql = isTop && value.isNumber === true ? value.sql : sqlWithExactType(value);
    return `${sql} AS ${quoteName(engineName)}`;
  });
  const values = new Map(items.flatMap((each) => (each.isAlias ? [[each.name, each.value]] : [])));
  const withColumns = scope.withAliases({ values, comeFirst: false });
  const sql = [
    `SELECT ${distinctSql(select, withColumns)}${list.join(", ")}`,
    tables.length === 0 ? "" : ` FROM ${tables.map((table) => table.sql).join(", ")}`,
    clause("WHERE", select.where, scope),
    groupSql(select.groupBy, items, withColumns),
    clause("HAVING", select.having, withColumns),
    clause("QUALIFY", select.qualify, withColumns),
    ordersSql(query?.orderBy ?? [], items, scope.withAliases({ values, comeFirst: true })),
  ];
  recordPushdownFilters(select.where, scope);
  if (tables.length === 1 && query !== undefined && tables[0]?.reading !== undefined) {
    tables[0].reading.rowsMax = scanRowLimitOf(select, query);
  }
  return {
    sql: sql.join(""),
    columns: outputs.map(({ value, ...column }) => ({ ...column, isWithheld: value.isWithheld })),
  };
}

function translateItem(item: SelectItem, scope: NameScope): readonly Item[] {
  if (item.kind === "star") return expandStar(item.table, scope);
  const value = translateExpression(item.expression, scope);
  if (item.alias !== undefined) return [{ name: item.alias, value, isAlias: true }];
  if (item.expression.kind !== "column") return [{ name: value.print("name"), value }];
  const name = item.expression.names.at(-1) ?? "";
  const printed = value.print("name");
  const qualifier = printed === name ? undefined : printed.slice(0, -name.length - 1);
  return [{ name, value, qualifier }];
}

function expandStar(table: string | undefined, scope: NameScope): readonly Item[] {
  const columns = scope.columns.filter(({ qualifier, isHidden }) =>
    table === undefined ? isHidden !== true : isSameTableName(qualifier ?? "", table),
  );
  if (columns.length === 0) {
    const detail =
      table === undefined
        ? "SELECT * with no tables specified is not valid"
        : `Invalid qualifier ${table}`;
    throw invalidStatementError(detail);
  }
  return columns.map((column) => {
    const { name, qualifier } = column;
    return { name, qualifier, value: columnExpression(column) };
  });
}

function refuseSameNames(items: readonly Item[]): void {
  const positions = new Map<string, number>();
  for (const [position, { name, qualifier }] of items.entries()) {
    const full = qualifier === undefined ? name : `${qualifier}.${name}`;
    const earlier = positions.get(full);
    if (earlier !== undefined) {
      throw invalidStatementError(
        "Projections require unique expression names but the expression " +
          `"${full}" at position ${earlier} and "${full}" at position ${position} have the same ` +
          'name. Consider aliasing ("AS") one of them.',
      );
    }
    positions.set(full, position);
  }
}

function distinctSql({ distinct }: Select, scope: NameScope): string {
  if (distinct === undefined) return "";
  if (distinct.length === 0) return "DISTINCT ";
  const expressions = distinct.map((each) => translateExpression(each, scope).sql);
  return `DISTINCT ON (${expressions.join(", ")}) `;
}

function clause(word: string, expression: Expression | undefined, scope: NameScope): string {
  if (expression === undefined) return "";
  return ` ${word} ${requireBoolean(translateExpression(expression, scope), word).sql}`;
}

function groupSql({ form, sets }: GroupBy, items: readonly Item[], scope: NameScope): string {
  if (form === "none") return "";
  if (form === "all") return " GROUP BY ALL";
  const groups = sets.map((set) => set.map((each) => groupValue(each, items, scope)).join(", "));
  if (form === "plain") return ` GROUP BY ${groups.join(", ")}`;
  return ` GROUP BY ${form} (${groups.map((group) => `(${group})`).join(", ")})`;
}

function groupValue(expression: Expression, items: readonly Item[], scope: NameScope): string {
  const value =
    columnAtPosition(expression, items)?.value ?? translateExpression(expression, scope);
  return value.isNumber === true ? sqlWithExactType(value) : value.sql;
}

/**
 * Returns the result column that an integer literal refers to, as in `ORDER BY 2`, or undefined for
 * any other expression.
 */
export function columnAtPosition<Column>(
  expression: Expression,
  items: readonly Column[],
): Column | undefined {
  if (expression.kind !== "number" || !/^-?\d+$/.test(expression.text)) return undefined;
  const item = items[Number(expression.text) - 1];
  if (item !== undefined) return item;
  const detail = `specified: ${expression.text}, max: ${items.length}`;
  throw invalidStatementError(`Order by column out of bounds, ${detail}`);
}

function ordersSql(orderBy: readonly SortKey[], items: readonly Item[], scope: NameScope): string {
  if (orderBy.length === 0) return "";
  const orders = orderBy.map((order) => {
    const value =
      columnAtPosition(order.expression, items)?.value ??
      translateExpression(order.expression, scope);
    // Give each sort key the same SQL, including casts, as it has in the select list, so that
    // DuckDB recognises it as the same expression.
    return { ...order, value: { ...value, sql: sqlWithExactType(value) } };
  });
  return ` ${orderBySql(orders)}`;
}
