// Large rows take more of a cache's budget than small ones.
import { expect, test } from "vitest";
import { MemoryEngine, WriteBatch } from "#engine";
import { CacheBudget } from "#runtime/partition-store/cache/generational-cache";
import { rowAssertion } from "#runtime/partition-store/tables/row-assertion";
import { type RowFormat, RowTable } from "#runtime/partition-store/tables/row-table";
import { UndoLog } from "#runtime/partition-store/tables/undo-log";

const ROW_COUNT = 100;

function tableOf(engine: MemoryEngine): RowTable<Uint8Array> {
  const format: RowFormat<Uint8Array> = {
    assert: rowAssertion(0, "test"),
    budget: new CacheBudget(2 * ROW_COUNT),
    key: (name) => new TextEncoder().encode(name),
    encode: (value) => value,
    decode: (bytes) => bytes,
  };
  return new RowTable(format, engine, new UndoLog());
}

test.each([
  { what: "small rows", nameLength: 3, valueBytes: 500, cached: [ROW_COUNT, ROW_COUNT] },
  { what: "large values", nameLength: 3, valueBytes: 10_000, cached: [20, 42] },
  { what: "long names", nameLength: 10_000, valueBytes: 1, cached: [20, 42] },
])(
  "a cache keeps $cached of $what, written or read",
  async ({ nameLength, valueBytes, cached }) => {
    const engine = new MemoryEngine();
    const [writer, reader] = [tableOf(engine), tableOf(engine)];
    const names = Array.from({ length: ROW_COUNT }, (_, i) => `${i}`.padEnd(nameLength, "-"));

    for (const name of names) {
      const batch = new WriteBatch();
      writer.put(name, new Uint8Array(valueBytes));
      writer.collect(batch);
      await engine.write(batch);
      writer.flushed();
      writer.trim();
      await reader.loadMany([name]);
      reader.trim();
    }

    for (const table of [writer, reader]) {
      const { length } = names.filter((name) => table.isLoaded(name));
      expect(length).toBeGreaterThanOrEqual(Math.min(...cached));
      expect(length).toBeLessThanOrEqual(Math.max(...cached));
    }
  },
);
