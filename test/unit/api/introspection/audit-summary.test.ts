import { expect, test } from "vitest";
import { summarizeForAudit } from "#api/introspection/audit-summary";

test("a statement gives its tables, columns and names, and none of its other words", async () => {
  const sql = `SELECT value_utf8 AS secret1, count(*) FROM "state" -- secret2
    WHERE service_name = 'Shop' AND Service_Key IN ('ada', 'o''hara')
      AND value_utf8 IN ('secret3', "secret4", $$secret5$$, 4711)`;

  expect(await summarizeForAudit(sql)).toEqual({
    tables: ["state"],
    columns: ["value_utf8", "service_name", "service_key"],
    names: ["service_name=Shop", "service_key=ada", "service_key=o'hara"],
  });
});

test("no spelling or place hides a table, and no cut makes one up", async () => {
  const padded = [-12, -8, -3, -1, 0, 1].map(
    (shift) => `SELECT * FROM${" ".repeat(32 * 1024 - 13 + shift)}sys_invocation_state`,
  );
  const found = await Promise.all(padded.map(async (sql) => (await summarizeForAudit(sql)).tables));

  expect(found).toEqual(padded.map(() => ["sys_invocation_state"]));
  // The sign for kelvin is a k in lower case.
  expect((await summarizeForAudit("select*from public.SYS_LOC\u212AS")).tables).toEqual([
    "sys_locks",
  ]);
});
