import type { SqlFunctionSpec } from "./function-row.ts";

/** One-argument math functions that have the same name in DuckDB. */
const SAME = "asinh atan cos cosh cot degrees exp radians sin sinh tan tanh".split(" ");

/**
 * Returns the SQL for a logarithm that is -inf for 0 and NaN for negative numbers, as in Restate.
 * DuckDB would fail on these.
 */
function logarithm(name: string): string {
  return `CASE WHEN $1 > 0 THEN ${name}($1) WHEN $1 = 0 THEN -1e0 / 0 ELSE 0e0 / 0 END`;
}

/** Defines a function whose result is NaN outside the range from -1 to 1. */
function bounded(name: string): SqlFunctionSpec {
  return [`${name}(float)`, "float", `CASE WHEN abs($1) > 1 THEN 0e0 / 0 ELSE ${name}($1) END`];
}

export const NUMBER_FUNCTIONS: readonly SqlFunctionSpec[] = [
  ...SAME.map((name): SqlFunctionSpec => [`${name}(float)`, "float", `${name}($1)`]),
  ...["acos", "asin", "atanh"].map(bounded),
  ["abs(number)", "$1", "abs($1)"],
  ["acosh(float)", "float", "CASE WHEN $1 < 1 THEN 0e0 / 0 ELSE acosh($1) END"],
  // If the argument is a perfect cube, round the cube root to remove floating-point error.
  [
    "cbrt(float)",
    "float",
    "CASE WHEN power(round(cbrt($1)), 3) = $1 THEN round(cbrt($1)) ELSE cbrt($1) END",
  ],
  ["atan2(float, float)", "float", "atan2($1, $2)"],
  ["ceil(decimal)", "$1", "ceil($1)"],
  ["ceil(float)", "float", "ceil($1)"],
  ["factorial(int)", "Int64", "factorial(CAST($1 AS INTEGER))"],
  ["floor(decimal)", "$1", "floor($1)"],
  ["floor(float)", "float", "floor($1)"],
  ["gcd(int, int)", "Int64", "gcd($1, $2)"],
  ["isnan(float)", "Boolean", "isnan($1)"],
  ["iszero(float)", "Boolean", "($1 = 0)"],
  ["lcm(int, int)", "Int64", "lcm($1, $2)"],
  ["ln(float)", "float", logarithm("ln")],
  ["log(float)", "float", logarithm("log10")],
  ["log(float, float)", "Float64", "(log10($2) / log10($1))"],
  ["log10(float)", "float", logarithm("log10")],
  ["log2(float)", "float", logarithm("log2")],
  [
    "sqrt(float)",
    "float",
    "CASE WHEN $1 < 0 THEN error('cannot take square root of a negative number') ELSE sqrt($1) END",
  ],
  ["nanvl(float, float)", "float", "CASE WHEN isnan($1) THEN $2 ELSE $1 END"],
  ["pi()", "Float64", "pi()"],
  ["power(float, float)", "Float64", "power($1, $2)"],
  ["random()", "Float64", "random()"],
  ["round(number)", "$1", "round($1)"],
  ["round(number, int)", "$1", "round($1, CAST($2 AS INTEGER))"],
  ["signum(float)", "float", "sign($1)"],
  ["trunc(float)", "float", "trunc($1)"],
  ["trunc(float, int)", "float", "(trunc($1 * power(1e1, $2)) / power(1e1, $2))"],
];
