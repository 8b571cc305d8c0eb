import { executionError, notImplementedError, sqlError } from "../query-error.ts";
import type { StatementReader } from "./statement-reader.ts";
import type { Expression, FunctionCall, SortKey, WindowFrame, WindowSpec } from "./syntax.ts";

/** The precedence of operators, as in PostgreSQL. A higher number binds more tightly. */
const PRECEDENCE = {
  or: 10,
  and: 20,
  not: 30,
  is: 40,
  comparison: 50,
  like: 60,
  other: 70,
  xor: 75,
  sum: 80,
  product: 90,
  power: 100,
  zone: 110,
  element: 130,
  cast: 140,
} as const;

const COMPARISONS = ["=", "==", "<>", "!=", "<", ">", "<=", ">="];
const OPERATORS: ReadonlyMap<string, number> = new Map([
  ...COMPARISONS.map((symbol) => [symbol, PRECEDENCE.comparison] as const),
  ...["||", "<<", ">>", "&", "|", "->", "->>", "#>", "#>>", "@>", "<@", "&&", "?", "?|", "?&"].map(
    (symbol) => [symbol, PRECEDENCE.other] as const,
  ),
  ...["~", "!~", "~*", "!~*", "~~", "!~~", "~~*", "!~~*", "^@"].map(
    (symbol) => [symbol, PRECEDENCE.other] as const,
  ),
  ["#", PRECEDENCE.xor],
  ["+", PRECEDENCE.sum],
  ["-", PRECEDENCE.sum],
  ["*", PRECEDENCE.product],
  ["/", PRECEDENCE.product],
  ["%", PRECEDENCE.product],
  ["^", PRECEDENCE.power],
]);

/** Maximum number of chained operators. Each makes the syntax tree one level deeper. */
const CHAIN_MAX = 250;

/** Functions that are called without parentheses. */
const BARE_FUNCTIONS = new Set(["current_date", "current_time", "current_timestamp"]);

/** Parses an expression. Stops at the first operator whose precedence is not above `strength`. */
export function readExpression(reader: StatementReader, strength = 0): Expression {
  return reader.nested(() => {
    let left = readPrefix(reader);
    for (let length = 0; ; length++) {
      const next = readInfix(reader, left, strength);
      if (next === undefined) return left;
      if (length > CHAIN_MAX) throw sqlError("QUERY_INVALID", "SQL error: RecursionLimitExceeded");
      left = next;
    }
  });
}

/** Reads the sort keys that follow ORDER BY. */
export function readSortKeys(reader: StatementReader): readonly SortKey[] {
  return reader.list(() => {
    const expression = readExpression(reader);
    const isDescending = reader.take("desc");
    if (!isDescending) reader.take("asc");
    if (reader.take("nulls", "first")) return { expression, isDescending, isNullsFirst: true };
    if (reader.take("nulls", "last")) return { expression, isDescending, isNullsFirst: false };
    return { expression, isDescending, isNullsFirst: isDescending };
  });
}

/** Reads the parenthesized window definition after OVER. */
export function readWindow(reader: StatementReader): WindowSpec {
  return reader.within(() => {
    const isNamed = !["partition", "order", "rows", "range", "groups", ")"].some((text) =>
      reader.isNext(text),
    );
    const name = isNamed ? reader.name() : undefined;
    const partitionBy = reader.take("partition", "by")
      ? reader.list(() => readExpression(reader))
      : [];
    const orderBy = reader.take("order", "by") ? readSortKeys(reader) : [];
    return { name, partitionBy, orderBy, frame: readFrame(reader) };
  });
}

function readFrame(reader: StatementReader): WindowFrame | undefined {
  const unit = (["rows", "range", "groups"] as const).find((word) => reader.take(word));
  if (unit === undefined) return undefined;
  const isBetween = reader.take("between");
  const start = readBound(reader);
  if (isBetween) reader.expect("and");
  const end = isBetween ? readBound(reader) : "CURRENT ROW";
  return { unit: unit.toUpperCase() as WindowFrame["unit"], start, end };
}

