import type { SqlFunctionSpec } from "./function-row.ts";

/**
 * Returns the SQL that removes duplicates from a list. It keeps the first of equal items, and their
 * order.
 */
function distinct(list: string): string {
  return `list_filter(${list}, lambda item, place: list_position(${list}, item) = place)`;
}

/** Returns the SQL that combines two lists of numbers element by element. */
function zipped(operator: string): string {
  return `list_transform($1, lambda item, place: item ${operator} $2[place])`;
}

const NOT_NULL = "list_filter($1, lambda item: item IS NOT NULL)";
const LENGTH = "sqrt(list_inner_product($1, $1))";

export const LIST_FUNCTIONS: readonly SqlFunctionSpec[] = [
  ["array_add(floats, floats)", "List(Float64)", zipped("+")],
  ["array_any_value(list)", "item", `${NOT_NULL}[1]`],
  ["array_append(list, item)", "list", "list_append($1, $2)"],
  ["array_avg(floats)", "Float64", "list_avg($1)"],
  ["array_compact(list)", "list", NOT_NULL],
  ["array_concat(list...)", "list", "list_concat($*)"],
  ["array_distance(floats, floats)", "Float64", "list_distance($1, $2)"],
  ["array_distinct(list)", "list", distinct("$1")],
  [
    "array_except(list, list)",
    "list",
    `list_filter(${distinct("$1")}, lambda one: NOT list_contains($2, one))`,
  ],
  ["array_has(list, item)", "Boolean", "list_contains($1, $2)"],
  ["array_has_all(list, list)", "Boolean", "list_has_all($1, $2)"],
  ["array_has_any(list, list)", "Boolean", "list_has_any($1, $2)"],
  [
    "array_intersect(list, list)",
    "list",
    `list_filter(${distinct("$1")}, lambda one: list_contains($2, one))`,
  ],
  ["array_length(list)", "UInt64", "len($1)"],
  ["array_max(list)", "item", "list_max($1)"],
  ["array_min(list)", "item", "list_min($1)"],
  ["array_normalize(floats)", "List(Float64)", `list_transform($1, lambda item: item / ${LENGTH})`],
  ["array_pop_back(list)", "list", "list_slice($1, 1, len($1) - 1)"],
  ["array_pop_front(list)", "list", "list_slice($1, 2, len($1))"],
  ["array_position(list, item)", "UInt64", "nullif(list_position($1, $2), 0)"],
  [
    "array_positions(list, item)",
    "List(UInt64)",
    "list_filter(range(1, len($1) + 1), lambda place: $1[place] = $2)",
  ],
  ["array_prepend(item, list)", "list", "list_prepend($1, $2)"],
  ["array_product(floats)", "Float64", "list_product($1)"],
  [
    "array_remove(list, item)",
    "list",
    "list_filter($1, lambda item, place: place IS DISTINCT FROM list_position($1, $2))",
  ],
  [
    "array_remove_all(list, item)",
    "list",
    "list_filter($1, lambda item: item IS DISTINCT FROM $2)",
  ],
  ["array_repeat(any, int)", "List($1)", "list_transform(range($2), lambda place: $1)"],
  [
    "array_replace(list, item, item)",
    "list",
    "list_transform($1, lambda item, place: " +
      "CASE WHEN place = list_position($1, $2) THEN $3 ELSE item END)",
  ],
  [
    "array_replace_all(list, item, item)",
    "list",
    "list_transform($1, lambda item: CASE WHEN item = $2 THEN $3 ELSE item END)",
  ],
  ["array_resize(list, int)", "list", "list_resize($1, $2)"],
  ["array_resize(list, int, item)", "list", "list_resize($1, $2, $3)"],
  ["array_reverse(list)", "list", "list_reverse($1)"],
  ["array_scale(floats, float)", "List(Float64)", "list_transform($1, lambda item: item * $2)"],
  ["array_sort(list)", "list", "list_sort($1, 'ASC', 'NULLS FIRST')"],
  ["array_sort(list, text)", "list", "list_sort($1, $2, 'NULLS FIRST')"],
  ["array_sort(list, text, text)", "list", "list_sort($1, $2, $3)"],
  ["array_subtract(floats, floats)", "List(Float64)", zipped("-")],
  ["array_sum(floats)", "Float64", "list_sum($1)"],
  ["array_union(list, list)", "list", distinct("list_concat($1, $2)")],
  ["cardinality(list)", "UInt64", "len($1)"],
  ["cosine_distance(floats, floats)", "Float64", "list_cosine_distance($1, $2)"],
  ["empty(list)", "Boolean", "(len($1) = 0)"],
  ["flatten(list)", "item", "flatten($1)"],
  ["generate_series(day, day, interval)", "List(Date32)", "generate_series($1, $2, $3)"],
  ["generate_series(time, time, interval)", "List(Timestamp(ns))", "generate_series($1, $2, $3)"],
  ["generate_series(int)", "List(Int64)", "generate_series($1)"],
  ["generate_series(int, int)", "List(Int64)", "generate_series($1, $2)"],
  ["generate_series(int, int, int)", "List(Int64)", "generate_series($1, $2, $3)"],
  ["inner_product(floats, floats)", "Float64", "list_inner_product($1, $2)"],
  ["make_array()", "List(Null)", "[]"],
  ["range(day, day, interval)", "List(Date32)", "range($1, $2, $3)"],
  ["range(time, time, interval)", "List(Timestamp(ns))", "range($1, $2, $3)"],
  ["range(int)", "List(Int64)", "range($1)"],
  ["range(int, int)", "List(Int64)", "range($1, $2)"],
  ["range(int, int, int)", "List(Int64)", "range($1, $2, $3)"],
];
