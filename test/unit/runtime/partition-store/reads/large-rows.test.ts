// Pages of a range follow the size of its rows, also from one range to the next.
import { expect, test } from "vitest";
import { MemoryEngine, WriteBatch } from "#engine";
import { AdaptivePageSize, readRangeInPages } from "#runtime/partition-store/reads/large-rows";

/** Reads ranges with so many rows of so many bytes; returns the rows of each page, by range. */
async function pagesOf(...ranges: readonly [count: number, bytes: number][]): Promise<number[][]> {
  const engine = new MemoryEngine();
  const size = new AdaptivePageSize(1_000);
  const pages: number[][] = [];
  for (const [first, [count, bytes]] of ranges.entries()) {
    const batch = new WriteBatch();
    const value = new Uint8Array(bytes);
    for (let row = 0; row < count; row++) batch.put(Uint8Array.of(first, row >> 8, row), value);
    await engine.write(batch);
    const range = { start: Uint8Array.of(first), end: Uint8Array.of(first + 1) };
    const counts: number[] = [];
    for await (const rows of readRangeInPages(engine, range, { size })) counts.push(rows.length);
    pages.push(counts);
  }
  return pages;
}

test("a range begins with the page size that those before have reached", async () => {
  expect(await pagesOf([585, 10], [0, 10], [1_200, 10])).toEqual([
    [8, 64, 512, 1],
    [],
    [1_000, 200],
  ]);
});

test("large rows make pages small, in the next range too", async () => {
  expect(await pagesOf([100, 10], [2, 2 ** 20], [5, 2 ** 20])).toEqual([
    [8, 64, 28],
    [2],
    [2, 2, 1],
  ]);
});
