/** An expression in the syntax tree of an SQL statement. */

export type Expression =
  | { readonly kind: "number"; readonly text: string }
  | { readonly kind: "text"; readonly value: string }
  /** A binary literal, whose value is in hexadecimal. */
  | { readonly kind: "bytes"; readonly value: string }
  | { readonly kind: "boolean"; readonly value: boolean }
  | { readonly kind: "null" }
  | { readonly kind: "interval"; readonly text: string }
  /** A column reference. `names` has the schema and the table, if written, and then the column. */
  | { readonly kind: "column"; readonly names: readonly string[] }
  | FunctionCall
  | { readonly kind: "negative"; readonly operand: Expression }
  | { readonly kind: "not"; readonly operand: Expression }
  | BinaryExpression
  /** AND and OR have two or more operands. */
  | { readonly kind: "and" | "or"; readonly operands: readonly Expression[] }
  | IsExpression
  | LikeExpression
  | BetweenExpression
  | InList
  | InSubquery
  | { readonly kind: "exists"; readonly query: Query; readonly isNegated: boolean }
  | { readonly kind: "subquery"; readonly query: Query }
  | CaseExpression
  | CastExpression
  | { readonly kind: "zone"; readonly operand: Expression; readonly zone: Expression };

/** A function call, with its arguments and clauses. */
export interface FunctionCall {
  readonly kind: "call";
  readonly name: string;
  readonly parameters: readonly Expression[];
  /** True for `count(*)`. */
  readonly isStar: boolean;
  readonly isDistinct: boolean;
  readonly orderBy: readonly SortKey[];
  /** True if `orderBy` comes from WITHIN GROUP, not from the argument list. */
  readonly isWithinGroup: boolean;
  readonly filter: Expression | undefined;
  readonly ignoresNulls: boolean;
  readonly over: WindowSpec | undefined;
}

/** An operator between two operands. */
export interface BinaryExpression {
  readonly kind: "binary";
  readonly operator: string;
  readonly left: Expression;
  readonly right: Expression;
}

/** An IS test, whose result is never null. */
export interface IsExpression {
  readonly kind: "is";
  readonly test: "NULL" | "TRUE" | "FALSE" | "UNKNOWN";
  readonly isNegated: boolean;
  readonly operand: Expression;
}

/** A match against a pattern with wildcards, or against a regular expression. */
export interface LikeExpression {
  readonly kind: "like";
  readonly operator: "LIKE" | "ILIKE" | "SIMILAR TO";
  readonly isNegated: boolean;
  readonly operand: Expression;
  readonly pattern: Expression;
}

/** BETWEEN, which includes both bounds. */
export interface BetweenExpression {
  readonly kind: "between";
  readonly isNegated: boolean;
  readonly operand: Expression;
  readonly low: Expression;
  readonly high: Expression;
}

/** IN with a list of values. */
export interface InList {
  readonly kind: "in";
  readonly isNegated: boolean;
  readonly operand: Expression;
  readonly values: readonly Expression[];
}

/** IN with a subquery, or a comparison with ANY or ALL of its rows. */
export interface InSubquery {
  readonly kind: "in-query";
  readonly isNegated: boolean;
  readonly operand: Expression;
  readonly comparison: { readonly operator: string; readonly isAll: boolean } | undefined;
  readonly query: Query;
}

/**
 * A CASE expression: `CASE x WHEN value …` if `operand` is set, otherwise `CASE WHEN condition …`.
 */
export interface CaseExpression {
  readonly kind: "case";
  readonly operand: Expression | undefined;
  readonly branches: readonly { readonly when: Expression; readonly result: Expression }[];
  readonly otherwise: Expression | undefined;
}

/** CAST, TRY_CAST, `::` or a typed literal. */
export interface CastExpression {
  readonly kind: "cast";
  readonly operand: Expression;
  /** The target type as written, in lower case: `double precision`, `decimal(10,2)`, `int[]`. */
  readonly type: string;
  /** True for TRY_CAST, which yields null instead of an error. */
  readonly isTry: boolean;
}

/** One sort key of ORDER BY. */
export interface SortKey {
  readonly expression: Expression;
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
}

