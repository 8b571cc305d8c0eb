import { planningError } from "../query-error.ts";
import {
  type ArrowType,
  arrowListType,
  BOOLEAN,
  FLOAT64,
  INT64,
  JSON_ARROW_TYPE,
  UINT64,
  UTF8,
} from "./arrow-type.ts";
import { quoteText, type TypedExpression } from "./typed.ts";

type Value = Omit<TypedExpression, "print">;

/**
 * Returns the SQL that extracts a JSON member by a path of keys and indexes. Invalid JSON yields
 * null, where the engine would otherwise fail.
 */
function member(
  document: TypedExpression,
  path: readonly TypedExpression[],
  operator: "->" | "->>",
): string {
  if (!["text", "json", "null"].includes(document.type.kind)) {
    const detail = `expected string, got ${document.type.name}`;
    throw planningError(`Unexpected argument type: ${detail}`);
  }
  const steps = path.map(stepOf);
  const isConstant = path.every(({ constant, isNumber }) => constant !== undefined || isNumber);
  const text = isConstant
    ? quoteText(`$${steps.join("")}`)
    : `('$' || ${path.map((each, index) => stepSql(each, steps[index] ?? "")).join(" || ")})`;
  return `TRY(${document.sql} ${operator} ${text})`;
}

/** Returns the JSON path step for a constant key or index, or "" if the value is not constant. */
function stepOf({ constant, sql, isNumber, type }: TypedExpression): string {
  if (constant !== undefined) return `."${escaped(constant)}"`;
  if (isNumber === true && type.kind === "integer")
    return sql.startsWith("-") ? `[#${sql}]` : `[${sql}]`;
  return "";
}

function escaped(key: string): string {
  return key.replaceAll("\\", "\\\\").replaceAll('"', '\\"');
}

function stepSql({ sql, type }: TypedExpression, known: string): string {
  if (known !== "") return quoteText(known);
  if (type.kind === "text") return `'."' || replace(${sql}, '"', '\\"') || '"'`;
  if (type.kind === "integer") return `'[' || ${sql} || ']'`;
  const detail = `expected string or int, got ${type.name}`;
  throw planningError(`Unexpected argument type: ${detail}`);
}

/** Extracts a member as JSON, as `->` does. */
export function extractJsonMember(
  document: TypedExpression,
  path: readonly TypedExpression[],
): Value {
  return {
    sql: `CAST(${member(document, path, "->")} AS VARCHAR)`,
    type: JSON_ARROW_TYPE,
    isExact: true,
  };
}

/** Extracts a member as text, as `->>` does. A string loses its quotes. */
export function extractJsonText(
  document: TypedExpression,
  path: readonly TypedExpression[],
): Value {
  return { sql: member(document, path, "->>"), type: UTF8, isExact: true };
}

export function translateJsonContains(
  document: TypedExpression,
  path: readonly TypedExpression[],
): Value {
  const sql = `coalesce(${member(document, path, "->")} IS NOT NULL, false)`;
  const known = `CASE WHEN ${document.sql} IS NOT NULL THEN ${sql} END`;
  return { sql: known, type: BOOLEAN, isExact: true };
}

/**
 * Returns a function that extracts a member with one of the given JSON types, and yields null for
 * other types.
 */
function memberOf(
  kinds: string,
  type: ArrowType,
): (d: TypedExpression, path: readonly TypedExpression[]) => Value {
  return (document, path) => {
    const value = member(document, path, "->");
    const text = `TRY(CAST(${member(document, path, "->>")} AS ${type.engine}))`;
    return { sql: `CASE WHEN json_type(${value}) IN (${kinds}) THEN ${text} END`, type };
  };
}

function lengthOf(document: TypedExpression, path: readonly TypedExpression[]): Value {
  const value = member(document, path, "->");
  const sql =
    `CASE json_type(${value}) WHEN 'ARRAY' THEN json_array_length(${value}) ` +
    `WHEN 'OBJECT' THEN len(json_keys(${value})) END`;
  return { sql, type: UINT64 };
}

function keysOf(document: TypedExpression, path: readonly TypedExpression[]): Value {
  const value = member(document, path, "->");
  const sql = `CASE json_type(${value}) WHEN 'OBJECT' THEN json_keys(${value}) END`;
  return { sql, type: arrowListType(UTF8), isExact: true };
}

function itemsOf(document: TypedExpression, path: readonly TypedExpression[]): Value {
  const value = member(document, path, "->");
  const items = `CAST(CAST(${value} AS JSON[]) AS VARCHAR[])`;
  const sql = `CASE json_type(${value}) WHEN 'ARRAY' THEN ${items} END`;
  return { sql, type: arrowListType(UTF8), isExact: true };
}

const NUMBERS = "'BIGINT', 'UBIGINT', 'HUGEINT'";

/** The JSON functions. Each takes a document, and a path of keys and indexes. */
export const JSON_FUNCTIONS: ReadonlyMap<
  string,
  (document: TypedExpression, path: readonly TypedExpression[]) => Value
> = new Map([
  ["json_get", extractJsonMember],
  ["json_get_json", (document, path) => ({ ...extractJsonMember(document, path), type: UTF8 })],
  ["json_as_text", extractJsonText],
  ["json_get_str", memberOf("'VARCHAR'", UTF8)],
  ["json_get_int", memberOf(`${NUMBERS}, 'VARCHAR'`, INT64)],
  ["json_get_float", memberOf(`${NUMBERS}, 'DOUBLE', 'VARCHAR'`, FLOAT64)],
  ["json_get_bool", memberOf("'BOOLEAN', 'VARCHAR'", BOOLEAN)],
  ["json_get_array", itemsOf],
  ["json_contains", translateJsonContains],
  ["json_length", lengthOf],
  ["json_len", lengthOf],
  ["json_keys", keysOf],
  ["json_object_keys", keysOf],
]);
