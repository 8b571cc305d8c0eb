import { tableFromIPC } from "apache-arrow";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Introspection } from "#api/introspection/index";
import { FakeScanner, startIntrospection } from "./introspection-harness.ts";

let introspection: Introspection;

beforeAll(() => {
  introspection = startIntrospection(new FakeScanner());
});

afterAll(() => introspection.close());

async function tableOf(query: string) {
  const { contentType, chunks } = await introspection.query(query, "arrow");
  expect(contentType).toBe("application/vnd.apache.arrow.stream");
  const bytes: Uint8Array[] = [];
  for await (const chunk of chunks) bytes.push(chunk);
  return tableFromIPC(Buffer.concat(bytes));
}

test.each([
  ["count(*)", "Int64", 1n],
  ["sum(1)", "Int64", 1n],
  ["true", "Bool", true],
  ["'ä'", "Utf8", "ä"],
  ["arrow_cast('ä', 'LargeUtf8')", "LargeUtf8", "ä"],
  ["1.5", "Float64", 1.5],
  ["18446744073709551615", "Uint64", 18_446_744_073_709_551_615n],
  ["arrow_cast('a1', 'LargeBinary')", "LargeBinary", new Uint8Array([97, 49])],
  [
    `arrow_cast('1970-01-01T00:00:01.25Z', 'Timestamp(ms, "+00:00")')`,
    "Timestamp<MILLISECOND, +00:00>",
    1_250,
  ],
  ["arrow_cast(8000, 'Duration(ms)')", "Duration<MILLISECOND>", 8_000n],
  ["['x', NULL]", "List<Utf8>", ["x", null]],
  ["NULL", "Null", null],
  ["7", "Int64", 7n],
  ["CAST(7 AS TINYINT)", "Int8", 7],
])("%s is of type %s", async (expression, type, value) => {
  const table = await tableOf(`SELECT ${expression} AS cell`);
  const [row] = table.toArray();
  const { cell } = row?.toJSON() ?? {};
  expect(String(table.schema.fields[0]?.type)).toBe(type);
  expect(Array.isArray(value) ? [...(cell as Iterable<unknown>)] : cell).toEqual(value);
});

test("many rows come in batches, none has a schema and an end all the same", async () => {
  const table = await tableOf("SELECT i, repeat('x', 1000) AS x FROM range(5000) t(i)");
  expect(table.numRows).toBe(5_000);
  expect(table.get(4_999)?.toJSON()["i"]).toBe(4_999n);
  const none = await tableOf("SELECT 1 AS one WHERE false");
  expect([none.numRows, none.schema.names]).toEqual([0, ["one"]]);
});

test("a sum that needs more than 64 bits is refused, and not another number", async () => {
  const answer = tableOf("SELECT sum(i) FROM (VALUES (9223372036854775807), (1)) t(i)");
  await expect(answer).rejects.toThrow("9223372036854775808 can't be cast");
});
