/**
 * Translates the SQL that clients write, which is Restate's dialect, into the SQL of the engine
 * (DuckDB).
 *
 * This module needs only the names and columns of tables, and runs nothing.
 */
export type { ArrowType, TimeUnit } from "./arrow-type.ts";
export { parseArrowType } from "./arrow-type.ts";
export { parseQuery } from "./query-parser.ts";
export type { KnownTable } from "./scope.ts";
export type { ColumnEquality, StatementReads, TableReads } from "./statement-reads.ts";
export { conjuncts, integerLiteralValue, isPlainSelect } from "./statement-reads.ts";
export type { Expression, Query, Select, SelectItem } from "./syntax.ts";
export type { ResultColumn, TranslatedStatement } from "./translate-statement.ts";
export { translateStatement } from "./translate-statement.ts";
