import { expect, test } from "vitest";
import { orderTests } from "../../mutants/test-order.ts";

test("near and cheap tests come first, and those that miss the defect are left out", () => {
  const known: Record<string, [reaches?: boolean, seconds?: number]> = {
    "test/integration/far.test.ts": [],
    "test/integration/queue/near.test.ts": [],
    "test/unit/far.test.ts": [],
    "test/simulation/reaches.test.ts": [true, 1],
    "test/unit/misses.test.ts": [false, 1],
    "test/unit/slow.test.ts": [true, 9],
    "test/unit/quick.test.ts": [true, 1],
    "test/unit/queue/limit.test.ts": [true, 2],
  };
  const tests = new Map(Object.keys(known).map((file) => [file, ""]));

  const order = orderTests({ id: "1", file: "src/queue/limit.ts" }, tests, {
    reaches: (file) => known[file]?.[0],
    seconds: (file) => known[file]?.[1],
  });

  expect(order).toEqual([
    "test/unit/queue/limit.test.ts",
    "test/unit/quick.test.ts",
    "test/unit/slow.test.ts",
    "test/simulation/reaches.test.ts",
    "test/unit/far.test.ts",
    "test/integration/queue/near.test.ts",
    "test/integration/far.test.ts",
  ]);
});
