import { type ClientVisibility, UNRESTRICTED_VISIBILITY } from "#security/permissions/view";
import {
  parseArrowType,
  type ResultColumn,
  type TranslatedStatement,
  translateStatement,
} from "../dialect/index.ts";
import { invalidStatementError, QueryError, sqlError } from "../query-error.ts";
import { findKnownTable } from "./known-tables.ts";
import { planScans, type TableScan } from "./scan-plan.ts";

/**
 * A statement that has been parsed, translated and planned. It is plain data, so it can be sent to
 * another thread or process.
 */
export interface PreparedStatement extends TranslatedStatement {
  /** True for an `EXPLAIN` statement. */
  readonly isExplained: boolean;
  /** The scans that must run before the statement can. */
  readonly scans: readonly TableScan[];
}

const SHOW_TABLES = /^show\s+tables$/i;
const IDENTIFIER = String.raw`"?([a-zA-Z_][\w.]*)"?`;
const DESCRIBE = new RegExp(`^desc(?:ribe)?\\s+(?:table\\s+)?${IDENTIFIER}$`, "i");
const DESCRIBE_QUERY = /^desc(?:ribe)?\s+(select|with|values|\()/i;
const SHOW_COLUMNS = new RegExp(`^show\\s+columns\\s+(?:from|in)\\s+${IDENTIFIER}$`, "i");
const EXPLAIN = /^explain\s+(?:analyze\s+)?(?:verbose\s+)?/i;
const SELECT = /^(select|with|values|\()/i;
const UTF8 = parseArrowType("Utf8");

/** First words of statements that change something, each with the message that refuses it. */
const REFUSED: readonly (readonly [pattern: RegExp, why: string])[] = [
  [/^set\b/i, "Statement not supported: SetVariable"],
  [/^reset\b/i, "Statement not supported: ResetVariable"],
  [/^(start\s+transaction|begin)\b/i, "Statement not supported: TransactionStart"],
  [/^(commit|rollback|end)\b/i, "Statement not supported: TransactionEnd"],
  [/^prepare\b/i, "Statement not supported: Prepare"],
  [/^execute\b/i, "Statement not supported: Execute"],
  [/^deallocate\b/i, "Statement not supported: Deallocate"],
  [/^(create|drop|alter|truncate|attach|detach|comment)\b/i, "DDL not supported: $1"],
  [/^(insert|update|delete|merge|copy|replace)\b/i, "DML not supported: $1"],
];

/**
 * Parses, translates and plans a read-only statement.
 * @param nowMs the value of `now()`
 * @param view defines what the response may show
 * @throws QueryError if the statement is invalid or not read-only
 */
export function prepareStatement(
  text: string,
  nowMs: number,
  view: ClientVisibility = UNRESTRICTED_VISIBILITY,
): PreparedStatement {
  const sql = stripComments(text)
    .trim()
    .replace(/(?<![;\s])[;\s]+$/, "");
  if (sql === "") {
    throw invalidStatementError("No SQL statements were provided in the query string");
  }
  const findTable = (names: readonly string[]) => findKnownTable(names, view);
  const translate = (statement: string) => translateStatement(statement, { findTable, nowMs });
  const prepared = (translated: TranslatedStatement, isExplained = false): PreparedStatement => {
    return { ...translated, isExplained, scans: planScans(translated.reading.tables) };
  };
  const explained = sql.replace(EXPLAIN, "");
  if (explained !== sql) {
    refuseChanges(explained);
    // A query plan reveals values of all rows, including rows that a restricted access token may
    // not see.
    if (view.limits !== undefined) {
      throw new QueryError("ROLE_INSUFFICIENT", "EXPLAIN needs a token without limits");
    }
    const columns = ["plan_type", "plan"].map((name) => ({ name, type: UTF8 }));
    return prepared({ ...translate(explained), columns }, true);
  }
  if (DESCRIBE_QUERY.test(sql)) {
    const { columns } = translate(sql.replace(/^\w+\s+/, ""));
    return prepared(translate(valuesOf(columns)));
  }
  const described = describeStatement(sql);
  if (described === undefined) refuseChanges(sql);
  return prepared(translate(described ?? sql));
}

function refuseChanges(sql: string): void {
  for (const [pattern, why] of REFUSED) {
    const found = pattern.exec(sql);
    if (found === null) continue;
    throw invalidStatementError(why.replace("$1", found[1] ?? ""));
  }
  if (SELECT.test(sql)) return;
  const verb = /^\S+/.exec(sql)?.[0] ?? "";
  const detail = `Expected: an SQL statement, found: ${verb} at Line: 1, Column: 1`;
  throw sqlError("QUERY_INVALID", `SQL error: ParserError(${JSON.stringify(detail)})`);
}

/** Returns a statement that lists the names and types of the columns as rows. */
function valuesOf(columns: readonly ResultColumn[]): string {
  const quoted = (value: string): string => `'${value.replaceAll("'", "''")}'`;
  const rows = columns.map(({ name, type }) => `(${quoted(name)}, ${quoted(type.name)}, 'YES')`);
  const names = "column_name, data_type, is_nullable";
  return `SELECT ${names} FROM (VALUES ${rows.join(", ")}) AS described(${names})`;
}

function describeStatement(sql: string): string | undefined {
  if (SHOW_TABLES.test(sql)) return "SELECT * FROM information_schema.tables";
  const described = DESCRIBE.exec(sql)?.[1];
  if (described !== undefined) {
    return `SELECT column_name, data_type, is_nullable ${columnsOf(described)}`;
  }
  const shown = SHOW_COLUMNS.exec(sql)?.[1];
  if (shown === undefined) return undefined;
  return (
    "SELECT table_catalog, table_schema, table_name, column_name, data_type, is_nullable " +
    columnsOf(shown)
  );
}

/**
 * Returns the FROM, WHERE and ORDER BY clauses that list a table's columns.
 * @throws QueryError if there is no such table
 */
function columnsOf(name: string): string {
  const names = name.toLowerCase().split(".");
  findKnownTable(names, UNRESTRICTED_VISIBILITY);
  return (
    `FROM information_schema.columns WHERE table_name = '${names.at(-1)}' ` +
    "ORDER BY ordinal_position"
  );
}

/** Removes comments in front of the statement, so that its first word can be matched. */
function stripComments(text: string): string {
  return text.replace(/^(?:\s+|--[^\n]*(?:\n|$)|\/\*[\s\S]*?\*\/)+/, "");
}
