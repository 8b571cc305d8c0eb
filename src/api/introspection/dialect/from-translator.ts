import { invalidStatementError, planningError, sqlError } from "../query-error.ts";
import { arrowListType, NULL } from "./arrow-type.ts";
import { requireBoolean, translateExpression } from "./expression-translator.ts";
import { resolveFunctionCall } from "./functions/function-table.ts";
import {
  columnExpression,
  type KnownTable,
  NameScope,
  type StatementContext,
  type TranslatedColumn,
  type VisibleColumn,
} from "./scope.ts";
import type { TableReads } from "./statement-reads.ts";
import type { Join, TableAlias, TableReference } from "./syntax.ts";
import { quoteName } from "./typed.ts";

/** The translated tables of a FROM clause, and their columns. */
export interface TranslatedFromClause {
  readonly sql: string;
  readonly columns: readonly VisibleColumn[];
  /**
   * The columns and rows to read from the table. Set only if the FROM clause is a single stored
   * table.
   */
  readonly reading?: TableReads | undefined;
}

/** Gives each column a name that is unique in the engine, which ignores case. */
export function withUniqueEngineNames<Column extends Pick<TranslatedColumn, "name">>(
  columns: readonly Column[],
): readonly (Column & { readonly engineName: string })[] {
  const used = new Set<string>();
  return columns.map((column) => {
    let engineName = column.name === "" ? "column" : column.name;
    for (let number = 2; used.has(engineName.toLowerCase()); number++) {
      engineName = `${column.name}_${number}`;
    }
    used.add(engineName.toLowerCase());
    return { ...column, engineName };
  });
}

/** Renames columns to the aliases that follow their table's alias, as in `t(a, b)`. */
export function aliasColumns<Column extends Pick<TranslatedColumn, "name">>(
  columns: readonly Column[],
  names: readonly string[],
): readonly Column[] {
  if (names.length === 0) return columns;
  if (names.length !== columns.length) {
    throw invalidStatementError(
      `Source table contains ${columns.length} columns but only ` +
        `${names.length} names given as column alias`,
    );
  }
  return columns.map((column, index) => ({ ...column, name: names[index] ?? column.name }));
}

/** Translates a table reference, which may be a join. */
export function translateTable(
  reference: TableReference,
  context: StatementContext,
  outer: NameScope | undefined,
): TranslatedFromClause {
  switch (reference.kind) {
    case "table": {
      const [name = ""] = reference.names;
      const common = reference.names.length === 1 ? context.commonTables.get(name) : undefined;
      if (common !== undefined) return namedTable(common, reference.alias);
      const table = context.findTable(reference.names);
      const columns = new Set<string>();
      const demands = { equalities: [], ranges: [], rowsMax: undefined };
      const reading = { table: table.engineName, columns, ...demands };
      context.reading.tables.push(reading);
      return namedTable(table, reference.alias, reading);
    }
    case "derived": {
      const { sql, columns } = context.translateQuery(
        reference.query,
        context,
        outer ?? new NameScope(context, []),
      );
      return derivedTable(`(${sql})`, columns, reference.alias, context);
    }
    case "function":
      return tableOfFunction(reference, context, outer);
    case "join":
      return translateJoin(reference, context, outer);
  }
}

function namedTable(
  table: KnownTable,
  alias: TableAlias | undefined,
  reading?: TableReads,
): TranslatedFromClause {
  const name = alias?.name ?? table.qualifier;
  const engineAlias = quoteName(name.split(".").at(-1) ?? name);
  const columns = aliasColumns(table.columns, alias?.columns ?? []).map((column) => {
    const { name: columnName, type, engineName, isWithheld, yields } = column;
    const named = { qualifier: name, name: columnName, type, yields };
    if (isWithheld === true) return { ...named, isWithheld, sql: `CAST(NULL AS ${type.engine})` };
    const source = reading && { source: { table: reading, name: engineName } };
    return { ...named, sql: `${engineAlias}.${quoteName(engineName)}`, ...source };
  });
  const sql = `${quoteName(table.engineName)} AS ${engineAlias}`;
  return { sql, columns, reading };
}

/**
 * Translates a subquery in FROM. Without an alias, its columns keep the qualifiers of their source
 * tables.
 */
