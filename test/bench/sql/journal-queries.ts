/** What users, the CLI and the web UI ask of journals. */
import type { Query } from "./queries.ts";

/** Ids of invocations. */
export interface Journals {
  readonly long: string;
  /** A few large payloads. */
  readonly large: string;
  readonly short: readonly string[];
}

/** The columns that the original's command and its web UI ask for. */
const OF_COMMAND = `index, entry_type, completed, invoked_id, invoked_target, sleep_wakeup_at, name,
  promise_name, version, entry_json, appended_at`;
const OF_WEB_UI = `id, index, appended_at, entry_type, name, raw_length, entry_lite_json, version,
  completed, sleep_wakeup_at, invoked_id, invoked_target, promise_name`;

export function journalQueriesOn({ long, large, short }: Journals): readonly Query[] {
  const of = (id = "") => `FROM sys_journal WHERE id = '${id}'`;
  const some = `FROM sys_journal WHERE id IN (${short.map((id) => `'${id}'`).join(", ")})`;
  return Object.entries({
    "short journal, the command": `SELECT ${OF_COMMAND} ${of(short[0])} ORDER BY index DESC LIMIT 100`,
    "short journal, the web UI": `SELECT ${OF_WEB_UI} ${of(short[0])} ORDER BY index`,
    "long journal, the command": `SELECT ${OF_COMMAND} ${of(long)} ORDER BY index DESC LIMIT 100`,
    "long journal, the web UI": `SELECT ${OF_WEB_UI} ${of(long)} ORDER BY index`,
    "long journal, one entry": `SELECT entry_type, entry_json, raw ${of(long)} AND index = 5000`,
    "long journal, all columns": `SELECT * ${of(long)}`,
    "long journal, three columns": `SELECT index, entry_type, name ${of(long)}`,
    "long journal, count": `SELECT count(*) AS n ${of(long)}`,
    "large payloads, all columns": `SELECT * ${of(large)}`,
    "100 journals by id": `SELECT id, index, entry_type, raw ${some}`,
    "all, count": "SELECT count(*) AS n FROM sys_journal",
    "all, count by type": "SELECT entry_type, count(*) AS n FROM sys_journal GROUP BY 1",
    "all, count by name": "SELECT name, count(*) AS n FROM sys_journal GROUP BY 1",
    "all, the largest": `SELECT id, sum(raw_length) AS bytes FROM sys_journal GROUP BY 1
      ORDER BY 2 DESC LIMIT 10`,
    "all, text in entry_json": `SELECT count(*) AS n FROM sys_journal
      WHERE entry_json LIKE '%BenchCallee%'`,
    "all, three columns": "SELECT id, index, entry_type FROM sys_journal",
    "all, all columns": "SELECT * FROM sys_journal",
  }).map(([name, sql]) => ({ name, sql: sql.replaceAll(/\s+/g, " ") }));
}

/** Those that Stet answers from what an earlier statement has read. */
export function repeatedQueriesOn(journals: Journals): readonly Query[] {
  return journalQueriesOn(journals)
    .filter(({ name }) => /^all, (count|the largest)/.test(name))
    .map(({ name, sql }) => ({ name: `${name}, repeated`, sql }));
}
