// The memory of the query process follows the settings.
import { expect, test } from "vitest";
import {
  type QueryMemorySettings,
  queryMemoryBudgetOf,
} from "#api/introspection/process/memory-budget";

const MIB = 1024 * 1024;

/** Of process, engine and index, in MiB. */
function sizesOf(settings: Partial<QueryMemorySettings>): number[] {
  const budget = queryMemoryBudgetOf({ isSecret: false, ...settings });
  const { processBytesMax, memoryBytesMax, indexBytesMax } = budget;
  return [processBytesMax, memoryBytesMax, indexBytesMax].map((bytes) => Math.round(bytes / MIB));
}

test("the index has a tenth of the engine's memory by default", () => {
  expect(sizesOf({})).toEqual([1_472, 1_024, 96]);
});

test("the index leaves half of the engine's memory to statements", () => {
  expect(sizesOf({ indexBytes: 400 * MIB })).toEqual([1_472, 1_024, 400]);
  expect(sizesOf({ engineBytes: 128 * MIB })).toEqual([576, 128, 64]);
  expect(sizesOf({ indexBytes: 900 * MIB })).toEqual([1_472, 1_024, 512]);
});

test("an index in memory has as many rows as its budget holds", () => {
  const secret = { isSecret: true };
  expect(queryMemoryBudgetOf(secret).memoryRowsMax).toBe(1_000_000);
  expect(queryMemoryBudgetOf({ ...secret, indexBytes: 30e6 }).memoryRowsMax).toBe(100_000);
});

test.each([
  [undefined, 1_024, 1_024, 1_472],
  [2_048, 1_024, 1_024, 1_472],
  [1_024, 1_024, 256, 704],
  [512, 1_024, 128, 384],
  [1_024, 64, 64, 512],
  [8_192, 6_144, 6_144, 6_592],
  [8_192, 8_192, 7_168, 7_616],
])(
  "with a limit of %s MiB and %i configured, the engine gets %i and the process %i",
  (limit, configured, engine, whole) => {
    const limitBytes = limit && limit * MIB;

    const sizes = sizesOf({ limitBytes, engineBytes: configured * MIB });

    expect(sizes.slice(0, 2)).toEqual([whole, engine]);
  },
);
