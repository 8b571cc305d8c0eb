import { notImplementedError } from "../query-error.ts";
import { readExpression, readSortKeys, readWindow } from "./expression-parser.ts";
import { StatementReader } from "./statement-reader.ts";
import type {
  CommonTableExpression,
  Expression,
  GroupBy,
  Join,
  JoinType,
  Query,
  QueryBody,
  Select,
  SelectItem,
  TableAlias,
  TableReference,
  WindowSpec,
} from "./syntax.ts";

/**
 * Parses a statement that begins with SELECT, WITH, VALUES or a parenthesis.
 *
 * @throws QueryError `QUERY_INVALID`, with the position of the syntax error
 */
export function parseQuery(sql: string): Query {
  const reader = new StatementReader(sql, readQuery);
  const query = reader.query();
  const isEnded = reader.take(";");
  while (reader.take(";"));
  if (reader.peek().kind === "end") return query;
  if (!isEnded) throw reader.unexpected("end of statement");
  throw notImplementedError("The context currently only supports a single SQL statement");
}

function readQuery(reader: StatementReader): Query {
  const isWith = reader.take("with");
  const isRecursive = isWith && reader.take("recursive");
  const expressions = isWith ? reader.list(() => readCommonTable(reader)) : [];
  const body = readBody(reader);
  const orderBy = reader.take("order", "by") ? readSortKeys(reader) : [];
  let limit: Expression | undefined;
  let offset: Expression | undefined;
  for (;;) {
    if (limit === undefined && reader.take("limit")) {
      limit = reader.take("all") ? { kind: "null" } : readExpression(reader);
    } else if (offset === undefined && reader.take("offset")) {
      offset = readExpression(reader);
      if (!reader.take("rows")) reader.take("row");
    } else break;
  }
  if (reader.isNext("fetch")) throw notImplementedError("FETCH clause is not supported yet");
  return { isRecursive, expressions, body, orderBy, limit, offset };
}

function readCommonTable(reader: StatementReader): CommonTableExpression {
  const name = reader.name();
  const columns = reader.isNext("(") ? readNames(reader) : [];
  reader.expect("as");
  if (!reader.take("materialized")) reader.take("not", "materialized");
  return { name, columns, query: reader.within(() => reader.query()) };
}

function readNames(reader: StatementReader): readonly string[] {
  return reader.within(() => reader.list(() => reader.name()));
}

/**
 * Parses queries that are combined by set operators. INTERSECT binds more tightly than UNION and
 * EXCEPT.
 */
function readBody(reader: StatementReader, isIntersection = false): QueryBody {
  let left = isIntersection ? readPart(reader) : readBody(reader, true);
  const words = isIntersection ? (["intersect"] as const) : (["union", "except"] as const);
  for (let length = 1; ; length++) {
    reader.checkChain(length);
    const word = words.find((each) => reader.take(each));
    if (word === undefined) return left;
    const isAll = reader.take("all");
    if (!isAll) reader.take("distinct");
    const operator = word.toUpperCase() as "UNION" | "INTERSECT" | "EXCEPT";
    const right = isIntersection ? readPart(reader) : readBody(reader, true);
    left = { kind: "set", operator, isAll, left, right };
  }
}

function readPart(reader: StatementReader): QueryBody {
  if (reader.take("select")) return readSelect(reader);
  if (reader.take("values")) {
    const readRow = () => reader.within(() => reader.list(() => readExpression(reader)));
    return { kind: "values", rows: reader.list(readRow) };
  }
  if (!reader.isNext("(")) {
    throw reader.unexpected("SELECT, VALUES, or a subquery in the query body");
  }
  return { kind: "nested", query: reader.within(() => reader.query()) };
}

function readSelect(reader: StatementReader): Select {
  const distinct = readDistinct(reader);
  const items = reader.isNext("from") ? [] : reader.list(() => readItem(reader));
  const from = reader.take("from") ? reader.list(() => readJoins(reader)) : [];
  const where = reader.take("where") ? readExpression(reader) : undefined;
  const groupBy = reader.take("group", "by") ? readGroupBy(reader) : NOT_GROUPED;
  const having = reader.take("having") ? readExpression(reader) : undefined;
  const windows = new Map<string, WindowSpec>();
  if (reader.take("window")) {
    reader.list(() => {
      const name = reader.name();
      reader.expect("as");
      windows.set(name, readWindow(reader));
    });
  }
  const qualify = reader.take("qualify") ? readExpression(reader) : undefined;
  return { kind: "select", distinct, items, from, where, groupBy, having, windows, qualify };
}

