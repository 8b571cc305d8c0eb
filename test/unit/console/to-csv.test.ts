import { expect, test } from "vitest";
import { toCsv } from "#console/pages/sql/to-csv";

test("rows become lines, and texts of users no formulas", () => {
  const rows = [
    { id: "a,b", count: -3 },
    { id: '=HYPERLINK("x")', waits: [1, 2] },
  ];

  expect(toCsv(rows)).toBe('id,count,waits\r\n"a,b",-3,\r\n"\'=HYPERLINK(""x"")",,"[1,2]"\r\n');
});
