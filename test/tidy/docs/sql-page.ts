import { TABLES } from "#api/introspection/catalogue";
import type { AnyTable, ColumnType } from "#api/introspection/table";
import { sentence, table, wrap } from "./markdown.ts";

const INTRODUCTION = `# SQL

Query all data of the cluster with SQL, on any node:

\`\`\`
curl http://localhost:9070/query \\
  -H 'accept: application/json' -H 'content-type: application/json' \\
  -d '{"query": "SELECT id, target, last_failure FROM sys_invocation WHERE retry_count > 1"}'
\`\`\`

The answer is JSON if the request accepts only \`application/json\`. Otherwise it is an Arrow IPC
stream, which Restate's command needs: \`restate sql "SELECT 1"\`.

Statements can only read. A query reads one partition after the other, so a row that moves between
partitions meanwhile may be missing or appear twice. If a table names *fast filters*, a condition
such as \`column = 'value'\` on these columns reads only the matching rows; other queries read the
whole table.

An index answers queries on the tables of invocations: counting a million takes milliseconds. Each
node builds its own, in the folder \`sql\` of its data directory; it takes
[CPU time](reference/performance.md#what-features-cost), memory and disk.
The first query or list builds the index. Queries wait meanwhile, and \`stet sql\` shows the
progress. The console's list shows the latest and many unfinished invocations within seconds, and
says that it is incomplete. The build takes about 140 s of CPU time per million invocations.
Calls come first: beside a busy node, building rests three quarters of the time.
After a restart or a crash, the node resumes from the saved part. It deletes the index
after a week without queries. With
[\`admin.prebuild-sql-index\`](configuration.md#adminprebuild-sql-index), a node with about 50,000
invocations and 1 GiB of free memory builds the index when it is not busy, and keeps it.

Name an invocation in queries of \`sys_journal\` and \`sys_step\` where you can: reading all
journals takes [longer than in Restate](reference/performance.md#queries). A node that
has its index keeps what it has read for ten minutes, and later queries read only the journals that
have changed, unless more than one in twenty has. That does not apply to columns with payloads,
tokens with limits, encrypted clusters, or queries that only select rows. Conditions on \`index\`
and \`entry_type\` of \`sys_journal\` spare the decoding of other entries; such queries use what is
kept, but add nothing to it.

Once the index is ready, a query may take
[up to a minute](configuration.md#adminquery-enginetimeout). \`stet\` waits as long as the node
works on it, unless you set \`--request-timeout\`. A query ends when its client leaves.

Queries, lists and searches run in a child process of the node, which \`ps\` shows as
\`stet query\`. During a query, it takes at most 512 MiB more than the
[memory for queries](configuration.md#adminquery-enginememory-size), and the metric
\`stet_query_memory_bytes\` shows what it has. If a query exceeds that or cannot be interrupted,
the query fails and the node restarts the process. Calls go on meanwhile. The node repeats the
queries of others, unless their answers have begun. A client that causes a second restart within ten
minutes has to wait before its next query, or gets status 429.

Between queries, the index keeps no more than
[its own budget](configuration.md#adminquery-engineindex-memory-size) in memory, and the rest on
disk. After 30 seconds without use, it keeps a third of the budget. On top of that cache come
140 MiB for the process itself, and up to 300 MiB while it builds or updates the index: with the
default of 96 MiB, expect peaks of 500 MiB without any query. A first build can peak higher beyond
[2 million](reference/sizing.md#an-aged-cluster).
In a container, the process also ends whenever it takes more than the nodes leave of the memory
limit. The next query starts it again.

The dialect is that of Restate, which is Apache DataFusion's, with the same functions, types and
column names. Stet refuses features that it lacks, such as structures and maps, and names them. Days
have 24 hours and times are in UTC.

Tables are in the schema \`public\`; \`SHOW TABLES\`, \`DESCRIBE sys_invocation\` and \`EXPLAIN\`
work as well. Columns are texts unless their row or list names a type.`;

const PARTITION_KEY = "partition_key";

const TYPES: Readonly<Record<ColumnType, string>> = {
  text: "text",
  uint32: "number",
  uint64: "number",
  boolean: "boolean",
  bytes: "bytes",
  timestamp: "time",
  duration: "duration",
  "uint32-list": "numbers",
  "text-list": "texts",
};

/** Every table with its columns. */
export function sqlPage(): string {
  return [INTRODUCTION, partitionKeyNote(), ...[...TABLES.values()].map(printTable)].join("\n\n");
}

/** Says once which tables have `partition_key`, in place of a row in each. */
function partitionKeyNote(): string {
  const hasKey = ({ columns }: AnyTable) => columns.some(({ name }) => name === PARTITION_KEY);
  const hasFilters = ({ pushed }: AnyTable) => Object.keys(pushed).length > 0;
  const exceptions = [...TABLES.values()].filter((each) => hasKey(each) !== hasFilters(each));
  if (exceptions.some(hasKey)) throw new Error(`A table without fast filters has ${PARTITION_KEY}`);
  const names = exceptions.map(({ name }) => `\`${name}\``);
  return wrap(
    `Tables with fast filters also have the column \`${PARTITION_KEY}\`, the number that ` +
      `determines a row's partition. The exceptions are ${new Intl.ListFormat("en").format(names)}.`,
  );
}

type Column = AnyTable["columns"][number];

/** Tables that repeat many columns of another, which alone describes them. */
const BASE_TABLES: Readonly<Record<string, string>> = {
  sys_invocation_status: "sys_invocation",
  sys_invocation_state: "sys_invocation",
  sys_rule_limits: "sys_rules",
  sys_vqueue_entry_status: "sys_vqueues",
};

function printTable({ name, description, columns, pushed }: AnyTable): string {
  const keys = Object.values(pushed).map((column) => `\`${column}\``);
  const advice = keys.length === 0 ? "" : ` Fast filters: ${keys.join(", ")}.`;
  const described = columns.filter((column) => column.name !== PARTITION_KEY);
  const byLabel = Map.groupBy(described, (column) => labelOf(column, name));
  const lists = [...byLabel]
    .filter(([label]) => label !== undefined)
    .map(([label, same]) => wrap(`${label} ${same.map((each) => `\`${each.name}\``).join(", ")}.`));
  return [
    `## ${name}`,
    wrap(`${sentence(description)}${advice}`),
    table(["column", "meaning"], rowsOf(byLabel.get(undefined) ?? [])),
    ...(lists.length === 0 ? [] : [lists.join("\n")]),
  ].join("\n\n");
}

/** Columns of the same type and meaning share a row. */
function rowsOf(columns: readonly Column[]): string[][] {
  return [...Map.groupBy(columns, meaningOf).values()].map((same) => {
    const [{ type, description }] = same as [Column];
    const names = same.map(({ name }) => name).join(", ");
    return [type === "text" ? names : `${names} (${TYPES[type]})`, description];
  });
}

function meaningOf({ type, description }: Column): string {
  return `${TYPES[type]}: ${description}`;
}

/** Returns the words that introduce a column below the table, if it needs no row of its own. */
function labelOf(column: Column, tableName: string): string | undefined {
  const base = TABLES.get(BASE_TABLES[tableName] ?? "");
  const shared = base?.columns.find(({ name }) => name === column.name);
  if (base !== undefined && shared !== undefined && meaningOf(shared) === meaningOf(column)) {
    return `It shares these columns with [${base.name}](#${base.name}):`;
  }
  const isUnused = /^Always (?:null|0)$/.test(column.description);
  return isUnused ? `${column.description} (${TYPES[column.type]}):` : undefined;
}
