// The memory of the query process follows the settings.
import { expect, test } from "vitest";
import { budgetOf, type MemorySettings } from "#api/introspection/process/memory-budget";

const MIB = 1024 * 1024;

/** Of process, engine and index, in MiB. */
function sizesOf(settings: Partial<MemorySettings>): number[] {
  const budget = budgetOf({ isSecret: false, ...settings });
  const { processBytesMax, memoryBytesMax, indexBytesMax } = budget;
  return [processBytesMax, memoryBytesMax, indexBytesMax].map((bytes) => Math.round(bytes / MIB));
}

test("the index has a tenth of the engine's memory by default", () => {
  expect(sizesOf({})).toEqual([1_536, 1_024, 96]);
});

test("the index leaves half of the engine's memory to statements", () => {
  expect(sizesOf({ indexBytes: 400 * MIB })).toEqual([1_536, 1_024, 400]);
  expect(sizesOf({ engineBytes: 128 * MIB })).toEqual([640, 128, 64]);
  expect(sizesOf({ indexBytes: 900 * MIB })).toEqual([1_536, 1_024, 512]);
});

test("an index in memory has as many rows as its budget holds", () => {
  const secret = { isSecret: true };
  expect(budgetOf(secret).memoryRowsMax).toBe(1_000_000);
  expect(budgetOf({ ...secret, indexBytes: 30e6 }).memoryRowsMax).toBe(100_000);
});
