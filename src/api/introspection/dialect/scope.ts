import { sqlError } from "../query-error.ts";
import type { ArrowType } from "./arrow-type.ts";
import type { Reading, TableReading } from "./reading.ts";
import type { Query, Window } from "./syntax.ts";
import type { Typed } from "./typed.ts";

/** A column that expressions can name. */
export interface ScopeColumn {
  /** Table that it belongs to, as it was named; with its schema, if that was written. */
  readonly qualifier?: string | undefined;
  readonly name: string;
  readonly type: ArrowType;
  /** Its value in the language of the engine. */
  readonly sql: string;
  /** Where it is read, if it is one of a table. */
  readonly source?: { readonly table: TableReading; readonly name: string };
  readonly isWithheld?: boolean | undefined;
  /** Found only with its table: another one stands for both. */
  readonly isHidden?: boolean;
  /** Its bare name means another column of that name, if there is one. */
  readonly yields?: boolean | undefined;
}

/** The value of a column, which is read from now on. */
export function columnValue(column: ScopeColumn): Typed {
  const { sql, type, source, isWithheld = false } = column;
  source?.table.columns.add(source.name);
  return { sql, type, isExact: true, isWithheld, print: () => nameOf(column) };
}

/** A query in the language of the engine. */
export interface TranslatedQuery {
  readonly sql: string;
  readonly columns: readonly OutputColumn[];
}

/** A column of a query. */
export interface OutputColumn {
  readonly name: string;
  readonly type: ArrowType;
  /** Name in the engine: no two columns of a query have the same. */
  readonly engineName: string;
  /** Of a column that is handed on as it is. */
  readonly qualifier?: string | undefined;
  /** Who asks may not see it: it is always null, and never read. */
  readonly isWithheld?: boolean | undefined;
}

/** A column of a table. */
type KnownColumn = Pick<OutputColumn, "name" | "engineName" | "type" | "isWithheld"> &
  Pick<ScopeColumn, "yields">;

/** A table that a query can name. */
export interface KnownTable {
  /** Its name as it is printed, with its schema if that was written. */
  readonly qualifier: string;
  readonly engineName: string;
  readonly columns: readonly KnownColumn[];
}

/** What expressions of a statement share. */
export interface StatementContext {
  /** Common table expressions, by name. */
  readonly commonTables: ReadonlyMap<string, KnownTable>;
  /** @throws QueryError if there is none of this name */
  readonly findTable: (names: readonly string[]) => KnownTable;
  /** A name that nothing else in the statement has. */
  readonly newName: (kind: string) => string;
  readonly reading: Reading;
  /** The same moment for every `now()`. */
  readonly nowMs: number;
  /** @param outer the place where the query stands */
  readonly translateQuery: (
    query: Query,
    context: StatementContext,
    outer: Scope,
  ) => TranslatedQuery;
}

/** Names of result columns, and whether they hide columns of the tables. */
export interface Aliases {
  readonly values: ReadonlyMap<string, Typed>;
  readonly comeFirst: boolean;
}

const NO_ALIASES: Aliases = { values: new Map(), comeFirst: false };

/** What expressions can name at one place of a statement. */
export class Scope {
  readonly context: StatementContext;
  readonly columns: readonly ScopeColumn[];
  readonly windows: ReadonlyMap<string, Window>;
  readonly #outer: Scope | undefined;
  readonly #aliases: Aliases;

  constructor(
    context: StatementContext,
    columns: readonly ScopeColumn[],
    outer?: Scope,
    windows: ReadonlyMap<string, Window> = new Map(),
    aliases: Aliases = NO_ALIASES,
  ) {
    this.context = context;
    this.columns = columns;
    this.windows = windows;
    this.#outer = outer;
    this.#aliases = aliases;
  }

  /** The same place, where names of result columns can be used as well. */
  withAliases(aliases: Aliases): Scope {
    return new Scope(this.context, this.columns, this.#outer, this.windows, aliases);
  }

  /** @throws QueryError for names that nothing has, or more than one thing */
  resolve(names: readonly string[]): Typed {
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

  /** The same for a query inside of this one, which names its own columns when nothing is found. */
  resolveInner(names: readonly string[]): Typed | undefined {
    return this.#find(names) ?? this.#outer?.resolveInner(names);
  }

  #find(names: readonly string[]): Typed | undefined {
    const column = this.ownColumn(names);
    return column && columnValue(column);
  }

  /** @throws QueryError for a name that several have */
  ownColumn(names: readonly string[]): ScopeColumn | undefined {
    const name = names.at(-1);
    const table = names.slice(0, -1).join(".");
    const found = this.columns.filter((column) => {
      if (column.name !== name) return false;
      return table === "" ? column.isHidden !== true : isSameTable(column.qualifier ?? "", table);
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

/** Either may say the schema, and the other not. */
export function isSameTable(one: string, other: string): boolean {
  return one === other || one.endsWith(`.${other}`) || other.endsWith(`.${one}`);
}

function nameOf({ qualifier, name }: ScopeColumn): string {
  return qualifier === undefined ? name : `${qualifier}.${name}`;
}

function fullName({ qualifier, name }: ScopeColumn): string {
  return qualifier === undefined ? printedName(name) : `${qualifier}.${printedName(name)}`;
}

/** Names that are not in lower case have to be written in quotes. */
function printedName(name: string): string {
  return /^[a-z_][a-z0-9_]*$/.test(name) ? name : `"${name}"`;
}
