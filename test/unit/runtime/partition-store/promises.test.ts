// What the store promises of its rows stops the partition when it is broken, and the message names
// partition, table, row and promise.
import { describe, expect, test } from "vitest";
import { MemoryEngine, WriteBatch } from "#engine";
import { CRAMPED, effectsOf, PARTITION_ID, TestPartition } from "#fixtures/partition";
import { command, invoke, local, objectTarget, output, PIN } from "#fixtures/partition-commands";
import type { PartitionStore } from "#runtime/partition-store/index";
import { TABLES, tablePrefix } from "#runtime/partition-store/keys";
import { putPartitionMarker } from "#runtime/partition-store/metadata/marker";

const id = local("one");
const KEY = "/Object/k";
const FREE_KEY = "/Object/free";
const REPLY = { kind: "done" } as const;
const MUTATION = {
  serviceType: "virtual-object",
  service: "Object",
  key: "k",
  scope: undefined,
  expectedVersion: undefined,
  waiter: undefined,
  state: [],
} as const;
const WAITING = { kind: "mutation", mutation: MUTATION } as const;
const ENTRY = { type: 1, body: new Uint8Array(0), appendedAtMs: 0 };
const EVENT = {
  afterJournalEntryIndex: 0,
  appendedAtMs: 0,
  event: { kind: "suspended", awaiting: { kind: "signal", signal: "go" } },
} as never;

/** A partition with one invocation, which has applied one record. */
async function partitionWithOne(limits = CRAMPED): Promise<TestPartition> {
  const partition = await TestPartition.open(limits);
  await partition.apply(invoke(id, { target: objectTarget() }));
  await partition.store.objects.preload([FREE_KEY]);
  return partition;
}

/** Loads what the question needs that is not in memory. */
function missing(store: PartitionStore, question: () => unknown): () => Promise<void> {
  try {
    question();
  } catch (error) {
    const found = store.missingOf(error);
    if (found !== undefined) return () => found.load();
  }
  throw new Error("It is in memory");
}

describe("a promise of the tables", () => {
  test.each<[string, (store: PartitionStore) => void]>([
    [
      `a journal grows at its end (partition 3, journal ${id})`,
      (store) => store.journals.append(id, 7, ENTRY),
    ],
    [
      `a journal is created where there is none (partition 3, journal ${id})`,
      (store) => store.journals.create(id),
    ],
    [
      `no invocation waits for a key that is free (partition 3, instance ${KEY})`,
      (store) => {
        store.objects.addInboxItem(KEY, store.nextSequence(), WAITING);
        store.objects.setLock(KEY, undefined);
      },
    ],
    [
      `who waits for a key waits for its owner (partition 3, instance ${FREE_KEY})`,
      (store) => store.objects.addInboxItem(FREE_KEY, store.nextSequence(), WAITING),
    ],
    [
      "a row gets its number when it is added (partition 3, sequence 9)",
      (store) => store.objects.addInboxItem(KEY, 9, WAITING),
    ],
    [
      `a row is added where there is none (partition 3, event ${id}/0)`,
      (store) => {
        store.journals.appendEvent(id, 0, EVENT);
        store.journals.appendEvent(id, 0, EVENT);
      },
    ],
    [
      "only what was sent can have arrived (partition 3, sequence 1)",
      (store) => store.outbox.truncate(1),
    ],
    [
      "a page of sinks is there until it is answered (partition 3, sequence 1)",
      (store) => {
        store.sinkPages.add(store.nextSequence(), []);
        store.sinkPages.delete(1);
        store.sinkPages.get(1);
      },
    ],
    [
      "answers are kept in the order of their records (partition 3, request 4)",
      (store) => {
        store.replies.add(4, { deduplicationId: "a", timeMs: 0, reply: REPLY });
        store.replies.add(4, { deduplicationId: "b", timeMs: 0, reply: REPLY });
      },
    ],
    [
      "a request is answered by one record (partition 3, request a)",
      (store) => {
        store.replies.add(4, { deduplicationId: "a", timeMs: 0, reply: REPLY });
        store.replies.add(5, { deduplicationId: "a", timeMs: 0, reply: REPLY });
      },
    ],
    [
      "records are applied once and in their order (partition 3, record 1)",
      (store) => store.commitRecord(1),
    ],
    ["the log only goes forward (partition 3, record 0)", (store) => store.advance(0)],
    [
      "what is written is the state after a record (partition 3, record 1)",
      (store) => {
        store.nextSequence();
        store.collect(new WriteBatch());
      },
    ],
    [
      "one write of a partition is under way at a time (partition 3, record 1)",
      (store) => {
        store.collect(new WriteBatch());
        store.collect(new WriteBatch());
      },
    ],
    [
      "only records change the tables (partition 3, record 1)",
      (store) => void store.read((state) => state.nextSequence()),
    ],
  ])("%s", async (message, violate) => {
    const { store } = await partitionWithOne();
    expect(() => violate(store)).toThrow(`Broken invariant: ${message}`);
  });

  test("a journal is stored without gaps", async () => {
    const partition = await partitionWithOne();
    await partition.attempt(id, PIN, output());
    await partition.flush();
    await partition.attempt(id, output());
    await partition.flush();
    const journals = tablePrefix(PARTITION_ID, TABLES.journal);
    const [row] = await partition.engine.scan({ start: journals, end: new Uint8Array(0) });
    const batch = new WriteBatch();
    batch.delete(row?.key as Uint8Array);
    await partition.engine.write(batch);

    const reopened = await partition.crash();
    const message = `a journal is stored without gaps (partition 3, journal ${id})`;
    await expect(reopened.journal(id)).rejects.toThrow(message);
  });

  test("tables are whole when they are opened", async () => {
    const engine = new MemoryEngine();
    const batch = new WriteBatch();
    putPartitionMarker(batch, PARTITION_ID, { isRestoring: true, replicaId: 1, rollbacks: [] });
    await engine.write(batch);
    const message = "tables are whole when they are opened (partition 3)";
    await expect(TestPartition.open(CRAMPED, engine)).rejects.toThrow(message);
  });
});

describe("a journal that is removed while it is read", () => {
  test.each([
    ["before it is written", false],
    ["while that is written", true],
  ])("is gone %s", async (_when, isCollected) => {
    const partition = await partitionWithOne();
    await partition.flush();
    const { store } = await partition.crash();
    const load = missing(store, () => store.journals.view(id));
    store.journals.delete(id, 1);
    store.commitRecord(2);
    if (isCollected) store.collect(new WriteBatch());
    await load();
    expect(store.journals.view(id).entries).toEqual([]);
  });
});

describe("a handler that asks for the same sleep twice", () => {
  test("leaves no timer behind, whenever the tables were written", async () => {
    const sleep = command({ kind: "sleep", wakeUpTimeMs: 2_000_000, completionId: 1 });
    for (const isWritten of [true, false]) {
      const partition = await partitionWithOne();
      const effects = await partition.attempt(id, PIN, sleep);
      if (isWritten) await partition.flush();
      await partition.attempt(id, sleep);
      const timers = effectsOf(effects, "set-timer").map(({ timer }) => timer);
      await partition.apply({ kind: "fire-timers", timers });
      expect(await (await partition.tables()).timers(undefined, 10)).toEqual([]);
    }
  });
});
