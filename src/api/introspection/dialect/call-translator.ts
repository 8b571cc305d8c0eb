import { notImplementedError, planningError } from "../query-error.ts";
import { INT64 } from "./arrow-type.ts";
import { FUNCTION_ALIASES, UNSUPPORTED_FUNCTION_ADVICE } from "./functions/function-names.ts";
import { resolveFunctionCall } from "./functions/function-table.ts";
import { SPECIAL_FUNCTIONS, translateCurrentTime } from "./functions/special-functions.ts";
import type { NameScope } from "./scope.ts";
import type { Expression, FunctionCall, SortKey, WindowSpec } from "./syntax.ts";
import { sqlWithExactType, type TypedExpression } from "./typed.ts";

type Translate = (expression: Expression, scope: NameScope) => TypedExpression;

const PRINTED_WITH_BRACKETS = new Set(["array_element", "array_slice"]);
const UNBOUNDED = "UNBOUNDED PRECEDING";

/** Translates a function call with its arguments and its clauses, such as FILTER and OVER. */
export function translateFunctionCall(
  call: FunctionCall,
  scope: NameScope,
  translate: Translate,
): TypedExpression {
  const name = canonicalNameOf(call.name);
  const over = call.over === undefined ? undefined : windowOf(call.over, scope);
  const clauses = new CallClauses({ ...call, over }, scope, translate);
  const parameters = call.parameters.map((parameter) => translate(parameter, scope));
  const print: TypedExpression["print"] = (style) => {
    if (PRINTED_WITH_BRACKETS.has(call.name)) {
      const [subject, ...indexes] = parameters.map((parameter) => parameter.print(style));
      return `${subject}[${indexes.join(":")}]`;
    }
    // If the function was called by an alias, print its arguments in more detail (the `full`
    // style), as Restate does in column names.
    const inner = name === call.name ? style : "full";
    const list = parameters.map((parameter) => parameter.print(inner));
    const separator = style === "full" ? ", " : ",";
    const inside = call.isStar ? "*" : list.join(separator);
    const distinct = call.isDistinct ? "DISTINCT " : "";
    return `${call.name}(${distinct}${inside})${clauses.print(style)}`;
  };
  if (call.isStar) {
    if (name !== "count") throw unknownFunction(`${call.name}(*)`);
    return { sql: clauses.apply("@count(*)"), type: INT64, print, isExact: true };
  }
  const moment =
    parameters.length === 0 ? translateCurrentTime(name, scope.context.nowMs) : undefined;
  if (moment !== undefined) return { print, ...moment };
  const [first, ...others] = parameters;
  const special = SPECIAL_FUNCTIONS.get(name);
  if (special !== undefined && first !== undefined) {
    return { print, ...special([first, ...others], name, scope.context.nowMs) };
  }
  const given = call.isWithinGroup ? [...clauses.ordered(), ...parameters] : parameters;
  const found = resolveFunctionCall(name, given, over !== undefined);
  if (found === undefined) throw unknownFunction(call.name);
  if (!found.isAggregate && (over !== undefined || call.filter !== undefined || call.isDistinct)) {
    throw planningError(`${call.name} looks at one row, so that nothing can stand around it`);
  }
  const { reading } = scope.context;
  reading.valueBytes = Math.max(reading.valueBytes, bytesMadeBy(name, parameters));
  return { sql: clauses.apply(found.sql), type: found.type, print };
}

/**
 * Returns a lower bound on the bytes that a call such as `repeat` or `range` produces from constant
 * arguments. Returns 0 for other calls.
 */
function bytesMadeBy(name: string, parameters: readonly TypedExpression[]): number {
  const [first = 0, count = 0, step = 1] = parameters.map(({ isNumber, sql }) =>
    isNumber === true ? Number(sql) : Number.NaN,
  );
  if (name === "repeat") return count * (parameters[0]?.constant?.length ?? 0) || 0;
  if (name === "array_repeat" || name === "array_resize") return count || 0;
  if (name !== "range" && name !== "generate_series") return 0;
  const length = parameters.length === 1 ? first : (count - first) / step;
  return Number.isFinite(length) ? length * BigInt64Array.BYTES_PER_ELEMENT : 0;
}

function canonicalNameOf(name: string): string {
  const known = FUNCTION_ALIASES.get(name);
  if (known !== undefined || !name.startsWith("list_")) return known ?? name;
  const inArrays = name.replace("list_", "array_");
  return FUNCTION_ALIASES.get(inArrays) ?? inArrays;
}

function unknownFunction(name: string): Error {
  const instead = UNSUPPORTED_FUNCTION_ADVICE.get(canonicalNameOf(name));
  if (instead !== undefined) {
    return notImplementedError(`there is no function '${name}' here: ${instead}`);
  }
  return planningError(`Invalid function '${name}'.`);
}

/** Resolves a window that refers to a named window. */
function windowOf(window: WindowSpec, scope: NameScope): WindowSpec {
  if (window.name === undefined) return window;
  const named = scope.windows.get(window.name);
  if (named === undefined) {
    throw planningError(`The window ${window.name} is not defined!`);
  }
  const base = windowOf(named, scope);
  return {
    name: undefined,
    partitionBy: base.partitionBy,
    orderBy: window.orderBy.length > 0 ? window.orderBy : base.orderBy,
    frame: window.frame ?? base.frame,
  };
}

interface TranslatedOrder extends SortKey {
  readonly value: TypedExpression;
}

