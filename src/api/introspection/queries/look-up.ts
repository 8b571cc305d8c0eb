import type { StoredRun } from "#runtime/partition/stored-runs";
import type { View } from "#security/permissions/view";
import { callTargetsOf } from "../call-targets.ts";
import { TABLES } from "../catalogue.ts";
import { conjuncts, type Expression, isPlain, parseQuery, type Query } from "../dialect/index.ts";
import { JournalDecoder } from "../journal-decoder.ts";
import { encodeRows } from "../results/encode-rows.ts";
import type { RowChunk } from "../results/row-chunk.ts";
import type { Cell, TableFacts, TableSources } from "../table.ts";
import { sysJournal } from "../tables/sys-journal.ts";
import { pagesOf, valuesOf } from "./pages.ts";
import { planPointRead, selectRows } from "./point-read.ts";
import type { TableScan } from "./scan-plan.ts";
import { type PreparedStatement, prepareStatement } from "./statement.ts";
import type { QueryFormat } from "./worker-protocol.ts";

/** Where rows are, and what they are shown with. */
export interface LookUpOptions {
  readonly sources: TableSources;
  readonly facts: TableFacts;
  /** What may be shown; `sources` keep to its limits. */
  readonly view: View;
}

/** How far the event loop has come with a statement. */
export interface LookedUp {
  /** As it was sent, or read already: the query process goes on from there. */
  readonly statement: string | PreparedStatement;
  /** Undefined if the query process has to answer. */
  readonly pieces?: readonly Uint8Array[];
}

/** A longer statement is read by the query process. */
const STATEMENT_LENGTH_MAX = 2_000;
/** Rows and bytes of an answer that the event loop makes by itself. */
const ROWS_MAX = 100;
const BYTES_MAX = 64 * 1024;
/** What a statement has to say to name its rows; the query process reads all others. */
const NAMES = /\b(?:id|canonical_id|service_key)"?\s*(?:=|in\b)/i;
/** What no statement does that only names its rows. */
const CALCULATES = /\b(?:join|group|order|union|with|count|explain|desc|describe|show)\b/i;
/** The order of a journal, which needs no engine. */
const BY_INDEX = /\border by (?:\w+\.)?"?index"?(?: desc)?/i;
const ATOMS: ReadonlySet<Expression["kind"]> = new Set(["column", "text", "number"]);
/** The JSON of an entry has up to four bytes for each one that is stored. */
const JOURNAL_BYTES_MAX = BYTES_MAX / 4;

/**
 * Answers a statement that names a few rows by their id or their key, here and now: to tell the
 * query process of it, and to be told the answer, takes the event loop longer.
 *
 * @throws QueryError for one that names its rows, and is wrong
 */
export async function lookUp(
  sql: string,
  format: QueryFormat,
  { sources, facts, view }: LookUpOptions,
): Promise<LookedUp> {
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
      : pagesOf(table, sources, read.scan.filters);
  if (pages === undefined) return { statement };
  const columns = table.columns.filter(({ name }) => read.scan.columns.includes(name));
  const chunks: RowChunk[] = [];
  let left = read.rowsMax;
  let size = 0;
  let count = 0;
  for await (const rows of pages) {
    // A scan may look at many rows and find none. In the query process it has a deadline.
    count += Math.max(1, rows.length);
    if (count > ROWS_MAX) return { statement };
    const cells = valuesOf(columns, rows, facts);
    size += sizeOf(cells);
    if (size > BYTES_MAX) return { statement };
    const chunk = selectRows(read, cells, left);
    if (chunk !== undefined) chunks.push(chunk);
    left -= chunk?.[0]?.length ?? 0;
  }
  const pieces: Uint8Array[] = [];
  for await (const piece of encodeRows(each(chunks), statement.columns, format)) {
    pieces.push(piece);
  }
  return { statement, pieces };
}

/** True for a statement that nests nothing. To translate another one may take seconds. */
function isFlat(sql: string): boolean {
  let query: Query;
  try {
    query = parseQuery(sql.trimEnd().replace(/;$/, ""));
  } catch {
    return false;
  }
  const { expressions, body, orderBy, limit, offset } = query;
  if (expressions.length > 0 || body.kind !== "select" || !isPlain(body)) return false;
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

/** Pages of rows; undefined if there is more to decode than the event loop should. */
async function readShortJournals(
  { filters, entries }: TableScan,
  sources: TableSources,
): Promise<readonly (readonly never[])[] | undefined> {
  const [filter, ...others] = filters;
  if (entries === undefined || filter === undefined || others.length > 0) return undefined;
  const runs: StoredRun[] = [];
  let emptyCount = 0;
  for await (const page of sources.scanner.journal(filter)) {
    // Those of other invocations, which a token with limits does not get.
    if (page.length === 0 && ++emptyCount > ROWS_MAX) return undefined;
    runs.push(...page);
    const count = runs.reduce((sum, run) => sum + run.count, 0);
    const bytes = runs.reduce((sum, { chunk }) => sum + chunk.length, 0);
    if (count > ROWS_MAX || bytes > JOURNAL_BYTES_MAX) return undefined;
  }
  const decoder = new JournalDecoder(entries);
  // They are rows of the table whose columns read them.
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