function readBound(reader: StatementReader): string {
  if (reader.take("current", "row")) return "CURRENT ROW";
  const size = reader.next();
  const direction = reader.next().text;
  const isSize = size.kind === "number" || size.text === "unbounded";
  if (!isSize || (direction !== "preceding" && direction !== "following")) {
    throw sqlError("QUERY_INVALID", "SQL error: a window begins and ends with a number of rows");
  }
  return `${size.text} ${direction}`.toUpperCase();
}

function readPrefix(reader: StatementReader): Expression {
  const token = reader.peek();
  if (token.kind === "number") return { kind: "number", text: reader.next().text };
  if (token.kind === "text") return { kind: "text", value: reader.next().text };
  if (token.kind === "bytes") return { kind: "bytes", value: reader.next().text };
  if (token.kind === "name") return readColumn(reader);
  if (token.kind === "word") return readWord(reader);
  if (reader.isQueryNext()) {
    return { kind: "subquery", query: reader.within(() => reader.query()) };
  }
  if (reader.isNext("(")) return readParentheses(reader);
  if (reader.take("[")) return callOf("make_array", readItems(reader));
  if (reader.take("+")) return readExpression(reader, PRECEDENCE.product);
  if (reader.take("-")) return negativeOf(readExpression(reader, PRECEDENCE.product));
  throw reader.unexpected("an expression");
}

function negativeOf(operand: Expression): Expression {
  const isPositive = operand.kind === "number" && !operand.text.startsWith("-");
  if (isPositive) return { kind: "number", text: `-${operand.text}` };
  return { kind: "negative", operand };
}

function readParentheses(reader: StatementReader): Expression {
  const items = reader.within(() => reader.list(() => readExpression(reader)));
  const [first] = items;
  return items.length === 1 && first !== undefined ? first : callOf("struct", items);
}

/** Reads the items of a list, after its opening bracket. */
function readItems(reader: StatementReader): readonly Expression[] {
  if (reader.take("]")) return [];
  const items = reader.list(() => readExpression(reader));
  reader.expect("]");
  return items;
}

function readWord(reader: StatementReader): Expression {
  const word = reader.peek().text;
  const after = reader.peek(1);
  if (reader.take("null")) return { kind: "null" };
  if (reader.take("true")) return { kind: "boolean", value: true };
  if (reader.take("false")) return { kind: "boolean", value: false };
  if (reader.take("not")) return readNot(reader);
  if (reader.take("case")) return readCase(reader);
  if (reader.take("exists")) return readExists(reader, false);
  if (reader.take("array", "[")) return callOf("make_array", readItems(reader));
  if (word === "interval" && after.kind !== "symbol") return readInterval(reader);
  if (after.kind === "text" && ["date", "time", "timestamp"].includes(word)) {
    reader.next();
    const operand: Expression = { kind: "text", value: reader.next().text };
    return { kind: "cast", operand, type: word, isTry: false };
  }
  if (reader.isNext(word, "(")) return readCall(reader);
  if (BARE_FUNCTIONS.has(word)) return callOf(reader.next().text, []);
  return readColumn(reader);
}

function readNot(reader: StatementReader): Expression {
  if (reader.take("exists")) return readExists(reader, true);
  return { kind: "not", operand: readExpression(reader, PRECEDENCE.not) };
}

function readExists(reader: StatementReader, isNegated: boolean): Expression {
  return { kind: "exists", query: reader.within(() => reader.query()), isNegated };
}

