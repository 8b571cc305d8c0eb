/**
 * A function: how it is called, the type of its result, and how the engine calculates it.
 *
 * The signature names a kind of value for each parameter:
 *
 * | kind | takes |
 * |---|---|
 * | `text`, `boolean`, `bytes`, `interval`, `list` | only that |
 * | `string` | anything that has a text |
 * | `int`, `float` | numbers, converted |
 * | `number`, `unsigned`, `decimal`, `duration` | numbers or lengths of time, as they are |
 * | `day` | only a date |
 * | `time`, `date` | points in time, also as text |
 * | `item` | what fits into the `list` beside it |
 * | `floats` | a list of numbers |
 * | `any` | everything |
 *
 * `...` stands for more of the last one. The result is a type by its name, or `text` (the form of
 * the first text), `length` (a number as long as lengths of that form), `float` (short if the first
 * parameter is), `total` (a decimal with more digits), `instant` (a time in the zone of the second
 * parameter), `list`, `item`, or `$1` for the type of a parameter, perhaps as in `List($1)`.
 *
 * In the SQL, `$1` stands for a parameter and `$*` for all of them. `@` marks the call that
 * DISTINCT, ORDER BY, FILTER and OVER belong to.
 */
export type FunctionRow = readonly [signature: string, result: string, sql: string];
