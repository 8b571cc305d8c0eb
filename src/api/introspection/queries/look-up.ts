import type { StoredJournalRun } from "#runtime/partition/stored-runs";
import type { ClientVisibility } from "#security/permissions/view";
import { callTargetsOf } from "../call-targets.ts";
import { TABLES } from "../catalogue.ts";
import {
  conjuncts,
  type Expression,
  isPlainSelect,
  parseQuery,
  type Query,
} from "../dialect/index.ts";
import { JournalDecoder } from "../journal-decoder.ts";
import { encodeRows } from "../results/encode-rows.ts";
import type { RowChunk } from "../results/row-chunk.ts";
import type { Cell, TableContext, TableSources } from "../table.ts";
import { sysJournal } from "../tables/sys-journal.ts";
import { scanTablePages, toColumnValues } from "./pages.ts";
import { filterAndProjectRows, planPointRead } from "./point-read.ts";
import type { TableScan } from "./scan-plan.ts";
import { type PreparedStatement, prepareStatement } from "./statement.ts";
import type { QueryFormat } from "./worker-protocol.ts";

/** The sources and the context from which `tryPointQuery` builds rows. */
export interface PointQueryOptions {
  readonly sources: TableSources;
  readonly tableContext: TableContext;
  /**
   * The permissions of the caller's token, used to check the statement's tables and columns.
   * Filtering the rows is the job of `sources`.
   */
  readonly view: ClientVisibility;
}

/** The result of trying to answer a statement on the node's event loop. */
export interface PointQueryResult {
  /**
   * The statement to pass on to the query process: its text, or its translation if the node has
   * already made that.
   */
  readonly statement: string | PreparedStatement;
  /** The encoded response. Undefined if the query process has to run the statement. */
  readonly pieces?: readonly Uint8Array[];
}

/** A longer statement is parsed by the query process. */
const STATEMENT_LENGTH_MAX = 2_000;
/** The most rows and bytes of a response that the node's event loop builds itself. */
const ROWS_MAX = 100;
const BYTES_MAX = 64 * 1024;
/**
 * Matches a condition that selects rows by id or key. Statements without one go to the query
 * process.
 */
const NAMES = /\b(?:id|canonical_id|service_key)"?\s*(?:=|in\b)/i;
/** Matches keywords that rule out a simple lookup. */
const CALCULATES = /\b(?:join|group|order|union|with|count|explain|desc|describe|show)\b/i;
/** Matches `ORDER BY index` on a journal, which the node can serve without DuckDB. */
const BY_INDEX = /\border by (?:\w+\.)?"?index"?(?: desc)?/i;
const ATOMS: ReadonlySet<Expression["kind"]> = new Set(["column", "text", "number"]);
/**
 * Maximum stored bytes of journal entries that the event loop decodes itself. Their JSON is up to
 * four times as large.
 */
const JOURNAL_BYTES_MAX = BYTES_MAX / 4;

/**
 * Answers a statement that selects a few rows by id or key directly on the node's event loop. A
 * round trip to the query process would cost the event loop more time.
 * @throws QueryError if such a statement is invalid
 */