function readInterval(reader: StatementReader): Expression {
  reader.next();
  const value = reader.next();
  const units = ["year", "month", "week", "day", "hour", "minute", "second"];
  const isUnit = units.some((unit) => reader.isNext(unit) || reader.isNext(`${unit}s`));
  const unit = isUnit ? ` ${reader.next().text}` : "";
  if (value.kind === "text" || (value.kind === "number" && isUnit)) {
    return { kind: "interval", text: `${value.text}${unit}` };
  }
  throw sqlError("QUERY_INVALID", "SQL error: INTERVAL needs a text, such as INTERVAL '1 day'");
}

function readColumn(reader: StatementReader): Expression {
  const names = [reader.name()];
  // After a dot, every word is a name, even a keyword.
  while (reader.isNext(".") && reader.peek(1).text !== "*") {
    reader.next();
    names.push(reader.next().text);
  }
  return { kind: "column", names };
}

function readCase(reader: StatementReader): Expression {
  const operand = reader.isNext("when") ? undefined : readExpression(reader);
  const branches = [];
  while (reader.take("when")) {
    const when = readExpression(reader);
    reader.expect("then");
    branches.push({ when, result: readExpression(reader) });
  }
  if (branches.length === 0) throw reader.unexpected("WHEN");
  const otherwise = reader.take("else") ? readExpression(reader) : undefined;
  reader.expect("end");
  return { kind: "case", operand, branches, otherwise };
}

function callOf(name: string, parameters: readonly Expression[]): FunctionCall {
  const plain = { isStar: false, isDistinct: false, orderBy: [], isWithinGroup: false };
  const bare = { filter: undefined, ignoresNulls: false, over: undefined };
  return { kind: "call", name, parameters, ...plain, ...bare };
}

function readCall(reader: StatementReader): Expression {
  const name = reader.next().text;
  if (name === "cast" || name === "try_cast") {
    return reader.within(() => {
      const operand = readExpression(reader);
      reader.expect("as");
      return { kind: "cast", operand, type: readType(reader), isTry: name === "try_cast" };
    });
  }
  const special = SPECIAL_CALLS[name];
  if (special !== undefined) return reader.within(() => special(reader));
  reader.expect("(");
  const call = readParameters(reader, name);
  return readBehindCall(reader, call);
}

/** Reads a call's arguments and the closing parenthesis. */
function readParameters(reader: StatementReader, name: string): FunctionCall {
  const call = callOf(name, []);
  if (reader.take("*", ")")) return { ...call, isStar: true };
  if (reader.take(")")) return call;
  const isDistinct = reader.take("distinct");
  const parameters = reader.list(() => readExpression(reader));
  const orderBy = reader.take("order", "by") ? readSortKeys(reader) : [];
  reader.expect(")");
  return { ...call, parameters, isDistinct, orderBy };
}

function readBehindCall(reader: StatementReader, call: FunctionCall): Expression {
  const isWithinGroup = reader.take("within", "group");
  const orderBy = isWithinGroup
    ? reader.within(() => {
        reader.expect("order");
        reader.expect("by");
        return readSortKeys(reader);
      })
    : call.orderBy;
  const ignoresNulls = reader.take("ignore", "nulls");
  if (!ignoresNulls) reader.take("respect", "nulls");
  const filter = reader.take("filter")
    ? reader.within(() => {
        reader.expect("where");
        return readExpression(reader);
      })
    : undefined;
  const over = reader.take("over") ? readOver(reader) : undefined;
  return { ...call, isWithinGroup, orderBy, ignoresNulls, filter, over };
}

function readOver(reader: StatementReader): WindowSpec {
  if (reader.isNext("(")) return readWindow(reader);
  return { name: reader.name(), partitionBy: [], orderBy: [], frame: undefined };
}

/**
 * Parsers for functions whose arguments are separated by keywords. Each returns an ordinary call.
 */
