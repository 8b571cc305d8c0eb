import type { SqlFunctionSpec } from "./function-row.ts";

/** Two-argument aggregate functions that have the same name in DuckDB. */
const OF_PAIRS = (
  "covar_pop covar_samp regr_avgx regr_avgy regr_intercept regr_r2 regr_slope regr_sxx " +
  "regr_sxy regr_syy"
).split(" ");

export const AGGREGATE_FUNCTIONS: readonly SqlFunctionSpec[] = [
  ...OF_PAIRS.map(
    (name): SqlFunctionSpec => [`${name}(float, float)`, "Float64", `@${name}($1, $2)`],
  ),
  ["any_value(any)", "$1", "@any_value($1)"],
  // `approx_distinct` is translated to an exact count, since DuckDB has enough memory for all
  // values.
  ["approx_distinct(any)", "UInt64", "@count(DISTINCT $1)"],
  ["approx_median(float)", "Float64", "@quantile_cont($1, 0.5)"],
  ["approx_percentile_cont(float, float)", "Float64", "@quantile_cont($1, $2)"],
  ["approx_percentile_cont(float, float, int)", "Float64", "@quantile_cont($1, $2)"],
  ["array_agg(any)", "List($1)", "@list($1)"],
  [
    "avg(duration)",
    "$1",
    "to_microseconds(CAST(trunc(@avg(epoch_us($1)) / 1000) * 1000 AS BIGINT))",
  ],
  ["avg(float)", "Float64", "@avg($1)"],
  ["bit_and(int)", "Int64", "@bit_and($1)"],
  ["bit_or(int)", "Int64", "@bit_or($1)"],
  ["bit_xor(int)", "Int64", "@bit_xor($1)"],
  ["bool_and(boolean)", "Boolean", "@bool_and($1)"],
  ["bool_or(boolean)", "Boolean", "@bool_or($1)"],
  ["corr(float, float)", "Float64", "nullif(@corr($1, $2), 'nan')"],
  ["count(any)", "Int64", "@count($1)"],
  ["first_value(any)", "$1", "@first($1)"],
  ["grouping(any)", "Int32", "grouping($1)"],
  ["last_value(any)", "$1", "@last($1)"],
  ["max(any)", "$1", "@max($1)"],
  ["median(float)", "Float64", "@median($1)"],
  ["min(any)", "$1", "@min($1)"],
  ["nth_value(any, int)", "$1", "(@list($1))[$2]"],
  ["percentile_cont(float, float)", "Float64", "@quantile_cont($1, $2)"],
  ["regr_count(float, float)", "UInt64", "@regr_count($1, $2)"],
  ["stddev(float)", "Float64", "@stddev_samp($1)"],
  ["stddev_pop(float)", "Float64", "@stddev_pop($1)"],
  ["string_agg(text, text)", "LargeUtf8", "@string_agg($1, $2)"],
  ["sum(unsigned)", "UInt64", "@sum($1)"],
  ["sum(decimal)", "total", "@sum($1)"],
  ["sum(duration)", "$1", "to_microseconds(CAST(@sum(epoch_us($1)) AS BIGINT))"],
  ["sum(integer)", "Int64", "@sum($1)"],
  ["sum(float)", "Float64", "@sum($1)"],
  ["var(float)", "Float64", "@var_samp($1)"],
  ["var_pop(float)", "Float64", "@var_pop($1)"],
];

/** Functions that need OVER. */
export const WINDOW_FUNCTIONS: readonly SqlFunctionSpec[] = [
  ["cume_dist()", "Float64", "@cume_dist()"],
  ["dense_rank()", "UInt64", "@dense_rank()"],
  ["first_value(any)", "$1", "@first_value($1)"],
  ["lag(any)", "$1", "@lag($1)"],
  ["lag(any, int)", "$1", "@lag($1, $2)"],
  ["lag(any, int, any)", "$1", "@lag($1, $2, $3)"],
  ["last_value(any)", "$1", "@last_value($1)"],
  ["lead(any)", "$1", "@lead($1)"],
  ["lead(any, int)", "$1", "@lead($1, $2)"],
  ["lead(any, int, any)", "$1", "@lead($1, $2, $3)"],
  ["nth_value(any, int)", "$1", "@nth_value($1, $2)"],
  ["ntile(int)", "UInt64", "@ntile($1)"],
  ["percent_rank()", "Float64", "@percent_rank()"],
  ["rank()", "UInt64", "@rank()"],
  ["row_number()", "UInt64", "@row_number()"],
];