/** The window of a window function, as given after OVER. */
export interface WindowSpec {
  readonly partitionBy: readonly Expression[];
  readonly orderBy: readonly SortKey[];
  readonly frame: WindowFrame | undefined;
  /** The named window of the WINDOW clause on which this window is based. */
  readonly name: string | undefined;
}

/**
 * A window frame, with its bounds as written: `UNBOUNDED PRECEDING`, `2 FOLLOWING`, `CURRENT ROW`.
 */
export interface WindowFrame {
  readonly unit: "ROWS" | "RANGE" | "GROUPS";
  readonly start: string;
  readonly end: string;
}

/** A query with its WITH, ORDER BY, LIMIT and OFFSET clauses. */
export interface Query {
  readonly isRecursive: boolean;
  readonly expressions: readonly CommonTableExpression[];
  readonly body: QueryBody;
  readonly orderBy: readonly SortKey[];
  readonly limit: Expression | undefined;
  readonly offset: Expression | undefined;
}

/** A common table expression. */
export interface CommonTableExpression {
  readonly name: string;
  readonly columns: readonly string[];
  readonly query: Query;
}

/** The part of a query that produces its rows. */
export type QueryBody =
  | Select
  | { readonly kind: "values"; readonly rows: readonly (readonly Expression[])[] }
  | { readonly kind: "nested"; readonly query: Query }
  | {
      readonly kind: "set";
      readonly operator: "UNION" | "INTERSECT" | "EXCEPT";
      readonly isAll: boolean;
      readonly left: QueryBody;
      readonly right: QueryBody;
    };

/** The syntax tree of a SELECT, without the query's WITH, ORDER BY, LIMIT and OFFSET. */
export interface Select {
  readonly kind: "select";
  /**
   * The expressions of DISTINCT ON. It is empty for a plain DISTINCT, and undefined without
   * DISTINCT.
   */
  readonly distinct: readonly Expression[] | undefined;
  readonly items: readonly SelectItem[];
  readonly from: readonly TableReference[];
  readonly where: Expression | undefined;
  readonly groupBy: GroupBy;
  readonly having: Expression | undefined;
  readonly qualify: Expression | undefined;
  readonly windows: ReadonlyMap<string, WindowSpec>;
}

/** An item of the select list: `*`, `t.*`, or an expression with an optional alias. */
export type SelectItem =
  | { readonly kind: "star"; readonly table: string | undefined }
  | {
      readonly kind: "expression";
      readonly expression: Expression;
      readonly alias: string | undefined;
    };

/**
 * A GROUP BY clause, as sets of expressions. A plain GROUP BY has a separate set for each
 * expression.
 */
export interface GroupBy {
  readonly form: "none" | "plain" | "all" | "ROLLUP" | "CUBE" | "GROUPING SETS";
  readonly sets: readonly (readonly Expression[])[];
}

/** An item of a FROM clause. */
export type TableReference =
  | {
      readonly kind: "table";
      readonly names: readonly string[];
      readonly alias: TableAlias | undefined;
    }
  | { readonly kind: "derived"; readonly query: Query; readonly alias: TableAlias | undefined }
  | {
      readonly kind: "function";
      readonly name: string;
      readonly parameters: readonly Expression[];
      readonly alias: TableAlias | undefined;
    }
  | Join;

/** An alias for a table, and optionally for its columns. */
export interface TableAlias {
  readonly name: string;
  readonly columns: readonly string[];
}

export interface Join {
  readonly kind: "join";
  readonly type: JoinType;
  readonly left: TableReference;
  readonly right: TableReference;
  readonly on: Expression | undefined;
  /**
   * The columns in the join's USING clause, or "natural" for a NATURAL join, which uses all columns
   * that both tables have.
   */
  readonly using: readonly string[] | "natural" | undefined;
}

/** The kind of a join, in SQL keywords. */
export type JoinType =
  | "CROSS JOIN"
  | "JOIN"
  | "LEFT JOIN"
  | "RIGHT JOIN"
  | "FULL JOIN"
  | "LEFT SEMI JOIN"
  | "LEFT ANTI JOIN";
