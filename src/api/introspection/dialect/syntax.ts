/** What a statement of the dialect consists of, as it was written. */

/** An expression. */
export type Expression =
  | { readonly kind: "number"; readonly text: string }
  | { readonly kind: "text"; readonly value: string }
  /** In hexadecimal. */
  | { readonly kind: "bytes"; readonly value: string }
  | { readonly kind: "boolean"; readonly value: boolean }
  | { readonly kind: "null" }
  | { readonly kind: "interval"; readonly text: string }
  /** From the schema or table to the column. */
  | { readonly kind: "column"; readonly names: readonly string[] }
  | Call
  | { readonly kind: "negative"; readonly operand: Expression }
  | { readonly kind: "not"; readonly operand: Expression }
  | Binary
  /** Two or more operands. */
  | { readonly kind: "and" | "or"; readonly operands: readonly Expression[] }
  | Is
  | Like
  | Between
  | InList
  | InQuery
  | { readonly kind: "exists"; readonly query: Query; readonly isNegated: boolean }
  | { readonly kind: "subquery"; readonly query: Query }
  | Case
  | Cast
  | { readonly kind: "zone"; readonly operand: Expression; readonly zone: Expression };

/** A function with everything that can stand around its arguments. */
export interface Call {
  readonly kind: "call";
  readonly name: string;
  readonly parameters: readonly Expression[];
  /** `count(*)` */
  readonly isStar: boolean;
  readonly isDistinct: boolean;
  readonly orderBy: readonly Order[];
  /** The order was given by WITHIN GROUP. */
  readonly isWithinGroup: boolean;
  readonly filter: Expression | undefined;
  readonly ignoresNulls: boolean;
  readonly over: Window | undefined;
}

/** An operator between two operands. */
export interface Binary {
  readonly kind: "binary";
  readonly operator: string;
  readonly left: Expression;
  readonly right: Expression;
}

/** A test that never answers null. */
export interface Is {
  readonly kind: "is";
  readonly test: "NULL" | "TRUE" | "FALSE" | "UNKNOWN";
  readonly isNegated: boolean;
  readonly operand: Expression;
}

/** A pattern with wildcards, or a regular expression. */
export interface Like {
  readonly kind: "like";
  readonly operator: "LIKE" | "ILIKE" | "SIMILAR TO";
  readonly isNegated: boolean;
  readonly operand: Expression;
  readonly pattern: Expression;
}

/** A range with both ends. */
export interface Between {
  readonly kind: "between";
  readonly isNegated: boolean;
  readonly operand: Expression;
  readonly low: Expression;
  readonly high: Expression;
}

/** One of several values. */
export interface InList {
  readonly kind: "in";
  readonly isNegated: boolean;
  readonly operand: Expression;
  readonly values: readonly Expression[];
}

/** One of the values of a query; with other operators than `=`, compared with any or all. */
export interface InQuery {
  readonly kind: "in-query";
  readonly isNegated: boolean;
  readonly operand: Expression;
  readonly comparison: { readonly operator: string; readonly isAll: boolean } | undefined;
  readonly query: Query;
}

/** CASE, with an operand that is compared, or with conditions. */
export interface Case {
  readonly kind: "case";
  readonly operand: Expression | undefined;
  readonly branches: readonly { readonly when: Expression; readonly result: Expression }[];
  readonly otherwise: Expression | undefined;
}

/** A conversion. */
export interface Cast {
  readonly kind: "cast";
  readonly operand: Expression;
  /** As written, in lower case: `double precision`, `decimal(10,2)`, `int[]`. */
  readonly type: string;
  /** Null instead of an error. */
  readonly isTry: boolean;
}

/** What rows are ordered by. */
export interface Order {
  readonly expression: Expression;
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
}

/** The rows that a window function looks at. */
export interface Window {
  readonly partitionBy: readonly Expression[];
  readonly orderBy: readonly Order[];
  readonly frame: Frame | undefined;
  /** Name in the WINDOW clause on which it is based. */
  readonly name: string | undefined;
}

/** Both ends as written: `UNBOUNDED PRECEDING`, `2 FOLLOWING`, `CURRENT ROW`. */
export interface Frame {
  readonly unit: "ROWS" | "RANGE" | "GROUPS";
  readonly start: string;
  readonly end: string;
}

/** A query with what stands around it. */
export interface Query {
  readonly isRecursive: boolean;
  readonly expressions: readonly CommonTable[];
  readonly body: QueryBody;
  readonly orderBy: readonly Order[];
  readonly limit: Expression | undefined;
  readonly offset: Expression | undefined;
}

/** A common table expression. */
export interface CommonTable {
  readonly name: string;
  readonly columns: readonly string[];
  readonly query: Query;
}

/** What gives the rows of a query. */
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

/** SELECT, from its first word to QUALIFY. */
export interface Select {
  readonly kind: "select";
  /** Of several rows that agree in these, one is left; all columns if there are none. */
  readonly distinct: readonly Expression[] | undefined;
  readonly items: readonly SelectItem[];
  readonly from: readonly TableReference[];
  readonly where: Expression | undefined;
  readonly groupBy: GroupBy;
  readonly having: Expression | undefined;
  readonly qualify: Expression | undefined;
  readonly windows: ReadonlyMap<string, Window>;
}

/** `*`, `t.*`, or an expression with the name that it got. */
export type SelectItem =
  | { readonly kind: "star"; readonly table: string | undefined }
  | {
      readonly kind: "expression";
      readonly expression: Expression;
      readonly alias: string | undefined;
    };

/** Sets of expressions; a plain GROUP BY is one set. */
export interface GroupBy {
  readonly form: "none" | "plain" | "all" | "ROLLUP" | "CUBE" | "GROUPING SETS";
  readonly sets: readonly (readonly Expression[])[];
}

/** Where rows come from. */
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

/** A name for a table, and perhaps for its columns. */
export interface TableAlias {
  readonly name: string;
  readonly columns: readonly string[];
}

/** Two tables side by side. */
export interface Join {
  readonly kind: "join";
  readonly type: JoinType;
  readonly left: TableReference;
  readonly right: TableReference;
  readonly on: Expression | undefined;
  /** Columns that both have and that must agree; `natural` stands for all of them. */
  readonly using: readonly string[] | "natural" | undefined;
}

/** As it is written. */
export type JoinType =
  | "CROSS JOIN"
  | "JOIN"
  | "LEFT JOIN"
  | "RIGHT JOIN"
  | "FULL JOIN"
  | "LEFT SEMI JOIN"
  | "LEFT ANTI JOIN";
