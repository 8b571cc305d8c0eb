import { expect, test } from "vitest";
import { JsonRowSplitter } from "#cli/admin/row-splitter";

const ROWS = [{ a: 'x"}{\\', b: { c: [{}] } }, {}, { "ü}": "\\\\" }];
const ANSWER = Buffer.from(JSON.stringify({ rows: ROWS }));

test("rows come whole, wherever the pieces end", () => {
  for (let size = 1; size <= ANSWER.length; size++) {
    const rows: unknown[] = [];
    const splitter = new JsonRowSplitter((row) => rows.push(JSON.parse(row.toString())));

    for (let at = 0; at < ANSWER.length; at += size) splitter.add(ANSWER.subarray(at, at + size));

    expect([rows, splitter.isWhole]).toEqual([ROWS, true]);
  }
});

test("an answer that breaks off is not whole", () => {
  for (let length = 0; length < ANSWER.length; length++) {
    const splitter = new JsonRowSplitter(() => undefined);

    splitter.add(ANSWER.subarray(0, length));

    expect(splitter.isWhole).toBe(false);
  }
});
