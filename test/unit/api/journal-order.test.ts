import { DuckDBInstance } from "@duckdb/node-api";
import { expect, onTestFinished, test } from "vitest";
import { orderOf } from "#api/introspection/lists/list-invocations";

test("a journal of unknown size ranks by its entries, ahead of small journals", async () => {
  const instance = await DuckDBInstance.create();
  onTestFinished(() => instance.closeSync());
  const connection = await instance.connect();

  const result = await connection.runAndReadAll(`SELECT name FROM (VALUES
    ('small', 453, 4), ('old', NULL, 90), ('large', 40000000, 90), ('old loop', NULL, 1000000)
    ) AS calls(name, journal_bytes, journal_size) ORDER BY ${orderOf("journal", 0).join(" ")}`);

  expect(result.getRows().flat()).toEqual(["old loop", "large", "old", "small"]);
});
