/**
 * Runs the same SQL queries, with all columns, on Restate and on the cluster, and compares the
 * results. The comparison shares no parser with the copy, so a value that the copy misreads shows
 * up as a difference.
 */
import { hash } from "node:crypto";
import { sqlLiteral, sqlOneOf } from "../admin/sql-text.ts";
import { OperatorError } from "../operator/operator-error.ts";
import {
  COMPARED_CATEGORIES,
  type ComparedCategory,
  type ComparedRow,
  type ComparedTable,
  type ComparisonContext,
  INVOCATION_TABLE,
  JOURNAL_TABLE,
  PROMISE_TABLE,
  RULE_TABLE,
  SELECT_SKIPPED_JOURNALS,
  STATE_TABLE,
} from "./compared-tables.ts";
import { formatCount, ImportStepProgress } from "./progress.ts";
import { SqlClient } from "./sql-client.ts";
import type { ImportContext } from "./stop-source.ts";

/** Limits for one query, which keep it within the cluster's timeout and the command's memory. */
const QUERY = { rowsMax: 150_000, bytesMax: 32 * 1024 * 1024 };
const SAMPLED_KEYS = 50;
/** Longer values are compared by their hash. */
const KEPT_CHARACTERS_MAX = 128;

/** Counts rows and sums their digests. The sum does not depend on the order of the rows. */
class Tally {
  count = 0;
  #sum = 0n;

  add(values: readonly unknown[]): void {
    const digest = hash("sha256", JSON.stringify(values), "hex").slice(0, 16);
    this.count++;
    this.#sum = BigInt.asUintN(64, this.#sum + BigInt(`0x${digest}`));
  }

  get result() {
    return { count: this.count, digest: this.#sum.toString(16).padStart(16, "0") };
  }
}

type Comparison = Readonly<Record<ComparedCategory, Record<"restate" | "stet", Tally["result"]>>>;

type Server = Pick<SqlClient, "rows" | "stream">;

/**
 * Compares the rows of Restate and the cluster, and keeps a count and a digest for each category of
 * data.
 */
export class TableComparer {
  readonly #restate: Server;
  readonly #stet: Server;
  readonly #context: ComparisonContext;
  readonly #columns = new Map<ComparedTable, readonly string[]>();
  readonly #tallies = new Map(
    COMPARED_CATEGORIES.map((part) => [part, [new Tally(), new Tally()] as const]),
  );
  count = 0;

  constructor(restate: Server, stet: Server, context: ComparisonContext) {
    this.#restate = restate;
    this.#stet = stet;
    this.#context = context;
  }

  get result(): Comparison {
    const parts = [...this.#tallies].map(([part, [restate, stet]]) => {
      return [part, { restate: restate.result, stet: stet.result }];
    });
    return Object.fromEntries(parts);
  }

  /**
   * Checks that each Restate row that meets the condition is also in the Stet cluster. Extra rows
   * in the cluster are allowed, since Restate keeps deleting rows whose retention has ended.
   * @throws OperatorError `IMPORT_SOURCE_CHANGED` at the first row that differs
   */
  async compare(table: ComparedTable, condition: string): Promise<void> {
    const columns = await this.#columnsOf(table);
    const list = columns.map((name) => `"${name}"`);
    if (table.path !== undefined) list.push(`${table.path} AS path`);
    const query = `SELECT ${list.join(", ")} FROM ${table.name} WHERE ${condition}`;
    const keyOf = (row: ComparedRow) =>
      JSON.stringify([...table.key, "path"].map((name) => row[name]));
    const stored = new Map<string, ComparedRow>();
    const keep = (page: ComparedRow[]) => {
      for (const row of page.map((each) => normalize(each, table))) stored.set(keyOf(row), row);
    };
    await this.#stet.stream(query, keep, { isRepeatable: true });
    const exact = columns.filter((name) => table.differences[name] === undefined);
    await this.#restate.stream<ComparedRow>(query, (page) => {
      for (const row of page.map((each) => normalize(each, table))) {
        const copy = stored.get(keyOf(row));
        if (table.comesLater?.(row, copy)) continue;
        if (copy === undefined)
          throw importMismatchError(`${table.nameOf(row)} is missing in the cluster`);
        const column = columns.find((name) => {
          const isSame = JSON.stringify(row[name]) === JSON.stringify(copy[name]);
          return !isSame && !table.differences[name]?.(row, copy, this.#context);
        });
        if (column !== undefined)
          throw importMismatchError(describeDifference(table, column, row, copy));
        const [restate, stet] = this.#tallies.get(table.partOf(copy, row)) as [Tally, Tally];
        restate.add(exact.map((name) => row[name]));
        stet.add(exact.map((name) => copy[name]));
        this.count++;
      }
    });
  }

  /**
   * Returns the columns of a table that both Restate and Stet have, except those that the
   * comparison skips.
   */
  async #columnsOf(table: ComparedTable): Promise<readonly string[]> {
    const known = this.#columns.get(table);
    if (known !== undefined) return known;
    const describe = async (server: Server) => {
      const rows = await server.rows<{ column_name: string }>(`DESCRIBE ${table.name}`);
      return new Set(rows.map((row) => row.column_name));
    };
    const both = (await describe(this.#restate)).intersection(await describe(this.#stet));
    const lacking = table.key.find((name) => !both.has(name));
    if (lacking !== undefined)
      throw importMismatchError(`A server has no column ${lacking} in ${table.name}`);
    const columns = [...both].filter((name) => !table.unselected?.includes(name));
    this.#columns.set(table, columns);
    return columns;
  }
}