export async function tryPointQuery(
  sql: string,
  format: QueryFormat,
  { sources, tableContext, view }: PointQueryOptions,
): Promise<PointQueryResult> {
  if (
    sql.length > STATEMENT_LENGTH_MAX ||
    !NAMES.test(sql) ||
    CALCULATES.test(sql.replace(BY_INDEX, ""))
  ) {
    return { statement: sql };
  }
  if (!isFlat(sql)) return { statement: sql };
  const statement = prepareStatement(sql, Date.now(), view);
  const read = planPointRead(statement);
  const table = TABLES.get(read?.scan.table ?? "");
  if (read === undefined || table === undefined) return { statement };
  const pages =
    table === sysJournal
      ? await readShortJournals(read.scan, sources)
      : scanTablePages(table, sources, read.scan.filters);
  if (pages === undefined) return { statement };
  const columns = table.columns.filter(({ name }) => read.scan.columns.includes(name));
  const chunks: RowChunk[] = [];
  let left = read.rowsMax;
  let size = 0;
  let count = 0;
  for await (const rows of pages) {
    // Count an empty page as one row, so that a long scan without matches also hits the limit. Such
    // a scan belongs in the query process, which has a deadline.
    count += Math.max(1, rows.length);
    if (count > ROWS_MAX) return { statement };
    const cells = toColumnValues(columns, rows, tableContext);
    size += sizeOf(cells);
    if (size > BYTES_MAX) return { statement };
    const chunk = filterAndProjectRows(read, cells, left);
    if (chunk !== undefined) chunks.push(chunk);
    left -= chunk?.[0]?.length ?? 0;
  }
  const pieces: Uint8Array[] = [];
  for await (const piece of encodeRows(each(chunks), statement.columns, format)) {
    pieces.push(piece);
  }
  return { statement, pieces };
}

/** True for a statement without nesting. Translating a nested statement may take seconds. */
function isFlat(sql: string): boolean {
  let query: Query;
  try {
    query = parseQuery(sql.trimEnd().replace(/;$/, ""));
  } catch {
    return false;
  }
  const { expressions, body, orderBy, limit, offset } = query;
  if (expressions.length > 0 || body.kind !== "select" || !isPlainSelect(body)) return false;
  const values = [
    ...body.items.map((item) => (item.kind === "star" ? undefined : item.expression)),
    ...conjuncts(body.where).flatMap(operandsOf),
    ...orderBy.map(({ expression }) => expression),
    limit,
    offset,
  ];
  const isOneTable = body.from.length === 1 && body.from[0]?.kind === "table";
  return isOneTable && values.every((value) => value === undefined || ATOMS.has(value.kind));
}

function operandsOf(condition: Expression): readonly Expression[] {
  if (condition.kind === "binary") return [condition.left, condition.right];
  if (condition.kind === "in") return [condition.operand, ...condition.values];
  if (condition.kind === "between") return [condition.operand, condition.low, condition.high];
  if (condition.kind === "or" || condition.kind === "and")
    return condition.operands.flatMap(operandsOf);
  return [condition];
}

/** Returns pages of journal rows, or undefined if there is too much to decode on the event loop. */
async function readShortJournals(
  { filters, entries }: TableScan,
  sources: TableSources,
): Promise<readonly (readonly never[])[] | undefined> {
  const [filter, ...others] = filters;
  if (entries === undefined || filter === undefined || others.length > 0) return undefined;
  const runs: StoredJournalRun[] = [];
  let emptyCount = 0;
  for await (const page of sources.scanner.journal(filter)) {
    // Limit the empty pages too. A page is empty if it held only invocations that a restricted
    // access token may not see.
    if (page.length === 0 && ++emptyCount > ROWS_MAX) return undefined;
    runs.push(...page);
    const count = runs.reduce((sum, run) => sum + run.count, 0);
    const bytes = runs.reduce((sum, { chunk }) => sum + chunk.length, 0);
    if (count > ROWS_MAX || bytes > JOURNAL_BYTES_MAX) return undefined;
  }
  const decoder = new JournalDecoder(entries);
  // The cast is safe, because only the columns of `sys_journal` read these rows.
  return [
    ...decoder.decode(runs, callTargetsOf(sources.schema())),
    ...decoder.finish(),
  ] as never[][];
}

async function* each(chunks: readonly RowChunk[]): AsyncGenerator<RowChunk> {
  yield* chunks;
}

function sizeOf(columns: readonly (readonly Cell[])[]): number {
  let size = 0;
  for (const cells of columns) {
    for (const cell of cells) {
      if (typeof cell === "string" || cell instanceof Uint8Array) size += cell.length;
    }
  }
  return size;
}
