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

test.for([
  ["the tail of a word", "xsys_locks", -1, []],
  ["the tail of a longer word", "xxsys_locks", -2, []],
  ["a word at the end of a piece", " sys_locks", -2, ["sys_locks"]],
  ["a word at the start of a piece", " sys_locks", -1, ["sys_locks"]],
  ["the head of a word at the end of the overlap", " sys_locksx", 2 * 1024 - 10, []],
] as const)("a cut does not change %s", async ([, text, shift, tables]) => {
  const sql = " ".repeat(32 * 1024 + shift) + text;

  expect((await summarizeForAudit(sql)).tables).toEqual(tables);
});

test("a statement gives its first hundred names, wherever the cuts fall", async () => {
  const keys = Array.from({ length: 101 }, (_, at) => `k${at}`);
  const comparisons = keys.map((key) => `id = '${key}'`).join(" OR ");

  for (const padding of [0, 32 * 1024 - 1, 32 * 1024, 32 * 1024 + 1]) {
    const { names } = await summarizeForAudit(" ".repeat(padding) + comparisons);
    expect(names).toEqual(keys.slice(0, 100).map((key) => `id=${key}`));
  }
});
