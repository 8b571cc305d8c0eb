/**
 * Maps the aliases of functions to their canonical names. In addition, `list_…` is an alias of
 * `array_…`.
 */
export const FUNCTION_ALIASES: ReadonlyMap<string, string> = new Map([
  ["array_cat", "array_concat"],
  ["array_contains", "array_has"],
  ["array_empty", "empty"],
  ["array_extract", "array_element"],
  ["array_indexof", "array_position"],
  ["array_join", "array_to_string"],
  ["array_push_back", "array_append"],
  ["array_push_front", "array_prepend"],
  ["arrays_overlap", "array_has_any"],
  ["char_length", "character_length"],
  ["covar", "covar_samp"],
  ["date_format", "to_char"],
  ["datepart", "date_part"],
  ["datetrunc", "date_trunc"],
  ["dot_product", "inner_product"],
  ["ifnull", "nvl"],
  ["instr", "strpos"],
  ["length", "character_length"],
  ["make_list", "make_array"],
  ["mean", "avg"],
  ["position", "strpos"],
  ["pow", "power"],
  ["quantile_cont", "percentile_cont"],
  ["rand", "random"],
  ["stddev_samp", "stddev"],
  ["string_to_list", "string_to_array"],
  ["substring_index", "substr_index"],
  ["today", "current_date"],
  ["var_population", "var_pop"],
  ["var_samp", "var"],
  ["var_sample", "var"],
]);

/** Restate's functions that Stet lacks, grouped by the advice that the error gives. */
const REFUSED: readonly (readonly [instead: string, names: string])[] = [
  ["use percentile_cont", "approx_percentile_cont_with_weight"],
  ["use array_length", "array_dims"],
  ["use array_remove or array_remove_all", "array_remove_n"],
  ["use array_replace or array_replace_all", "array_replace_n"],
  [
    "there are no structures and maps; select the parts one by one",
    "arrays_zip element_at get_field map map_entries map_extract map_keys map_values " +
      "named_struct row struct union_extract union_tag",
  ],
  ["use arrow_typeof", "arrow_field arrow_metadata"],
  ["use CAST", "cast_to_type"],
  ["rows do not come from files", "file_row_index input_file_name"],
  ["values are compared with documents as they are", "json_from_scalar scalar_to_json"],
  ["use json_as_text", "json_union_to_text"],
  ["use CAST(… AS TIME)", "make_time"],
  ["use sha256", "sha224 sha384 sha512"],
  ["use TRY_CAST", "try_cast_to_type"],
  ["results have no metadata", "with_metadata"],
];
export const UNSUPPORTED_FUNCTION_ADVICE = new Map(
  REFUSED.flatMap(([instead, names]) => names.split(" ").map((name) => [name, instead] as const)),
);
