import type { Scope, ScopeColumn } from "./scope.ts";
import type { Expression, Query, Select } from "./syntax.ts";

/** What a statement has to read. It is noted while the statement is translated. */
export interface Reading {
  /** One for each place where a table is named; common table expressions are none. */
  readonly tables: TableReading[];
  /** Bytes of the largest value that it is known to make, as by `repeat`. */
  valueBytes: number;
}

/** What is needed of a table at one place. */
export interface TableReading {
  readonly table: string;
  /** Those that the statement names, or that a star stands for. */
  readonly columns: Set<string>;
  /** Rows that fail one of these are in no answer. */
  readonly equalities: Equality[];
  /** Neither are rows outside of one of these. */
  readonly ranges: NumberRange[];
  /** Rows after which reading may stop. */
  rowsMax: number | undefined;
}

/** A column that has to have one of these texts. */
export interface Equality {
  readonly column: string;
  readonly values: readonly string[];
}

/** A column of whole numbers that has to be within two of them. */
export interface NumberRange {
  readonly column: string;
  readonly min: number;
  readonly max: number;
}

/**
 * Notes what WHERE demands of columns. Safe below any join: a row that fails one, or that is
 * absent, never passes WHERE.
 */
export function noteEqualities(where: Expression | undefined, scope: Scope): void {
  for (const condition of conjuncts(where)) {
    const [operand, values] = comparisonOf(condition);
    const column = ownColumn(operand, scope);
    const texts = values.flatMap((value) => (value.kind === "text" ? [value.value] : []));
    const isText = column?.type.kind === "text" && texts.length === values.length;
    if (isText) column.source?.table.equalities.push({ column: column.source.name, values: texts });
    else noteRange(condition, scope);
  }
}

/** What `column OPERATOR number` leaves. */
const RANGES = new Map<string, (value: number) => readonly [min: number, max: number]>([
  ["=", (value) => [value, value]],
  ["<", (value) => [-Infinity, value - 1]],
  ["<=", (value) => [-Infinity, value]],
  [">", (value) => [value + 1, Infinity]],
  [">=", (value) => [value, Infinity]],
]);

function noteRange(condition: Expression, scope: Scope): void {
  if (condition.kind !== "binary") return;
  const column = ownColumn(condition.left, scope);
  const value = wholeNumber(condition.right);
  if (column?.type.kind !== "integer" || value === undefined) return;
  const [min, max] = RANGES.get(condition.operator)?.(value) ?? [];
  if (min === undefined || max === undefined) return;
  column.source?.table.ranges.push({ column: column.source.name, min, max });
}

/** Conditions that all have to be met. */
export function conjuncts(condition: Expression | undefined): readonly Expression[] {
  if (condition === undefined) return [];
  return condition.kind === "and" ? condition.operands.flatMap(conjuncts) : [condition];
}

/** The column that an expression names, if it belongs to the tables of this very place. */
function ownColumn(expression: Expression | undefined, scope: Scope): ScopeColumn | undefined {
  return expression?.kind === "column" ? scope.ownColumn(expression.names) : undefined;
}

/** The column of `column = value` or `column IN (value, …)`, and the values. */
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

/** A whole number as it was written; undefined for all that has to be calculated. */
export function wholeNumber(expression: Expression | undefined): number | undefined {
  const isWhole = expression?.kind === "number" && /^\d{1,15}$/.test(expression.text);
  return isWhole ? Number(expression.text) : undefined;
}

/** Whether each row of the tables that meets WHERE is one of the answer. */
export function isPlain(select: Select): boolean {
  return (
    select.distinct === undefined &&
    select.groupBy.form === "none" &&
    select.having === undefined &&
    select.qualify === undefined &&
    select.windows.size === 0
  );
}

const ROW_WISE = new Set(["column", "number", "text"]);

/** The number of rows after which `SELECT … FROM t LIMIT n` has all that it needs. */
export function rowsNeeded(select: Select, query: Query): number | undefined {
  const { orderBy, limit, offset } = query;
  const isRowWise = select.items.every(
    (item) => item.kind === "star" || ROW_WISE.has(item.expression.kind),
  );
  if (!isPlain(select) || !isRowWise || select.where !== undefined || orderBy.length > 0) {
    return undefined;
  }
  const [rows, skipped] = [wholeNumber(limit), offset === undefined ? 0 : wholeNumber(offset)];
  return rows === undefined || skipped === undefined ? undefined : rows + skipped;
}
