// What is read for a statement: no more than it needs, and nothing less.
import { expect, test } from "vitest";
import { prepareStatement } from "#api/introspection/queries/statement";

const ID = "inv_182lrYEnoiP53OHhp9SfuwGtlySdCs7Qpo";

/** What is read of each table: columns, how many by their ids, rows at the most. */
const plan = (sql: string) =>
  prepareStatement(sql, 0).scans.map(({ table, columns, filters, rowsMax }) => {
    const ids = filters.filter(({ invocationId }) => invocationId !== undefined);
    return [table, columns.join(" "), ids.length, rowsMax];
  });

test.each([
  ["SELECT id FROM sys_journal LIMIT 5 OFFSET 2", [["sys_journal", "id", 0, 7]]],
  ["SELECT count(*) FROM sys_journal LIMIT 5", [["sys_journal", "index", 0, undefined]]],
  [
    "SELECT name FROM sys_journal WHERE index = 1 LIMIT 5",
    [["sys_journal", "index name", 0, undefined]],
  ],
  [
    `SELECT s.status, j.name FROM sys_invocation s JOIN sys_journal j USING (id) WHERE j.id = '${ID}'`,
    [
      ["sys_invocation", "id status", 0, undefined],
      ["sys_journal", "id name", 1, undefined],
    ],
  ],
  [
    `SELECT index FROM sys_journal j WHERE EXISTS (SELECT 1 FROM sys_service WHERE j.id = '${ID}')`,
    [
      ["sys_journal", "id index", 0, undefined],
      ["sys_service", "name", 0, undefined],
    ],
  ],
  [
    `SELECT a.name, b.index FROM sys_journal a, sys_journal b WHERE a.id = '${ID}'`,
    [["sys_journal", "id index name", 0, undefined]],
  ],
  [
    `WITH sys_journal AS (SELECT id FROM state, sys_journal) SELECT id FROM sys_journal WHERE id = '${ID}'`,
    [
      ["state", "partition_key", 0, undefined],
      ["sys_journal", "id", 0, undefined],
    ],
  ],
])("%s", (sql, expected) => {
  expect(plan(sql)).toEqual(expected);
});
