import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { displayWidthOf } from "#cli/operator/fit-table";
import { renderBorderedTable, renderTable } from "#cli/operator/table";

test("columns are as wide as their widest cell, and numbers stand to the right", () => {
  const text = renderTable(
    ["NODE", "LEADERS", "NAME"],
    [
      ["N1", 8, "first"],
      ["N10", 12, "b"],
    ],
  );

  expect(text.split("\n")).toEqual([
    "NODE  LEADERS  NAME",
    "N1          8  first",
    "N10        12  b",
  ]);
});

test("what is not known is a dash, and yes and no are words", () => {
  const text = renderTable(
    ["A", "B", "C"],
    [
      [undefined, true, ""],
      [3, false, "x"],
    ],
  );

  expect(text.split("\n")).toEqual(["A  B    C", "-  yes  -", "3  no   x"]);
});

test("a table without rows is its header", () => {
  expect(renderTable(["ID", "NODE"], [])).toBe("ID  NODE");
});

test("a table with borders keeps the lines of its cells", () => {
  const text = renderBorderedTable(["ID", "WHY"], [["a", "one\nthree"]]);

  expect(text.split("\n")).toEqual([
    "┌────┬───────┐",
    "│ ID │ WHY   │",
    "├────┼───────┤",
    "│ a  │ one   │",
    "│    │ three │",
    "└────┴───────┘",
  ]);
});

test("a table may have a row for each of very many schedules", () => {
  const rows = Array.from({ length: 200_000 }, (_, i) => [`schedule-${i}`, i]);
  expect(renderTable(["NAME", "CALLS"], rows)).toMatch(/\nschedule-199999 +199999$/);
});

const ID = `inv_1${"a".repeat(33)}`;
const WHY = "Try 23 failed at call bank: connect ECONNREFUSED bank.internal:443";
const RUNS = [[ID, "Payments/refund", 23, WHY]];
const HEADERS = ["ID", "TARGET", "TRIES", "WHY"];

test("in a terminal, the widest text wraps", () => {
  expect(renderTable(HEADERS, RUNS, 100).split("\n")).toEqual([
    `${"ID".padEnd(38)}  TARGET           TRIES  WHY`,
    `${ID}  Payments/refund     23  Try 23 failed at call bank: connect`,
    `${" ".repeat(64)}ECONNREFUSED bank.internal:443`,
  ]);
});

test("a column without room goes to a second line", () => {
  expect(renderTable(HEADERS, RUNS, 80).split("\n").slice(1)).toEqual([
    "    WHY",
    `${ID}  Payments/refund     23`,
    `    ${WHY}`,
  ]);
});

test("a table that fits is the same as in a pipe", () => {
  expect(renderTable(HEADERS, RUNS, 200)).toBe(renderTable(HEADERS, RUNS, Infinity));
});

test("letters that take two columns count twice", () => {
  expect(renderTable(["A", "B"], [["注文", "x"]], 80)).toBe("A     B\n注文  x");
});

test.each([renderTable, renderBorderedTable])(
  "%o fits every width, and loses nothing",
  async (render) => {
    const cell = fc.string({
      unit: fc.constantFrom(..."x x注🙂\u001b"),
      maxLength: 120,
      size: "max",
    });
    const rows = fc.array(fc.array(cell, { minLength: 6, maxLength: 6 }), { maxLength: 3 });
    const count = (text: string) => text.match(/[x注🙂]/gu)?.length;
    await fc.assert(
      fc.property(rows, fc.integer({ min: 20, max: 200 }), (cells, width) => {
        const text = render([..."ABCDEF"], cells, width);

        expect(Math.max(...text.split("\n").map(displayWidthOf))).toBeLessThanOrEqual(width);
        expect(count(text)).toBe(count(cells.join()));
      }),
    );
  },
);

test.each([
  ["コーヒー、「茶」", 16],
  ["ｶﾀｶﾅ", 4],
  ["e\u0301\u200b", 1],
  ["👩‍👩‍👧🇩🇪👍🏽❤️", 8],
])("%s takes %i columns", (text, width) => {
  expect(displayWidthOf(text)).toBe(width);
});

test("in a pipe, columns line up as a terminal shows them, and a huge cell pads no others", () => {
  const huge = "x".repeat(1_000);
  const rows = ["銀行", "a\u001b", huge].map((key) => [key, "b"]);

  const lines = renderTable(["KEY", "V"], rows, Number.POSITIVE_INFINITY).split("\n");

  expect(lines).toEqual(["KEY      V", "銀行     b", "a\\u001b  b", `${huge}  b`]);
});

test("a table that is too wide leaves out empty columns, and empty second lines", () => {
  const rows = [
    ["Payments/refund", undefined, 3, ID],
    ["Payments/charge", undefined, 0, undefined],
  ];

  expect(renderTable(["HANDLER", "PAUSED", "FAILING", "OLDEST"], rows, 60).split("\n")).toEqual([
    "HANDLER          FAILING",
    "    OLDEST",
    "Payments/refund        3",
    `    ${ID}`,
    "Payments/charge        0",
  ]);
});

test("in a pipe, a large value is not split into characters", () => {
  using segment = vi.spyOn(Intl.Segmenter.prototype, "segment");
  const large = "e\u0301".repeat(10_000);

  const text = renderTable(["VALUE", "N"], [[large, "1"]], Number.POSITIVE_INFINITY);

  expect([text, segment.mock.calls.length]).toEqual([`VALUE  N\n${large}  1`, 0]);
});

test("a cell cannot turn the rest of its row around", () => {
  const table = renderTable(["KEY", "N"], [["a\u202eb\u2066\u2028", 1]], Number.POSITIVE_INFINITY);

  expect(table.split("\n")).toEqual([`${"KEY".padEnd(20)}  N`, "a\\u202eb\\u2066\\u2028  1"]);
});
