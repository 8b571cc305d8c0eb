import type { NameScope, VisibleColumn } from "./scope.ts";
import type { Expression, Query, Select } from "./syntax.ts";

/**
 * The tables, columns and rows that a statement needs. They are recorded during translation, and
 * determine the scans.
 */
export interface StatementReads {
  /** An entry for each reference to a table. Common table expressions have no entry. */
  readonly tables: TableReads[];
  /**
   * A lower bound on the bytes of the largest value that the statement builds, as with `repeat`.
   */
  valueBytes: number;
}

/** The columns and rows that one reference to a table needs. */
export interface TableReads {
  readonly table: string;
  /** The columns that the statement names, or to which a star expands. */
  readonly columns: Set<string>;
  /** Rows that fail any of these equalities cannot affect the result. */
  readonly equalities: ColumnEquality[];
  /** Rows outside any of these ranges cannot affect the result. */
  readonly ranges: ColumnRange[];
  /** The number of rows after which the scan may stop. Undefined if it must read all rows. */
  rowsMax: number | undefined;
}

/** A condition that a column equals one of these strings. */
export interface ColumnEquality {
  readonly column: string;
  readonly values: readonly string[];
}

/** A condition that an integer column is between `min` and `max`, inclusive. */
export interface ColumnRange {
  readonly column: string;
  readonly min: number;
  readonly max: number;
}

/**
 * Records the equality and range conditions of WHERE, so that table scans can skip rows early. This
 * is safe even with outer joins, since these conditions also reject the nulls of a missing row.
 */
export function recordPushdownFilters(where: Expression | undefined, scope: NameScope): void {
  for (const condition of conjuncts(where)) {
    const [operand, values] = comparisonOf(condition);
    const column = ownColumn(operand, scope);
    const texts = values.flatMap((value) => (value.kind === "text" ? [value.value] : []));
    const isText = column?.type.kind === "text" && texts.length === values.length;
    if (isText) column.source?.table.equalities.push({ column: column.source.name, values: texts });
    else noteRange(condition, scope);
  }
}

/** The range of values that satisfies `column OPERATOR number`, by operator. */
const RANGES = new Map<string, (value: number) => readonly [min: number, max: number]>([
  ["=", (value) => [value, value]],
  ["<", (value) => [-Infinity, value - 1]],
  ["<=", (value) => [-Infinity, value]],
  [">", (value) => [value + 1, Infinity]],
  [">=", (value) => [value, Infinity]],
]);

function noteRange(condition: Expression, scope: NameScope): void {
  if (condition.kind !== "binary") return;
  const column = ownColumn(condition.left, scope);
  const value = integerLiteralValue(condition.right);
  if (column?.type.kind !== "integer" || value === undefined) return;
  const [min, max] = RANGES.get(condition.operator)?.(value) ?? [];
  if (min === undefined || max === undefined) return;
  column.source?.table.ranges.push({ column: column.source.name, min, max });
}

/** Splits a condition at its ANDs. */
export function conjuncts(condition: Expression | undefined): readonly Expression[] {
  if (condition === undefined) return [];
  return condition.kind === "and" ? condition.operands.flatMap(conjuncts) : [condition];
}

/**
 * Returns the column that an expression names, if it belongs to this scope and not to an outer
 * scope.
 */
function ownColumn(
  expression: Expression | undefined,
  scope: NameScope,
): VisibleColumn | undefined {
  return expression?.kind === "column" ? scope.ownColumn(expression.names) : undefined;
}

/** Splits `column = value` or `column IN (value, …)` into the column and the values. */
function comparisonOf(
  condition: Expression,
): readonly [column: Expression | undefined, values: readonly Expression[]] {
  if (condition.kind === "in" && !condition.isNegated) return [condition.operand, condition.values];
  if (!isEquality(condition)) return [undefined, []];
  const { left, right } = condition;
  return left.kind === "column" ? [left, [right]] : [right, [left]];
}

function isEquality(
  condition: Expression,
): condition is Extract<Expression, { readonly kind: "binary" }> {
  return condition.kind === "binary" && ["=", "=="].includes(condition.operator);
}

/** Returns the value of a non-negative integer literal, or undefined for any other expression. */
export function integerLiteralValue(expression: Expression | undefined): number | undefined {
  const isWhole = expression?.kind === "number" && /^\d{1,15}$/.test(expression.text);
  return isWhole ? Number(expression.text) : undefined;
}

/** True if the SELECT has no DISTINCT, GROUP BY, HAVING, QUALIFY or WINDOW clause. */
export function isPlainSelect(select: Select): boolean {
  return (
    select.distinct === undefined &&
    select.groupBy.form === "none" &&
    select.having === undefined &&
    select.qualify === undefined &&
    select.windows.size === 0
  );
}

const ROW_WISE = new Set(["column", "number", "text"]);

/**
 * Returns how many rows a plain `SELECT … FROM t LIMIT n` has to scan: LIMIT plus OFFSET. Returns
 * undefined for any other query.
 */
export function scanRowLimitOf(select: Select, query: Query): number | undefined {
  const { orderBy, limit, offset } = query;
  const isRowWise = select.items.every(
    (item) => item.kind === "star" || ROW_WISE.has(item.expression.kind),
  );
  if (!isPlainSelect(select) || !isRowWise || select.where !== undefined || orderBy.length > 0) {
    return undefined;
  }
  const [rows, skipped] = [
    integerLiteralValue(limit),
    offset === undefined ? 0 : integerLiteralValue(offset),
  ];
  return rows === undefined || skipped === undefined ? undefined : rows + skipped;
}
