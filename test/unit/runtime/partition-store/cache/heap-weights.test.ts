// Method: compares what a table charges for tiny rows with the heap that V8 needs for them.
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { MemoryEngine, WriteBatch } from "#engine";
import { local } from "#fixtures/partition-commands";
import { CacheBudget } from "#runtime/partition-store/cache/generational-cache";
import { RowGroupTable } from "#runtime/partition-store/tables/group-table";
import { JournalTable } from "#runtime/partition-store/tables/journal-table";
import { rowAssertion } from "#runtime/partition-store/tables/row-assertion";
import { UndoLog } from "#runtime/partition-store/tables/undo-log";

const COUNT = 100_000;
const assert = rowAssertion(0, "test");
const prefix = Uint8Array.of(1);

class SummingBudget extends CacheBudget {
  sum = 0;

  override add(weight: number): void {
    this.sum += weight;
  }
}

function stateRows(budget: CacheBudget, undo: UndoLog) {
  const same = (bytes: Uint8Array) => bytes;
  const weigh = ({ length }: Uint8Array) => length;
  const format = { assert, budget, weigh, prefix: () => prefix, encode: same, decode: same };
  const table = new RowGroupTable(format, new MemoryEngine(), undo);
  for (let at = 0; at < COUNT; at++) table.set("cart", `item-${at}`, new Uint8Array(8));
  return table;
}

function journalEntries(budget: CacheBudget, undo: UndoLog) {
  const options = { reader: new MemoryEngine(), undo, assert, sizeOf: () => undefined };
  const table = new JournalTable(
    { journal: prefix, invocation: prefix },
    { ...options, budget, entriesBudget: budget, pieceBytes: 1024 * 1024 },
  );
  const id = local("run");
  table.create(id);
  for (let at = 0; at < COUNT; at++) {
    table.append(id, at, { type: 0x0403, body: new Uint8Array(8), appendedAtMs: 1.8e12 + at });
  }
  return table;
}

/** This is a function of its own, so that the batch is garbage when the heap is measured. */
function flush(table: Pick<JournalTable, "collect" | "flushed">): void {
  table.collect(new WriteBatch());
  table.flushed();
}

function liveBytes(): number {
  setFlagsFromString("--expose-gc");
  // Some garbage of earlier tests needs a second collection.
  runInNewContext("gc(); gc();");
  return getHeapStatistics().used_heap_size;
}

test.for([stateRows, journalEntries])("%o are charged the memory that they take", (fill) => {
  const [budget, undo] = [new SummingBudget(Number.POSITIVE_INFINITY), new UndoLog()];
  const before = liveBytes();

  const table = fill(budget, undo);
  undo.clear();
  flush(table);

  const share = (liveBytes() - before) / budget.sum;
  expect(table.dirtyCount).toBe(0);
  expect(share).toBeGreaterThan(0.7);
  expect(share).toBeLessThan(1.3);
});