/** Hashes long values, and strips leading byte-order marks, which Stet's SQL does not print. */
function normalize(row: ComparedRow, { key }: ComparedTable): ComparedRow {
  const columns = Object.entries(row).map(([name, value]) => {
    if (typeof value !== "string") return [name, value];
    const text = value.replace(/^\ufeff+/, "");
    const isKept = text.length <= KEPT_CHARACTERS_MAX || key.includes(name);
    return [name, isKept ? text : { sha256: hash("sha256", text, "base64") }];
  });
  return Object.fromEntries(columns);
}

function describeDifference(
  table: ComparedTable,
  column: string,
  row: ComparedRow,
  copy: ComparedRow,
): string {
  const text = `${table.nameOf(row)} has another ${column}`;
  if (table.payloads?.includes(column)) return `${text} in the cluster than on Restate`;
  const [there, here] = [row, copy].map((side) => JSON.stringify(side[column] ?? null));
  return `${text} in the cluster (${here}) than on Restate (${there})`;
}

export function importMismatchError(text: string): OperatorError {
  const advice =
    "Stop all that uses Restate, such as callbacks to awakeables, and repeat the command. If the " +
    "difference stays, repeat it with an empty cluster, or go back with --undo";
  return new OperatorError("IMPORT_SOURCE_CHANGED", text, { advice });
}

/**
 * Compares all imported tables. In the result, `sampled` lists the services that were too large to
 * compare in full.
 */
export async function compareTables({ run, source, file }: ImportContext, delayedCount: number) {
  const progress = new ImportStepProgress(run, "Comparing");
  const cluster = new SqlClient(run, (path, request) => run.client.call(path, request));
  const paused = new Set(file.pausedInvocations);
  const context = { paused, stoppedAtMs: Date.parse(file.stoppedAt as string), delayedCount };
  const comparer = new TableComparer(source, cluster, context);
  const compare = async (table: ComparedTable, condition: string) => {
    await comparer.compare(table, condition);
    progress.show(formatCount(comparer.count, "row"));
  };
  await source.eachPage<{ id: string }>("SELECT id FROM sys_invocation_status", (page) =>
    compare(INVOCATION_TABLE, isOneOfIds(page)),
  );
  const journals = `SELECT id, count(*) AS n, sum(raw_length) AS bytes FROM sys_journal
    WHERE id NOT IN (${SELECT_SKIPPED_JOURNALS}) GROUP BY id`;
  await source.eachPage<Size & { id: string }>(journals, async (page) => {
    for (const some of inQueryGroups(page)) await compare(JOURNAL_TABLE, isOneOfIds(some));
  });
  const promiseBytes = "length(encode(completion_success_value, 'hex')) / 2";
  const sampled = [
    ...(await compareValues(source, compare, [STATE_TABLE, "true", "value_length"])),
    ...(await compareValues(source, compare, [PROMISE_TABLE, "completed", promiseBytes])),
  ];
  await compare(RULE_TABLE, "true");
  return { compared: comparer.result, sampled };
}

/**
 * Compares a table in one query if it fits, and otherwise service by service. For a service that is
 * still too large, it compares a sample of keys, and returns a line that says so.
 */
async function compareValues(
  source: Server,
  compare: (table: ComparedTable, condition: string) => Promise<void>,
  [table, condition, bytes]: readonly [table: ComparedTable, condition: string, bytes: string],
): Promise<readonly string[]> {
  const services = await source.rows<Size & { name: string }>(
    `SELECT service_name AS name, count(*) AS n, coalesce(sum(${bytes}), 0) AS bytes
    FROM ${table.name} GROUP BY service_name`,
  );
  const total = (of: keyof Size) => services.reduce((sum, size) => sum + size[of], 0);
  if (fits({ n: total("n"), bytes: total("bytes") })) {
    await compare(table, condition);
    return [];
  }
  const sampled: string[] = [];
  for (const service of services) {
    const all = `${condition} AND service_name = ${sqlLiteral(service.name)}`;
    if (fits(service)) {
      await compare(table, all);
      continue;
    }
    // Select the partition key too, for the queries by key below. Without it, Restate would scan
    // the whole table for each key.
    const keys = await source.rows<{ key: string; at: string }>(
      `SELECT DISTINCT service_key AS key, CAST(partition_key AS VARCHAR) AS at
      FROM ${table.name} WHERE ${all} LIMIT ${SAMPLED_KEYS}`,
    );
    for (const { key, at } of keys)
      await compare(table, `${all} AND service_key = ${sqlLiteral(key)} AND partition_key = ${at}`);
    sampled.push(`${table.name} of ${service.name}: ${formatCount(keys.length, "key")}`);
  }
  return sampled;
}

interface Size {
  readonly n: number;
  readonly bytes: number;
}

function fits({ n, bytes }: Size): boolean {
  return n <= QUERY.rowsMax && bytes <= QUERY.bytesMax;
}

function isOneOfIds(rows: readonly { readonly id: string }[]): string {
  const ids = rows.map(({ id }) => id);
  return sqlOneOf("id", ids);
}

/**
 * Splits journals into groups that each fit into one query. A single journal may exceed the limits.
 */
function* inQueryGroups<Journal extends Size>(journals: readonly Journal[]): Iterable<Journal[]> {
  let [run, n, bytes] = [[] as Journal[], 0, 0];
  for (const journal of journals) {
    if (!fits({ n: n + journal.n, bytes: bytes + journal.bytes }) && run.length > 0) {
      yield run;
      [run, n, bytes] = [[], 0, 0];
    }
    run.push(journal);
    [n, bytes] = [n + journal.n, bytes + journal.bytes];
  }
  yield run;
}