function derivedTable(
  sql: string,
  columns: readonly TranslatedColumn[],
  alias: TableAlias | undefined,
  context: StatementContext,
): TranslatedFromClause {
  const engineAlias = quoteName(alias?.name ?? context.newName("rows"));
  const named = alias === undefined ? columns : aliasColumns(distinctNames(columns), alias.columns);
  return {
    sql: `${sql} AS ${engineAlias}`,
    columns: named.map(({ name, type, engineName, qualifier }) => ({
      qualifier: alias?.name ?? qualifier,
      name,
      type,
      sql: `${engineAlias}.${quoteName(engineName)}`,
    })),
  };
}

/** Two columns of one table cannot have the same name: the second `x` becomes `x:1`. */
function distinctNames(columns: readonly TranslatedColumn[]): readonly TranslatedColumn[] {
  const counts = new Map<string, number>();
  return columns.map((column) => {
    const count = counts.get(column.name) ?? 0;
    counts.set(column.name, count + 1);
    return count === 0 ? column : { ...column, name: `${column.name}:${count}` };
  });
}

function tableOfFunction(
  { name, parameters, alias }: Extract<TableReference, { readonly kind: "function" }>,
  context: StatementContext,
  outer: NameScope | undefined,
): TranslatedFromClause {
  const values = parameters.map((each) =>
    translateExpression(each, new NameScope(context, [], outer)),
  );
  const isList = name === "unnest";
  const list = isList ? values[0] : resolveFunctionCall(name, values, false);
  const isKnown = isList || name === "range" || name === "generate_series";
  if (!isKnown || list === undefined || values.length === 0) {
    throw planningError(`table function '${name}' not found`);
  }
  const column = isList ? `UNNEST(${values[0]?.print("name")})` : "value";
  const type = list.type.item ?? arrowListType(NULL);
  const engineName = "value";
  // Select directly from a series instead of unnesting a list. DuckDB then generates it row by row,
  // so a long series needs no extra memory.
  const rows = isList
    ? `(SELECT unnest(${list.sql}) AS ${engineName})`
    : `(SELECT * FROM ${list.sql} AS series(${engineName}))`;
  const columns: readonly TranslatedColumn[] = [{ name: column, type, engineName }];
  return derivedTable(rows, columns, alias ?? { name, columns: [] }, context);
}

function translateJoin(
  join: Join,
  context: StatementContext,
  outer: NameScope | undefined,
): TranslatedFromClause {
  const left = translateTable(join.left, context, outer);
  const right = translateTable(join.right, context, outer);
  const rightSql = join.right.kind === "join" ? `(${right.sql})` : right.sql;
  const keepsLeft = join.type === "LEFT SEMI JOIN" || join.type === "LEFT ANTI JOIN";
  const type = keepsLeft ? join.type.replace("LEFT ", "") : join.type;
  const shared = sharedColumns(join, left, right);
  const scope = new NameScope(context, [...left.columns, ...right.columns], outer);
  const conditions =
    join.on === undefined
      ? shared.map(
          ([one, other]) => `${columnExpression(one).sql} = ${columnExpression(other).sql}`,
        )
      : [requireBoolean(translateExpression(join.on, scope), "ON").sql];
  const hidden = new Set(shared.map(([, other]) => other));
  const columns = [
    ...left.columns,
    ...right.columns.map((each) => (hidden.has(each) ? { ...each, isHidden: true } : each)),
  ];
  const isCross = type === "CROSS JOIN" || (conditions.length === 0 && type === "JOIN");
  const words = isCross ? "CROSS JOIN" : type;
  const end = isCross ? "" : ` ON ${conditions.length === 0 ? "true" : conditions.join(" AND ")}`;
  return {
    sql: `${left.sql} ${words} ${rightSql}${end}`,
    columns: keepsLeft ? left.columns : columns,
  };
}

/** Pairs of columns that USING or NATURAL compares. */
function sharedColumns(
  { using }: Join,
  left: TranslatedFromClause,
  right: TranslatedFromClause,
): readonly (readonly [VisibleColumn, VisibleColumn])[] {
  if (using === undefined) return [];
  const find = (columns: readonly VisibleColumn[], name: string): VisibleColumn | undefined =>
    columns.find((column) => column.name === name && column.isHidden !== true);
  const names = using === "natural" ? left.columns.map(({ name }) => name) : using;
  return names.flatMap((name) => {
    const [one, other] = [find(left.columns, name), find(right.columns, name)];
    if (one !== undefined && other !== undefined) return [[one, other] as const];
    if (using === "natural") return [];
    throw sqlError("QUERY_FAILED", `Schema error: No field named ${name}.`);
  });
}
