// The memory of the query process follows the settings, as far as its container allows.
import { expect, test } from "vitest";
import { budgetOf, type MemorySettings } from "#api/introspection/process/memory-budget";

const MIB = 1024 * 1024;

/** Of process, engine and index, in MiB. */
function sizesOf(settings: Partial<MemorySettings>): number[] {
  const budget = budgetOf({ containerBytes: 0, isSecret: false, ...settings });
  const { processBytesMax, memoryBytesMax, indexBytesMax } = budget;
  return [processBytesMax, memoryBytesMax, indexBytesMax].map((bytes) => Math.round(bytes / MIB));
}

test.each([0, 2 ** 64, 4_096 * MIB])("a limit of %d leaves the defaults", (containerBytes) => {
  expect(sizesOf({ containerBytes })).toEqual([1_536, 1_024, 96]);
});

test("a small container keeps a third for the node, and a large one a gibibyte", () => {
  expect(sizesOf({ containerBytes: 2_048 * MIB })).toEqual([1_365, 853, 96]);
  expect(sizesOf({ containerBytes: 1_024 * MIB })).toEqual([683, 228, 96]);
  expect(sizesOf({ containerBytes: 512 * MIB })).toEqual([341, 114, 57]);
  const large = { containerBytes: 8_192 * MIB, engineBytes: 16_384 * MIB };
  expect(sizesOf(large)).toEqual([7_168, 6_656, 96]);
});

test("the index leaves half of the engine's memory to statements", () => {
  expect(sizesOf({ indexBytes: 400 * MIB })).toEqual([1_536, 1_024, 400]);
  expect(sizesOf({ indexBytes: 900 * MIB })).toEqual([1_536, 1_024, 512]);
});

test("an index in memory has as many rows as its budget holds", () => {
  const secret = { containerBytes: 0, isSecret: true };
  expect(budgetOf(secret).memoryRowsMax).toBe(1_000_000);
  expect(budgetOf({ ...secret, indexBytes: 30e6 }).memoryRowsMax).toBe(100_000);
});
