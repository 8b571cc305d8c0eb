// Shortcuts in reading journals give what the engine gives when it has all rows.
import { readFileSync } from "node:fs";
import { tableFromIPC } from "apache-arrow";
import { afterAll, expect, test } from "vitest";
import { COMMAND_TYPES, entryTypeName, NOTIFICATION_TYPES } from "#core/model/index";
import { FakeScanner, idOf, rowsOf, startIntrospection } from "./introspection-harness.ts";

const RECORDED = JSON.parse(
  readFileSync(
    new URL("../../unit/api/introspection/recorded-journal.json", import.meta.url),
    "utf8",
  ),
) as readonly { readonly entry_type: string; readonly raw?: string }[];
const TYPES = [...Object.values(COMMAND_TYPES), ...Object.values(NOTIFICATION_TYPES)];
const CALL = RECORDED.findIndex(({ entry_type }) => entry_type === "Command: Call");
const [ONE, OTHER] = [`'${idOf(0)}'`, `'${idOf(1)}'`];

const scanner = new FakeScanner();
scanner.pageSize = 1;
scanner.journalRows = [idOf(0), idOf(1)].flatMap((invocationId) =>
  RECORDED.map(({ entry_type, raw = "" }, index) => ({
    invocationId,
    index,
    type: TYPES.find((type) => entryTypeName(type) === entry_type) ?? 0,
    body: Buffer.from(raw, "hex"),
    appendedAtMs: 1_800_000_059_000 + 250 * index,
  })),
);
const introspection = startIntrospection(scanner);
afterAll(() => introspection.close());

async function arrowOf(sql: string) {
  const pieces: Uint8Array[] = [];
  for await (const piece of (await introspection.query(sql, "arrow")).chunks) pieces.push(piece);
  const table = tableFromIPC(Buffer.concat(pieces));
  return table.toArray().map((row) => row.toJSON());
}

test.each([
  `WHERE id = ${ONE} ORDER BY index`,
  `WHERE id = ${ONE} ORDER BY index DESC LIMIT 7`,
  `WHERE id = ${ONE} AND index < 20 ORDER BY index DESC LIMIT 7`,
  `WHERE id = ${ONE} AND entry_type = 'Command: Call' ORDER BY index DESC LIMIT 1`,
  `WHERE id = ${ONE} AND index = ${CALL}`,
  `WHERE id IN (${ONE}, ${OTHER}) AND index > 3 AND index <= ${CALL}`,
  "WHERE index >= 5 AND index < 8 AND raw_length > 4",
  "WHERE index < 2 OR index > 40",
  "WHERE entry_type IN ('Command: Call', 'Command: Output')",
  `WHERE entry_lite_json = '{"Command":{"Input":{}}}'`,
  `LIMIT ${CALL + 1}`,
  `LIMIT 1 OFFSET ${CALL}`,
])("%s", async (rest) => {
  const short = `SELECT * FROM sys_journal ${rest}`;
  const long = `SELECT * FROM (SELECT * FROM sys_journal) AS entries ${rest}`;
  const rows = await rowsOf(introspection, short);
  expect(rows).not.toEqual([]);
  expect(rows).toEqual(await rowsOf(introspection, long));
  // The event loop leaves a long statement to the query process.
  expect(await rowsOf(introspection, short.padEnd(3_000))).toEqual(rows);
  expect(await arrowOf(short)).toEqual(await arrowOf(long));
});

test("a call names its callee, which is on the next page", async () => {
  const sql = `SELECT entry_lite_json FROM sys_journal WHERE id = ${ONE} AND index = ${CALL}`;
  const [row] = await rowsOf(introspection, sql);
  expect(row?.["entry_lite_json"]).toMatch(/"invocation_id":"inv_\w+"/);
});

test("reading ends with the limit", async () => {
  const before = scanner.pagesRead;
  await rowsOf(introspection, "SELECT index FROM sys_journal WHERE index > 0 LIMIT 2");
  expect(scanner.pagesRead - before).toBeLessThan(10);
});
