import { invalidStatementError, planningError } from "../../query-error.ts";
import {
  type ArrowType,
  arrowDecimalType,
  arrowListType,
  arrowTimestampType,
  BOOLEAN,
  DATE,
  FLOAT32,
  FLOAT64,
  INT32,
  INT64,
  INTERVAL,
  LARGE_UTF8,
  NULL,
  parseArrowType,
  TIMESTAMP,
  UTF8,
} from "../arrow-type.ts";
import { commonTextType, commonType, isNumeric } from "../coercion.ts";
import { asFloat, asText, convertToType } from "../conversion.ts";
import { type TypedExpression, withExactType } from "../typed.ts";
import { AGGREGATE_FUNCTIONS, WINDOW_FUNCTIONS } from "./aggregate-functions.ts";
import type { SqlFunctionSpec } from "./function-row.ts";
import { LIST_FUNCTIONS } from "./list-functions.ts";
import { NUMBER_FUNCTIONS } from "./number-functions.ts";
import { TEXT_FUNCTIONS } from "./text-functions.ts";
import { TIME_FUNCTIONS } from "./time-functions.ts";

interface Definition {
  readonly parameters: readonly string[];
  /** True if the last parameter may be repeated. */
  readonly isVariadic: boolean;
  readonly result: string;
  readonly sql: string;
}

type Table = ReadonlyMap<string, readonly Definition[]>;

function tableOf(rows: readonly SqlFunctionSpec[]): Table {
  const table = new Map<string, Definition[]>();
  for (const [signature, result, sql] of rows) {
    const [, name = "", list = ""] = /^(\w+)\((.*)\)$/.exec(signature) ?? [];
    const parameters = list === "" ? [] : list.replace("...", "").split(", ");
    const definition = { parameters, isVariadic: list.endsWith("..."), result, sql };
    table.set(name, [...(table.get(name) ?? []), definition]);
  }
  return table;
}

const SCALARS = tableOf([
  ...TEXT_FUNCTIONS,
  ...NUMBER_FUNCTIONS,
  ...TIME_FUNCTIONS,
  ...LIST_FUNCTIONS,
]);
const AGGREGATES = tableOf(AGGREGATE_FUNCTIONS);
const WINDOWS = tableOf(WINDOW_FUNCTIONS);

/** A resolved function call, in the engine's SQL. */
export interface ResolvedFunctionCall {
  readonly sql: string;
  readonly type: ArrowType;
  /** True for an aggregate or window function. */
  readonly isAggregate: boolean;
}

/**
 * Resolves a function by its name and arguments.
 *
 * @returns undefined if no function has this name
 * @throws QueryError if the function exists, but does not accept these arguments
 */
export function resolveFunctionCall(
  name: string,
  parameters: readonly TypedExpression[],
  hasWindow: boolean,
): ResolvedFunctionCall | undefined {
  const window = hasWindow ? WINDOWS.get(name) : undefined;
  const definitions = window ?? AGGREGATES.get(name) ?? SCALARS.get(name);
  if (definitions === undefined) {
    if (!WINDOWS.has(name)) return undefined;
    throw planningError(`${name} needs OVER (…)`);
  }
  for (const definition of definitions) {
    const accepted = accept(definition, parameters);
    if (accepted === undefined) continue;
    const type = resultOf(definition, parameters, accepted);
    const isAggregate = !SCALARS.has(name);
    return { sql: fill(definition.sql, accepted), type, isAggregate };
  }
  const given = parameters.map(({ type }) => type.name).join(", ");
  const possible = definitions.map(({ parameters: kinds }) => `${name}(${kinds.join(", ")})`);
  throw invalidStatementError(
    "No function matches the given name and argument types " +
      `'${name}(${given})'. You might need to add explicit type casts.\n` +
      ["\tCandidate functions:", ...possible].join("\n\t"),
  );
}

function fill(template: string, parameters: readonly TypedExpression[]): string {
  return template
    .replaceAll("$*", () => parameters.map(({ sql }) => sql).join(", "))
    .replace(/\$(\d)/g, (_whole, position: string) => parameters[Number(position) - 1]?.sql ?? "");
}

/**
 * Converts the arguments to the definition's parameter kinds. Returns undefined if they do not
 * match.
 */
function accept(
  definition: Definition,
  given: readonly TypedExpression[],
): readonly TypedExpression[] | undefined {
  const { parameters: kinds, isVariadic } = definition;
  const fits = isVariadic ? given.length >= kinds.length : given.length === kinds.length;
  if (!fits) return undefined;
  const kindAt = (index: number): string => kinds[Math.min(index, kinds.length - 1)] ?? "";
  const list = kinds.includes("list") ? commonList(given, kindAt) : undefined;
  if (kinds.includes("list") && list === undefined) return undefined;
  const accepted = given.map((value, index) => acceptOne(kindAt(index), value, list));
  return accepted.some((value) => value === undefined) ? undefined : accepted.map(present);
}

function present(value: TypedExpression | undefined): TypedExpression {
  if (value === undefined) throw new Error("A parameter was checked to be there");
  return value;
}