const NOT_GROUPED: GroupBy = { form: "none", sets: [] };

function readDistinct(reader: StatementReader): readonly Expression[] | undefined {
  if (!reader.take("distinct")) {
    reader.take("all");
    return undefined;
  }
  if (!reader.take("on")) return [];
  return reader.within(() => reader.list(() => readExpression(reader)));
}

function readItem(reader: StatementReader): SelectItem {
  if (reader.take("*")) return { kind: "star", table: undefined };
  if (reader.peek(1).text === "." && reader.peek(2).text === "*") {
    const table = reader.name();
    reader.next();
    reader.next();
    return { kind: "star", table };
  }
  const expression = readExpression(reader);
  return { kind: "expression", expression, alias: reader.alias() };
}

function readGroupBy(reader: StatementReader): GroupBy {
  if (reader.take("all")) return { form: "all", sets: [] };
  const readSet = (): readonly Expression[] => {
    if (reader.take("(", ")")) return [];
    if (!reader.isNext("(")) return [readExpression(reader)];
    return reader.within(() => reader.list(() => readExpression(reader)));
  };
  for (const [word, form] of [["rollup", "ROLLUP"] as const, ["cube", "CUBE"] as const]) {
    if (reader.isNext(word, "(")) {
      reader.next();
      return { form, sets: reader.within(() => reader.list(readSet)) };
    }
  }
  if (reader.take("grouping", "sets")) {
    return { form: "GROUPING SETS", sets: reader.within(() => reader.list(readSet)) };
  }
  return { form: "plain", sets: reader.list(() => [readExpression(reader)]) };
}

function readJoins(reader: StatementReader): TableReference {
  let left = readTable(reader);
  for (let length = 1; ; length++) {
    reader.checkChain(length);
    const isNatural = reader.take("natural");
    const type = readJoinType(reader);
    if (type === undefined) {
      if (isNatural) throw reader.unexpected("JOIN");
      return left;
    }
    const right = readTable(reader);
    left = { kind: "join", type, left, right, ...readCondition(reader, type, isNatural) };
  }
}

function readCondition(
  reader: StatementReader,
  type: JoinType,
  isNatural: boolean,
): Pick<Join, "on" | "using"> {
  if (isNatural) return { on: undefined, using: "natural" };
  if (type === "CROSS JOIN") return { on: undefined, using: undefined };
  if (reader.take("using")) return { on: undefined, using: readNames(reader) };
  return { on: reader.take("on") ? readExpression(reader) : undefined, using: undefined };
}

const JOINS: readonly (readonly [JoinType, ...string[]])[] = [
  ["JOIN", "join"],
  ["JOIN", "inner", "join"],
  ["CROSS JOIN", "cross", "join"],
  ["LEFT SEMI JOIN", "left", "semi", "join"],
  ["LEFT ANTI JOIN", "left", "anti", "join"],
  ["LEFT JOIN", "left", "join"],
  ["LEFT JOIN", "left", "outer", "join"],
  ["RIGHT JOIN", "right", "join"],
  ["RIGHT JOIN", "right", "outer", "join"],
  ["FULL JOIN", "full", "join"],
  ["FULL JOIN", "full", "outer", "join"],
];

function readJoinType(reader: StatementReader): JoinType | undefined {
  return JOINS.find(([, ...words]) => reader.take(...words))?.[0];
}

function readTable(reader: StatementReader): TableReference {
  reader.take("lateral");
  if (reader.isQueryNext()) {
    const query = reader.within(() => reader.query());
    return { kind: "derived", query, alias: readTableAlias(reader) };
  }
  if (reader.isNext("(")) return reader.within(() => reader.nested(() => readJoins(reader)));
  const names = [reader.name()];
  while (reader.take(".")) names.push(reader.name());
  const [name = ""] = names;
  if (reader.isNext("(")) {
    const parameters = reader.within(() =>
      reader.isNext(")") ? [] : reader.list(() => readExpression(reader)),
    );
    return { kind: "function", name, parameters, alias: readTableAlias(reader) };
  }
  const alias = readTableAlias(reader);
  if (reader.isNext("tablesample")) throw notImplementedError("TABLESAMPLE");
  return { kind: "table", names, alias };
}

function readTableAlias(reader: StatementReader): TableAlias | undefined {
  const name = reader.alias();
  if (name === undefined) return undefined;
  return { name, columns: reader.isNext("(") ? readNames(reader) : [] };
}
