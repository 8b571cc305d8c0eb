import type { SqlFunctionSpec } from "./function-row.ts";

const WORDS = "regexp_extract_all($1, '[\\p{L}\\p{N}]+|[^\\p{L}\\p{N}]+')";

export const TEXT_FUNCTIONS: readonly SqlFunctionSpec[] = [
  ["ascii(text)", "Int32", "CASE WHEN $1 = '' THEN 0 ELSE unicode($1) END"],
  ["bit_length(text)", "length", "(8 * strlen($1))"],
  ["btrim(text)", "text", "trim($1, ' ')"],
  ["btrim(text, text)", "text", "trim($1, $2)"],
  ["character_length(string)", "length", "length($1)"],
  ["chr(int)", "Utf8", "chr(CAST($1 AS INTEGER))"],
  ["concat(string...)", "text", "concat($*)"],
  ["concat_ws(text, string...)", "text", "concat_ws($*)"],
  ["contains(text, text)", "Boolean", "contains($1, $2)"],
  ["ends_with(text, text)", "Boolean", "suffix($1, $2)"],
  [
    "find_in_set(text, text)",
    "length",
    "CASE WHEN $1 || $2 IS NOT NULL " +
      "THEN coalesce(list_position(string_split($2, ','), $1), 0) END",
  ],
  [
    "initcap(text)",
    "text",
    `array_to_string(list_transform(${WORDS}, ` +
      "lambda word: upper(left(word, 1)) || lower(substr(word, 2))), '')",
  ],
  ["left(text, int)", "text", "left($1, $2)"],
  ["levenshtein(text, text)", "length", "levenshtein($1, $2)"],
  ["lower(text)", "text", "lower($1)"],
  ["lpad(text, int)", "text", "lpad($1, CAST($2 AS INTEGER), ' ')"],
  [
    "lpad(text, int, text)",
    "text",
    "CASE WHEN $3 = '' THEN left($1, $2) ELSE lpad($1, CAST($2 AS INTEGER), $3) END",
  ],
  ["ltrim(text)", "text", "ltrim($1, ' ')"],
  ["ltrim(text, text)", "text", "ltrim($1, $2)"],
  ["md5(text)", "Utf8View", "md5($1)"],
  ["md5(bytes)", "Utf8View", "md5($1)"],
  ["octet_length(text)", "length", "strlen($1)"],
  ["octet_length(bytes)", "Int64", "octet_length($1)"],
  ["overlay(text, text, int)", "text", "(left($1, $3 - 1) || $2 || substr($1, $3 + length($2)))"],
  ["overlay(text, text, int, int)", "text", "(left($1, $3 - 1) || $2 || substr($1, $3 + $4))"],
  ["repeat(text, int)", "text", "repeat($1, $2)"],
  ["replace(text, text, text)", "text", "replace($1, $2, $3)"],
  ["reverse(text)", "text", "reverse($1)"],
  ["right(text, int)", "text", "right($1, $2)"],
  ["rpad(text, int)", "text", "rpad($1, CAST($2 AS INTEGER), ' ')"],
  [
    "rpad(text, int, text)",
    "text",
    "CASE WHEN $3 = '' THEN left($1, $2) ELSE rpad($1, CAST($2 AS INTEGER), $3) END",
  ],
  ["rtrim(text)", "text", "rtrim($1, ' ')"],
  ["rtrim(text, text)", "text", "rtrim($1, $2)"],
  ["sha256(text)", "Binary", "unhex(sha256($1))"],
  ["sha256(bytes)", "Binary", "unhex(sha256($1))"],
  [
    "split_part(text, text, int)",
    "text",
    "CASE WHEN $3 = 0 THEN error('Execution error: field position must not be zero') " +
      "ELSE split_part($1, $2, $3) END",
  ],
  ["starts_with(text, text)", "Boolean", "starts_with($1, $2)"],
  ["string_to_array(text, text)", "List(text)", "string_split($1, coalesce($2, ''))"],
  [
    "string_to_array(text, text, text)",
    "List(text)",
    "list_transform(string_split($1, coalesce($2, '')), lambda part: nullif(part, $3))",
  ],
  ["strpos(text, text)", "length", "strpos($1, $2)"],
  // DuckDB's `substr` would count a start position below 1 from the end of the string, so handle
  // that case separately.
  ["substr(text, int)", "text", "CASE WHEN $2 < 1 THEN $1 ELSE substr($1, $2) END"],
  [
    "substr(text, int, int)",
    "text",
    "CASE WHEN $3 < 0 THEN error('Execution error: negative count not allowed') " +
      "WHEN $2 < 1 THEN left($1, greatest($2 + $3 - 1, 0)) ELSE substr($1, $2, $3) END",
  ],
  [
    "substr_index(text, text, int)",
    "text",
    "array_to_string(CASE WHEN $3 < 0 THEN list_slice(string_split($1, $2), $3, -1) " +
      "ELSE list_slice(string_split($1, $2), 1, $3) END, $2)",
  ],
  ["to_hex(int)", "Utf8", "lower(to_hex($1))"],
  ["translate(text, text, text)", "text", "translate($1, $2, $3)"],
  ["upper(text)", "text", "upper($1)"],
  ["uuid()", "Utf8", "CAST(uuid() AS VARCHAR)"],
  ["version()", "Utf8", "'Stet'"],
];
