import { expect, test } from "vitest";
import { parseTruncatedRows } from "#console/model/first-rows";

test("wherever an answer is cut, its whole rows are found", () => {
  const rows = [{ a: 'x"},{"' }, { b: [{ c: 1 }, { c: 2 }] }, { d: "},{" }, { e: "é" }];
  const text = JSON.stringify({ rows });

  for (let end = 0; end < text.length; end++) {
    const found = parseTruncatedRows(text.slice(0, end));
    expect(rows.slice(0, found.length)).toEqual(found);
  }
  expect(parseTruncatedRows(text)).toEqual(rows.slice(0, 3));
});
