import { sqlError } from "../query-error.ts";
import type { ArrowType } from "./arrow-type.ts";
import type { StatementReads, TableReads } from "./statement-reads.ts";
import type { Query, WindowSpec } from "./syntax.ts";
import type { TypedExpression } from "./typed.ts";

/** A column that expressions can name. */
export interface VisibleColumn {
  /** The column's table as the statement names it, including the schema if that was written. */
  readonly qualifier?: string | undefined;
  readonly name: string;
  readonly type: ArrowType;
  /** The column's value in the engine's SQL. */
  readonly sql: string;
  /** The table reference from which the column is read, if it belongs to a stored table. */
  readonly source?: { readonly table: TableReads; readonly name: string };
  readonly isWithheld?: boolean | undefined;
  /**
   * True for the right table's copy of a join column in USING or NATURAL. Only a qualified name
   * resolves to that copy.
   */
  readonly isHidden?: boolean;
  /**
   * True if this column loses when an unqualified name is ambiguous: the name then resolves to the
   * other table's column.
   */
  readonly yields?: boolean | undefined;
}

/** Returns the value of a column, and records that the column has to be read. */
export function columnExpression(column: VisibleColumn): TypedExpression {
  const { sql, type, source, isWithheld = false } = column;
  source?.table.columns.add(source.name);
  return { sql, type, isExact: true, isWithheld, print: () => nameOf(column) };
}

/** A query in the engine's SQL. */
export interface TranslatedQuery {
  readonly sql: string;
  readonly columns: readonly TranslatedColumn[];
}

/** A result column of a query. */
export interface TranslatedColumn {
  readonly name: string;
  readonly type: ArrowType;
  /** The name in the engine, which is unique within the query. */
  readonly engineName: string;
  /** The source table, for a column that is selected unchanged. */
  readonly qualifier?: string | undefined;
  /** True if the caller may not see the column. It is then always null, and never read. */
  readonly isWithheld?: boolean | undefined;
}

/** A column of a table. */
type KnownColumn = Pick<TranslatedColumn, "name" | "engineName" | "type" | "isWithheld"> &
  Pick<VisibleColumn, "yields">;

/** A table that a query can name. */
export interface KnownTable {
  /** The table's name as it is printed, including the schema if that was written. */
  readonly qualifier: string;
  readonly engineName: string;
  readonly columns: readonly KnownColumn[];
}

/** State that is shared while one statement is translated. */
export interface StatementContext {
  /** Common table expressions, by name. */
  readonly commonTables: ReadonlyMap<string, KnownTable>;
  /**
   * Looks up a table by the parts of its qualified name.
   * @throws QueryError if no table has this name
   */
  readonly findTable: (names: readonly string[]) => KnownTable;
  /** Generates a name that is unique within the statement. */
  readonly newName: (kind: string) => string;
  readonly reading: StatementReads;
  /** The time that every `now()` in the statement returns. */
  readonly nowMs: number;
  /**
   * Translates a subquery.
   * @param outer the scope that encloses the query
   */
  readonly translateQuery: (
    query: Query,
    context: StatementContext,
    outer: NameScope,
  ) => TranslatedQuery;
}

/** The aliases of result columns, and whether they take precedence over the tables' columns. */
export interface ResultAliases {
  readonly values: ReadonlyMap<string, TypedExpression>;
  readonly comeFirst: boolean;
}

const NO_ALIASES: ResultAliases = { values: new Map(), comeFirst: false };

/**
 * Resolves the names that expressions can use in one part of a statement: the columns of its
 * tables, result aliases, and then the columns of enclosing queries.
 */
export class NameScope {
  readonly context: StatementContext;
  readonly columns: readonly VisibleColumn[];
  readonly windows: ReadonlyMap<string, WindowSpec>;
  readonly #outer: NameScope | undefined;
  readonly #aliases: ResultAliases;

  constructor(
    context: StatementContext,
    columns: readonly VisibleColumn[],
    outer?: NameScope,
    windows: ReadonlyMap<string, WindowSpec> = new Map(),
    aliases: ResultAliases = NO_ALIASES,
  ) {
    this.context = context;
    this.columns = columns;
    this.windows = windows;
    this.#outer = outer;
    this.#aliases = aliases;
  }

  /** Returns a copy of this scope that also resolves the aliases of result columns. */
  withAliases(aliases: ResultAliases): NameScope {
    return new NameScope(this.context, this.columns, this.#outer, this.windows, aliases);
  }

  /**
   * Resolves a possibly qualified name to a column or a result alias.
   * @throws QueryError if the name is unknown or ambiguous
   */
  resolve(names: readonly string[]): TypedExpression {
    const { values, comeFirst } = this.#aliases;
    const alias = names.length === 1 ? values.get(names[0] ?? "") : undefined;
    const own = comeFirst && alias !== undefined ? alias : (this.#find(names) ?? alias);
    const found = own ?? this.#outer?.resolveInner(names);
    if (found !== undefined) return found;
    const valid = this.columns.map((column) => fullName(column));
    const hint = valid.length > 0 ? `\nValid fields are ${valid.join(", ")}.` : "";
    const name = names.map(printedName).join(".");
    throw sqlError("QUERY_FAILED", `Schema error: No field named ${name}.${hint}`);
  }

  /**
   * Resolves a name for a nested subquery, in this scope or an enclosing one. Returns undefined if
   * the name is unknown, so that the subquery can report the error and list its own columns.
   */
  resolveInner(names: readonly string[]): TypedExpression | undefined {
    return this.#find(names) ?? this.#outer?.resolveInner(names);
  }

  #find(names: readonly string[]): TypedExpression | undefined {
    const column = this.ownColumn(names);
    return column && columnExpression(column);
  }

  /**
   * Finds a column in this scope, ignoring outer scopes.
   *
   * @throws QueryError if the name is ambiguous
   */
  ownColumn(names: readonly string[]): VisibleColumn | undefined {
    const name = names.at(-1);
    const table = names.slice(0, -1).join(".");
    const found = this.columns.filter((column) => {
      if (column.name !== name) return false;
      return table === ""
        ? column.isHidden !== true
        : isSameTableName(column.qualifier ?? "", table);
    });
    const preferred = found.filter(({ yields }) => yields !== true);
    const [column, other] = table === "" && preferred.length > 0 ? preferred : found;
    if (other !== undefined) {
      const what = table === "" ? `unqualified field ${name}` : `field ${table}.${name}`;
      throw sqlError("QUERY_FAILED", `Schema error: Ambiguous reference to ${what}`);
    }
    return column;
  }
}

/** Compares two table names, either of which may include the schema. */
export function isSameTableName(one: string, other: string): boolean {
  return one === other || one.endsWith(`.${other}`) || other.endsWith(`.${one}`);
}

function nameOf({ qualifier, name }: VisibleColumn): string {
  return qualifier === undefined ? name : `${qualifier}.${name}`;
}

function fullName({ qualifier, name }: VisibleColumn): string {
  return qualifier === undefined ? printedName(name) : `${qualifier}.${printedName(name)}`;
}

/** Quotes a name for an error message, unless it is a plain lower-case identifier. */
function printedName(name: string): string {
  return /^[a-z_][a-z0-9_]*$/.test(name) ? name : `"${name}"`;
}
