/**
 * The SQL that clients write, which is that of the original, in the language of the engine.
 *
 * Knows tables only by their names and columns; runs nothing.
 */
export type { ArrowType, TimeUnit } from "./arrow-type.ts";
export { parseArrowType } from "./arrow-type.ts";
export { parseQuery } from "./query-parser.ts";
export type { Equality, Reading, TableReading } from "./reading.ts";
export { conjuncts, isPlain, wholeNumber } from "./reading.ts";
export type { KnownTable } from "./scope.ts";
export type { Expression, Query, Select, SelectItem } from "./syntax.ts";
export type { ResultColumn, TranslatedStatement } from "./translate-statement.ts";
export { translateStatement } from "./translate-statement.ts";