const SPECIAL_CALLS: Readonly<Record<string, (reader: StatementReader) => Expression>> = {
  position: (reader) => {
    const part = readExpression(reader, PRECEDENCE.like);
    if (reader.take(",")) return callOf("position", [part, readExpression(reader)]);
    reader.expect("in");
    return callOf("strpos", [readExpression(reader), part]);
  },
  substring: (reader) => {
    const text = readExpression(reader);
    const isPlain = reader.take(",");
    const start: Expression =
      isPlain || reader.take("from") ? readExpression(reader) : { kind: "number", text: "1" };
    const hasLength = isPlain ? reader.take(",") : reader.take("for");
    const length = hasLength ? [readExpression(reader)] : [];
    return callOf("substr", [text, start, ...length]);
  },
  trim: (reader) => {
    const side = ["both", "leading", "trailing"].find((word) => reader.take(word));
    const name = side === "leading" ? "ltrim" : side === "trailing" ? "rtrim" : "btrim";
    const first = readExpression(reader);
    if (reader.take("from")) return callOf(name, [readExpression(reader), first]);
    return callOf(name, reader.take(",") ? [first, readExpression(reader)] : [first]);
  },
  overlay: (reader) => {
    const text = readExpression(reader);
    const isPlain = reader.take(",");
    if (!isPlain) reader.expect("placing");
    const parameters = [text, readExpression(reader)];
    while (reader.take(",") || reader.take("from") || reader.take("for")) {
      parameters.push(readExpression(reader));
    }
    return callOf("overlay", parameters);
  },
  extract: (reader) => {
    const part = reader.next().text;
    reader.expect("from");
    return callOf("date_part", [{ kind: "text", value: part }, readExpression(reader)]);
  },
};

/** Reads a type name, such as `double precision`, `decimal(10,2)` or `int[]`. */
function readType(reader: StatementReader): string {
  let type = reader.name();
  while (reader.peek().kind === "word") type += ` ${reader.next().text}`;
  if (reader.isNext("(")) {
    type += `(${reader.within(() => reader.list(() => reader.next().text)).join(",")})`;
  }
  while (reader.peek().kind === "word" && reader.peek(-1).text === ")") {
    type += ` ${reader.next().text}`;
  }
  while (reader.take("[", "]")) type += "[]";
  return type;
}

/**
 * Reads an operator and its right operand. Returns undefined if no operator follows that binds
 * tightly enough.
 */
function readInfix(
  reader: StatementReader,
  left: Expression,
  strength: number,
): Expression | undefined {
  const token = reader.peek();
  if (token.kind === "word") return readWordInfix(reader, left, strength);
  if (token.kind !== "symbol") return undefined;
  if (token.text === "::" && strength < PRECEDENCE.cast) {
    reader.next();
    return { kind: "cast", operand: left, type: readShortType(reader), isTry: false };
  }
  if (token.text === "[" && strength < PRECEDENCE.element) return readElement(reader, left);
  const own = OPERATORS.get(token.text);
  if (own === undefined || own <= strength) return undefined;
  const operator = reader.next().text;
  if (own === PRECEDENCE.comparison) {
    const word = ["any", "some", "all"].find((each) => reader.isNext(each, "("));
    if (word !== undefined) return readQuantified(reader, left, operator);
  }
  return { kind: "binary", operator, left, right: readExpression(reader, own) };
}

/** Reads the type after `::`, which ends where an alias or another word begins. */
function readShortType(reader: StatementReader): string {
  let type = reader.name();
  if (type === "double" && reader.take("precision")) type += " precision";
  if (reader.take("unsigned")) type += " unsigned";
  if (reader.isNext("(")) {
    type += `(${reader.within(() => reader.list(() => reader.next().text)).join(",")})`;
  }
  while (reader.take("[", "]")) type += "[]";
  return type;
}

function readElement(reader: StatementReader, list: Expression): Expression {
  reader.next();
  const index = readExpression(reader);
  if (!reader.take(":")) {
    reader.expect("]");
    return callOf("array_element", [list, index]);
  }
  const to = readExpression(reader);
  reader.expect("]");
  return callOf("array_slice", [list, index, to, { kind: "number", text: "1" }]);
}

