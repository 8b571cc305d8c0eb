// An invocation that has ended keeps a short journal in its own row, once the cluster has released
// that. Wherever a journal is stored, everybody reads the same.
import { describe, expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { NEWEST_FORMAT } from "#core/records/formats";
import type { KeyRange, KeyValueRow, ScanOptions } from "#engine";
import { MemoryEngine } from "#engine";
import { CRAMPED, ROOMY, TestPartition, UNRELEASED } from "#fixtures/partition";
import {
  bytes,
  END,
  invoke,
  KEPT,
  local,
  output,
  requestId,
  run,
  runResult,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { TABLES } from "#runtime/partition-store/keys";

const SHORT = local("short");
const LONG = local("long");
const EARLY = local("early");
const LONG_RESULT = "x".repeat(3_000);

/** Counts iterators that are open. */
class CountingEngine extends MemoryEngine {
  openCount = 0;

  override async *iterate(range: KeyRange, options?: ScanOptions): AsyncGenerator<KeyValueRow> {
    this.openCount++;
    try {
      yield* super.iterate(range, options);
    } finally {
      this.openCount--;
    }
  }
}

async function journalRows({ engine }: TestPartition): Promise<number> {
  const all = { start: new Uint8Array(0), end: new Uint8Array(0) };
  const rows = await engine.scan(all);
  return rows.filter(({ key }) => key[2] === TABLES.journal).length;
}

async function end(partition: TestPartition, id: InvocationId, result = "done"): Promise<void> {
  await partition.apply(invoke(id));
  await partition.attempt(id, run(1), runResult(1, "step"), output(result), END);
}

async function entriesOf(partition: TestPartition, id: InvocationId): Promise<unknown[]> {
  const found: unknown[] = [];
  for await (const [, , entry] of (await partition.tables()).journal(id)) found.push(entry);
  return found;
}

test("a short journal has no row of its own", async () => {
  const partition = await TestPartition.open();

  await end(partition, SHORT);
  await partition.flush();
  expect(await journalRows(partition)).toBe(0);

  await end(partition, LONG, LONG_RESULT);
  await partition.apply(invoke(EARLY));
  await partition.flush();
  expect(await journalRows(partition)).toBe(2);
});

test("a changed row keeps its journal, also on a node whose format is behind", async () => {
  let format = NEWEST_FORMAT;
  const formats = { ...UNRELEASED, format: () => format };
  const partition = await TestPartition.open(ROOMY, undefined, undefined, formats);
  await end(partition, SHORT);
  await partition.flush();
  format = 3;

  const ids = { invocationId: SHORT, newInvocationId: EARLY, requestId: undefined };
  const how = { from: 0, once: true, pinChange: { kind: "keep" }, retention: KEPT } as const;
  await partition.apply({ kind: "restart-invocation", ...ids, ...how });

  expect(await entriesOf(partition, SHORT)).toHaveLength(4);
});

test("a query that stops early leaves no iterator of journals open", async () => {
  const engine = new CountingEngine();
  const partition = await TestPartition.open(ROOMY, engine);
  await end(partition, SHORT);
  await end(partition, LONG, LONG_RESULT);
  await partition.apply(invoke(EARLY));

  for await (const _ of (await partition.tables()).journal()) {
    expect(engine.openCount).toBeGreaterThan(0);
    break;
  }

  expect(engine.openCount).toBe(0);
});

describe.each([
  ["kept in its row", NEWEST_FORMAT, 0],
  ["in the table of journals, as until the end of an upgrade", 3, 1],
])("a short journal that is %s", (_, format, rowCount) => {
  async function stored(): Promise<TestPartition> {
    const formats = { ...UNRELEASED, format: () => format };
    const partition = await TestPartition.open(ROOMY, undefined, undefined, formats);
    await end(partition, SHORT);
    await partition.flush();
    expect(await journalRows(partition)).toBe(rowCount);
    return partition.crash(CRAMPED);
  }

  test("is read by views, queries and replicas", async () => {
    const partition = await stored();

    expect(await partition.journal(SHORT)).toEqual(["Input", "Run", "+Run", "Output"]);
    expect(await entriesOf(partition, SHORT)).toEqual(await partition.entries(SHORT));
    await assertPartitionInvariants(partition);
  });

  test("can be run again, and goes with its invocation", async () => {
    const partition = await stored();
    const again = local("again");
    await partition.apply({
      kind: "restart-invocation",
      invocationId: SHORT,
      newInvocationId: again,
      from: 0,
      pinChange: { kind: "keep" },
      retention: KEPT,
      requestId: requestId(1),
    });
    expect(await partition.journal(again)).toEqual(["Input"]);

    const purge = { kind: "purge-invocation", requestId: requestId(2) } as const;
    await partition.apply({ ...purge, invocationId: SHORT });
    await partition.flush();

    expect(await entriesOf(partition, SHORT)).toEqual([]);
    await assertPartitionInvariants(partition);
  });

  test("can be purged alone", async () => {
    const partition = await stored();

    await partition.apply({ kind: "purge-journal", invocationId: SHORT, requestId: requestId(1) });
    await partition.flush();

    expect(await entriesOf(partition, SHORT)).toEqual([]);
    const result = { kind: "success", value: bytes("done") };
    expect(await partition.invocation(SHORT)).toMatchObject({ kind: "completed", result });
    await assertPartitionInvariants(partition);
  });
});
