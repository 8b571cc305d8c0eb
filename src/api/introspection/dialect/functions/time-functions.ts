import type { SqlFunctionSpec } from "./function-row.ts";

const ORIGIN = "TIMESTAMP '1970-01-01'";

export const TIME_FUNCTIONS: readonly SqlFunctionSpec[] = [
  ["date_bin(interval, time)", "instant", `time_bucket($1, $2, ${ORIGIN})`],
  ["date_bin(interval, time, time)", "instant", "time_bucket($1, $2, $3)"],
  ["from_unixtime(int)", "Timestamp(s)", "make_timestamp($1 * 1000000)"],
  ["make_date(int, int, int)", "Date32", "make_date($1, $2, $3)"],
  ["to_local_time(time)", "Timestamp(ns)", "CAST($1 AS TIMESTAMP)"],
  ["to_time(text)", "Time64(ns)", "CAST($1 AS TIME)"],
  ["to_unixtime(number)", "Int64", "$1"],
  ["to_unixtime(time)", "Int64", "(epoch_us($1) // 1000000)"],
];