function readQuantified(
  reader: StatementReader,
  operand: Expression,
  operator: string,
): Expression {
  const isAll = reader.next().text === "all";
  if (reader.isQueryNext()) {
    const query = reader.within(() => reader.query());
    const comparison = { operator, isAll };
    return { kind: "in-query", isNegated: false, operand, comparison, query };
  }
  const list = reader.within(() => readExpression(reader));
  if (isAll || (operator !== "=" && operator !== "==")) {
    throw notImplementedError(`${operator} ANY with a list`);
  }
  return callOf("array_has", [list, operand]);
}

function readWordInfix(
  reader: StatementReader,
  left: Expression,
  strength: number,
): Expression | undefined {
  if (strength < PRECEDENCE.or && reader.isNext("or")) return readLogic(reader, left, "or");
  if (strength < PRECEDENCE.and && reader.isNext("and")) return readLogic(reader, left, "and");
  if (strength < PRECEDENCE.is && reader.take("is")) return readIs(reader, left);
  if (strength < PRECEDENCE.zone && reader.take("at", "time", "zone")) {
    return { kind: "zone", operand: left, zone: readExpression(reader, PRECEDENCE.zone) };
  }
  if (strength >= PRECEDENCE.like) return undefined;
  const isNegated = ["in", "between", "like", "ilike", "similar"].some((word) =>
    reader.isNext("not", word),
  );
  if (isNegated) reader.next();
  if (reader.take("in")) return readIn(reader, left, isNegated);
  if (reader.take("between")) {
    const low = readExpression(reader, PRECEDENCE.like);
    reader.expect("and");
    const high = readExpression(reader, PRECEDENCE.like);
    return { kind: "between", isNegated, operand: left, low, high };
  }
  const isSimilar = reader.take("similar", "to");
  const word = isSimilar ? "SIMILAR TO" : (["like", "ilike"] as const).find((x) => reader.take(x));
  if (word === undefined) return undefined;
  const operator = word === "SIMILAR TO" ? word : word === "like" ? "LIKE" : "ILIKE";
  const pattern = readExpression(reader, PRECEDENCE.like);
  if (reader.take("escape") && reader.next().text !== "\\") {
    throw executionError("LIKE has no other escape than the backslash");
  }
  return { kind: "like", operator, isNegated, operand: left, pattern };
}

/** Reads a chain of AND or of OR into one flat list of operands, however long it is. */
function readLogic(reader: StatementReader, left: Expression, kind: "and" | "or"): Expression {
  const operands = [left];
  while (reader.take(kind)) operands.push(readExpression(reader, PRECEDENCE[kind]));
  return { kind, operands };
}

function readIs(reader: StatementReader, operand: Expression): Expression {
  const isNegated = reader.take("not");
  const test = (["NULL", "TRUE", "FALSE", "UNKNOWN"] as const).find((word) =>
    reader.take(word.toLowerCase()),
  );
  if (test !== undefined) return { kind: "is", test, isNegated, operand };
  if (!reader.take("distinct", "from")) {
    throw reader.unexpected("[NOT] NULL | TRUE | FALSE | UNKNOWN | DISTINCT FROM after IS");
  }
  const operator = isNegated ? "IS NOT DISTINCT FROM" : "IS DISTINCT FROM";
  return { kind: "binary", operator, left: operand, right: readExpression(reader, PRECEDENCE.is) };
}

function readIn(reader: StatementReader, operand: Expression, isNegated: boolean): Expression {
  if (reader.isQueryNext()) {
    const query = reader.within(() => reader.query());
    return { kind: "in-query", isNegated, operand, comparison: undefined, query };
  }
  const values = reader.within(() =>
    reader.isNext(")") ? [] : reader.list(() => readExpression(reader)),
  );
  return { kind: "in", isNegated, operand, values };
}
