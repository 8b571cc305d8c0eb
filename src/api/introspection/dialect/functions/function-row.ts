/**
 * A function: its signature, the type of its result, and its SQL for the engine.
 *
 * The signature names a kind of value for each parameter:
 *
 * | kind | takes |
 * |---|---|
 * | `text`, `boolean`, `bytes`, `interval`, `list` | only that |
 * | `string` | anything that converts to text |
 * | `int`, `float` | numbers, converted |
 * | `number`, `unsigned`, `decimal`, `duration` | numbers or durations, unconverted |
 * | `day` | only a date |
 * | `time`, `date` | points in time, also as text |
 * | `item` | a value that fits into the call's `list` |
 * | `floats` | a list of numbers |
 * | `any` | everything |
 *
 * `...` repeats the last parameter. The result is a type name, or one of:
 * - `text`: the string type of the first string argument
 * - `length`: Int64 if that type is a large one, otherwise Int32
 * - `float`: Float32 if the first argument is, otherwise Float64
 * - `total`: the first argument's decimal type, with more digits
 * - `instant`: a timestamp in the zone of the second argument
 * - `list`, `item`: the common list type, or its element type
 * - `$1`: the type of the first argument, also as in `List($1)`
 *
 * In the SQL, `$1` stands for an argument and `$*` for all of them. `@` marks the call to which
 * DISTINCT, ORDER BY, FILTER and OVER belong.
 */
export type SqlFunctionSpec = readonly [signature: string, result: string, sql: string];
