import {
  Decimal,
  DurationMillisecond,
  Float32,
  makeData,
  makeVector,
  Table,
  TimeMicrosecond,
  tableToIPC,
} from "apache-arrow";
import { expect, test } from "vitest";
import { arrowToTextRows } from "#cli/admin/arrow-rows";

test("numbers and times are shown as SQL writes them", () => {
  const words = [408, 0, 0, 0, 2 ** 32 - 5, 2 ** 32 - 1, 2 ** 32 - 1, 2 ** 32 - 1];
  const table = new Table({
    decimal: makeVector(
      makeData({ type: new Decimal(3, 10, 128), length: 2, data: Uint32Array.from(words) }),
    ),
    duration: makeVector(
      makeData({ type: new DurationMillisecond(), data: BigInt64Array.of(60n, -1_500n) }),
    ),
    time: makeVector(
      makeData({ type: new TimeMicrosecond(), data: BigInt64Array.of(0n, 36_000_500_000n) }),
    ),
    float: makeVector(makeData({ type: new Float32(), data: Float32Array.of(0.1, 1e30) })),
  });

  const { rows } = arrowToTextRows(tableToIPC(table));

  expect(rows).toEqual([
    ["0.408", "0.06s", "00:00:00.000", "0.1"],
    ["-0.005", "-1.5s", "10:00:00.500", "1e+30"],
  ]);
});