/** Returns the list type that fits all list and item arguments of a call. */
function commonList(
  given: readonly TypedExpression[],
  kindAt: (index: number) => string,
): ArrowType | undefined {
  let common: ArrowType | undefined = NULL;
  for (const [index, { type }] of given.entries()) {
    const kind = kindAt(index);
    if (common === undefined) return undefined;
    if (kind === "list" && type.kind !== "null") {
      if (type.item === undefined) return undefined;
      common = commonType(common, type.item);
    } else if (kind === "item") common = commonType(common, type);
  }
  return common === undefined ? undefined : arrowListType(common);
}

type Acceptance = (value: TypedExpression) => TypedExpression | undefined;

/**
 * Builds the check for a function parameter that accepts values of these kinds.
 * @param type the type to which a null argument is converted
 */
const isA =
  (type: ArrowType, ...kinds: readonly string[]): Acceptance =>
  (value) => {
    if (value.type.kind === "null") return convertToType(value, type);
    return kinds.includes(value.type.kind) ? withExactType(value) : undefined;
  };

const ACCEPTANCE: Readonly<Record<string, Acceptance>> = {
  any: withExactType,
  text: isA(UTF8, "text", "json"),
  string: (value) => withExactType(asText(value)),
  boolean: isA(BOOLEAN, "boolean"),
  bytes: (value) => (value.type.kind === "bytes" ? withExactType(value) : undefined),
  number: isA(FLOAT64, "integer", "float", "decimal"),
  decimal: (value) => (value.type.kind === "decimal" ? withExactType(value) : undefined),
  duration: (value) => (value.type.kind === "duration" ? withExactType(value) : undefined),
  integer: isA(INT64, "integer"),
  unsigned: ({ type, ...value }) =>
    type.kind === "integer" && type.isSigned === false
      ? withExactType({ type, ...value })
      : undefined,
  int: (value) => (isWhole(value.type) ? withExactType(convertToType(value, INT64)) : undefined),
  float: (value) =>
    isNumeric(value.type) || value.type.kind === "null" ? asFloat(value) : undefined,
  interval: (value) =>
    ["interval", "duration", "text"].includes(value.type.kind)
      ? withExactType(convertToType(value, INTERVAL))
      : undefined,
  day: isA(DATE, "date"),
  time: acceptTime,
  date: (value) =>
    ["date", "timestamp", "text", "integer", "null"].includes(value.type.kind)
      ? withExactType(convertToType(value, DATE))
      : undefined,
  floats: (value) =>
    value.type.kind === "list" && isNumeric(value.type.item ?? NULL)
      ? withExactType(convertToType(value, arrowListType(FLOAT64)))
      : undefined,
};

function isWhole({ kind }: ArrowType): boolean {
  return kind === "integer" || kind === "decimal" || kind === "null";
}

function acceptTime(value: TypedExpression): TypedExpression | undefined {
  if (value.type.kind === "timestamp") return withExactType(value);
  const isTime = ["date", "text", "null"].includes(value.type.kind);
  return isTime ? withExactType(convertToType(value, TIMESTAMP)) : undefined;
}

function acceptOne(
  kind: string,
  value: TypedExpression,
  list: ArrowType | undefined,
): TypedExpression | undefined {
  if (kind === "list") return withExactType(convertToType(value, list ?? NULL));
  if (kind === "item") return withExactType(convertToType(value, list?.item ?? NULL));
  return ACCEPTANCE[kind]?.(value);
}

/**
 * Returns the result type of a function call.
 * @param accepted the converted arguments; lists have their common type
 */
function resultOf(
  { result, isVariadic }: Definition,
  given: readonly TypedExpression[],
  accepted: readonly TypedExpression[],
): ArrowType {
  const inList = /^List\((text|\$1)\)$/.exec(result)?.[1];
  if (inList !== undefined) {
    return arrowListType(resultOf({ result: inList, isVariadic } as Definition, given, accepted));
  }
  const list = accepted.find(({ type }) => type.kind === "list")?.type;
  const texts = given.map(({ type }) => type).filter(({ kind }) => kind === "text");
  const isLarge = texts[0]?.name === LARGE_UTF8.name;
  switch (result) {
    case "$1":
      return accepted[0]?.type ?? NULL;
    case "text":
      return commonTextType(isVariadic ? texts : texts.slice(0, 1));
    case "length":
      return isLarge || given[0]?.type.name === "LargeBinary" ? INT64 : INT32;
    case "float":
      return given[0]?.type.name === FLOAT32.name ? FLOAT32 : FLOAT64;
    case "list":
      return list ?? NULL;
    case "item":
      return list?.item ?? NULL;
    case "total":
      return arrowDecimalType(
        (accepted[0]?.type.precision ?? 0) + 10,
        accepted[0]?.type.scale ?? 0,
      );
    case "instant":
      return arrowTimestampType("ns", accepted[1]?.type.zone);
    default:
      return parseArrowType(result);
  }
}