/** The clauses of a function call apart from its arguments: ORDER BY, FILTER and OVER. */
class CallClauses {
  readonly #call: FunctionCall;
  readonly #orders: readonly TranslatedOrder[];
  readonly #filter: TypedExpression | undefined;
  readonly #partitions: readonly TypedExpression[];
  readonly #windowOrders: readonly TranslatedOrder[];

  constructor(call: FunctionCall, scope: NameScope, translate: Translate) {
    const translateOrders = (orders: readonly SortKey[]): readonly TranslatedOrder[] =>
      orders.map((order) => ({ ...order, value: translate(order.expression, scope) }));
    this.#call = call;
    this.#orders = translateOrders(call.orderBy);
    this.#filter = call.filter === undefined ? undefined : translate(call.filter, scope);
    this.#partitions = call.over?.partitionBy.map((each) => translate(each, scope)) ?? [];
    this.#windowOrders = translateOrders(call.over?.orderBy ?? []);
  }

  /** Returns the expression by which WITHIN GROUP orders, which is the function's input. */
  ordered(): readonly TypedExpression[] {
    const [order] = this.#orders;
    if (order === undefined || order.isDescending || this.#orders.length > 1) {
      throw planningError("WITHIN GROUP needs one ascending order");
    }
    return [order.value];
  }

  /**
   * Adds the call's clauses, such as DISTINCT, ORDER BY and OVER, to the function call that is
   * marked with `@` in a SQL template.
   */
  apply(template: string): string {
    const start = template.indexOf("@");
    if (start < 0) return template;
    const open = template.indexOf("(", start);
    const close = closingOf(template, open);
    const { isDistinct, ignoresNulls, isWithinGroup } = this.#call;
    const orders = isWithinGroup || this.#orders.length === 0 ? "" : ` ${orderBySql(this.#orders)}`;
    return [
      template.slice(0, start),
      template.slice(start + 1, open + 1),
      isDistinct && !template.startsWith("DISTINCT ", open + 1) ? "DISTINCT " : "",
      template.slice(open + 1, close),
      orders,
      ignoresNulls ? " IGNORE NULLS" : "",
      ")",
      this.#filter === undefined ? "" : ` FILTER (WHERE ${this.#filter.sql})`,
      this.#overSql(),
      template.slice(close + 1),
    ].join("");
  }

  #overSql(): string {
    const { over } = this.#call;
    if (over === undefined) return "";
    const parts = [];
    if (this.#partitions.length > 0) {
      parts.push(`PARTITION BY ${this.#partitions.map(({ sql }) => sql).join(", ")}`);
    }
    if (this.#windowOrders.length > 0) parts.push(orderBySql(this.#windowOrders));
    const { frame } = over;
    if (frame !== undefined) parts.push(`${frame.unit} BETWEEN ${frame.start} AND ${frame.end}`);
    return ` OVER (${parts.join(" ")})`;
  }

  print(style: Parameters<TypedExpression["print"]>[0]): string {
    const filter = this.#filter === undefined ? "" : ` FILTER (WHERE ${this.#filter.print(style)})`;
    const orders = printOrders(this.#orders, style);
    const { isWithinGroup, over } = this.#call;
    const order =
      orders === "" ? "" : ` ${isWithinGroup ? "WITHIN GROUP" : "ORDER BY"} [${orders}]`;
    if (over === undefined) return `${filter}${order}`;
    const partitions = this.#partitions.map((each) => each.print(style)).join(", ");
    const windowOrders = printOrders(this.#windowOrders, style);
    // The default frame is the whole partition without ORDER BY, and otherwise ends at the current
    // row.
    const { unit, start, end } = over.frame ?? {
      unit: windowOrders === "" ? "ROWS" : "RANGE",
      start: UNBOUNDED,
      end: windowOrders === "" ? "UNBOUNDED FOLLOWING" : "CURRENT ROW",
    };
    return [
      `${filter}${order}`,
      partitions === "" ? "" : ` PARTITION BY [${partitions}]`,
      windowOrders === "" ? "" : ` ORDER BY [${windowOrders}]`,
      ` ${unit} BETWEEN ${start} AND ${end}`,
    ].join("");
  }
}

/**
 * Returns the index of the parenthesis that matches the opening parenthesis at `open`, skipping
 * quoted text.
 */
function closingOf(sql: string, open: number): number {
  let depth = 0;
  let quote = "";
  for (let at = open; at < sql.length; at++) {
    const character = sql[at] ?? "";
    if (quote !== "") quote = character === quote ? "" : quote;
    else if (character === "'" || character === '"') quote = character;
    else if (character === "(") depth++;
    else if (character === ")" && --depth === 0) return at;
  }
  throw new Error("A call ends with a parenthesis");
}

function printOrders(orders: readonly TranslatedOrder[], style: "name" | "full"): string {
  return orders.map((order) => `${order.value.print(style)} ${directionOf(order)}`).join(", ");
}

function directionOf({ isDescending, isNullsFirst }: SortKey): string {
  return `${isDescending ? "DESC" : "ASC"} NULLS ${isNullsFirst ? "FIRST" : "LAST"}`;
}

/**
 * Returns an ORDER BY with explicit direction and null order, so that the engine's defaults do not
 * apply.
 */
export function orderBySql(
  orders: readonly (SortKey & { readonly value: TypedExpression })[],
): string {
  // Give a number literal an explicit type, since ORDER BY would read a bare number as a column
  // position.
  const sqlOf = ({ value }: { readonly value: TypedExpression }): string =>
    value.isNumber === true ? sqlWithExactType(value) : value.sql;
  return `ORDER BY ${orders.map((order) => `${sqlOf(order)} ${directionOf(order)}`).join(", ")}`;
}
