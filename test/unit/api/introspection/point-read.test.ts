// Statements that name their rows are answered without an engine, and no others.
import { expect, test } from "vitest";
import { planPointRead } from "#api/introspection/queries/point-read";
import { prepareStatement } from "#api/introspection/queries/statement";

const ID = "inv_182lrYEnoiP53OHhp9SfuwGtlySdCs7Qpo";

const OTHER = "inv_1fAUfGqevlSU0HnbP31BhRc5QGyn0HQ1Wk";

const planOf = (sql: string) => planPointRead(prepareStatement(sql, 0));

test.each([
  [`SELECT * FROM sys_invocation WHERE id = '${ID}'`, 1],
  [`SELECT id, status AS s FROM public.sys_invocation_status WHERE '${ID}' = id LIMIT 3`, 1],
  [`SELECT id FROM sys_invocation WHERE id IN ('${ID}', 'none') AND target_service_name = 'a'`, 1],
  [`SELECT ss.id FROM sys_invocation_status ss WHERE ss.id = '${ID}'`, 1],
  [`SELECT index, entry_json FROM sys_journal WHERE id = '${ID}' ORDER BY index LIMIT 9`, 1],
  [`SELECT raw FROM sys_journal WHERE id = '${ID}' ORDER BY index DESC LIMIT 100`, 1],
  [`SELECT raw FROM sys_journal WHERE id = '${ID}' AND index = 1`, 1],
  ["SELECT * FROM sys_journal", 1],
  [`SELECT event_json FROM sys_journal_events WHERE id = '${ID}'`, 1],
  ["SELECT key, value FROM state WHERE service_name = 'a' AND service_key = 'b'", 1],
  ["SELECT id FROM sys_invocation WHERE id = 'none'", 0],
])("without: %s", (sql, scans) => {
  expect(planOf(sql)?.scan.filters).toHaveLength(scans);
});

test.each([
  "SELECT id FROM sys_invocation WHERE target_service_name = 'a' AND target_service_key = 'b'",
  "SELECT key FROM state WHERE service_name = 'a'",
  `SELECT id FROM sys_invocation WHERE id = '${ID}' OR status = 'paused'`,
  `SELECT id FROM sys_invocation WHERE id = '${ID}' AND retry_count = 1`,
  `SELECT id FROM sys_invocation WHERE id = '${ID}' AND retry_count = '1'`,
  `SELECT id FROM sys_invocation WHERE id <> '${ID}'`,
  `SELECT id FROM sys_invocation WHERE id NOT IN ('${ID}')`,
  `SELECT count(*) FROM sys_invocation WHERE id = '${ID}'`,
  `SELECT DISTINCT id FROM sys_invocation WHERE id = '${ID}'`,
  `SELECT id FROM sys_invocation WHERE id = '${ID}' ORDER BY id`,
  `SELECT id FROM sys_invocation WHERE id = '${ID}' OFFSET 1`,
  `SELECT id FROM sys_invocation WHERE id = '${ID}' GROUP BY id`,
  `SELECT i.id FROM sys_invocation i, sys_service s WHERE i.id = '${ID}'`,
  `SELECT index FROM sys_journal WHERE id = '${ID}' ORDER BY index DESC`,
  `SELECT index, name FROM sys_journal WHERE id = '${ID}' ORDER BY name`,
  `SELECT entry_type AS index FROM sys_journal WHERE id = '${ID}' ORDER BY index`,
  `SELECT index FROM sys_journal WHERE id IN ('${ID}', '${OTHER}') ORDER BY index`,
  `WITH sys_invocation AS (SELECT 'x' AS id) SELECT id FROM sys_invocation WHERE id = '${ID}'`,
])("with: %s", (sql) => {
  expect(planOf(sql)).toBeUndefined();
});
