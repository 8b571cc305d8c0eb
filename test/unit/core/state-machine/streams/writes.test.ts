// Method: batches of clients are applied to a real store whose caches hold nothing.
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { type StreamOffset, type StreamSuccess, streamIdOf } from "#core/model/index";
import { CRAMPED, TestPartition } from "#fixtures/partition";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import {
  appendOf,
  BOUNDS,
  CHAT,
  configureOf,
  createOf,
  messagesOf,
} from "#fixtures/stream-commands";
import { StreamPartition } from "#fixtures/stream-partition";

let streams: StreamPartition;
beforeEach(async () => {
  streams = new StreamPartition(await TestPartition.open(CRAMPED));
});
afterEach(() => assertPartitionInvariants(streams.partition));

const by = (id: string, epoch: number, sequence: number, closes = false) =>
  appendOf([`${id}${epoch}.${sequence}`], { producer: { id, epoch, sequence }, closes });
const refused = (code: string, more = {}) => ({ kind: "refused", code, ...more });
const NEW = { kind: "done", isNew: true };
const OLD = { kind: "done", isNew: false };

async function endAfter(...values: unknown[]): Promise<StreamOffset> {
  return ((await streams.write(appendOf(values))) as StreamSuccess).end;
}

test("a stream is created once, and only with the same settings", async () => {
  const same = { ttlMs: 50, messages: messagesOf([1]) };
  const outcomes = await streams.batch([
    appendOf([0]),
    createOf(same),
    createOf({ ...same, contentType: "Application/JSON; charset=utf-8" }),
    createOf({ ...same, contentType: "text/plain" }),
    createOf({ ...same, ttlMs: 51 }),
    createOf({ ...same, closes: true }),
    appendOf([2], { contentType: "text/plain" }),
  ]);

  const conflicts = Array(4).fill(refused("STREAM_CONFLICT"));
  expect(outcomes).toMatchObject([refused("STREAM_NOT_FOUND"), NEW, OLD, ...conflicts]);
  expect(await streams.values("all")).toEqual([1]);
});

test("a producer appends once and in order, until a later epoch fences it", async () => {
  await streams.write(createOf());
  const steps = [
    [by("a", 0, 1), refused("STREAM_PRODUCER_GAP", { expected: 0 })],
    [by("a", 0, 0), NEW],
    [by("a", 0, 1), NEW],
    [by("a", 0, 0), { ...OLD, sequence: 1 }],
    [by("a", 0, 3), refused("STREAM_PRODUCER_GAP", { expected: 2 })],
    [by("a", 1, 1), refused("INVALID_ARGUMENT")],
    [by("a", 1, 0), NEW],
    [by("a", 0, 2), refused("STREAM_PRODUCER_FENCED", { expected: 1 })],
    [by("b", 0, 0), NEW],
    [by("c", 0, 0), NEW],
    [by("d", 0, 0), refused("STREAM_FULL", { message: expect.stringContaining("max-producers") })],
    [by("c", 0, 1, true), { ...NEW, isClosed: true }],
    [by("c", 0, 1, true), { ...OLD, isClosed: true }],
    [by("c", 0, 2), refused("STREAM_CLOSED")],
    [appendOf([], { closes: true }), { ...OLD, isClosed: true }],
  ] as const;

  for (const [write, outcome] of steps) {
    expect(await streams.write(write)).toMatchObject(outcome);
    await streams.partition.flush();
  }

  const values = ["a0.0", "a0.1", "a1.0", "b0.0", "c0.0", "c0.1"];
  expect(await streams.page("all")).toMatchObject({ values, isAtEnd: true });
});

test("Stream-Seq has to grow as a text", async () => {
  const writes = ["10", "9", "9", "10"].map((order) => appendOf([order], { order }));

  await streams.batch([createOf(), ...writes]);

  expect(await streams.values("all")).toEqual(["10", "9"]);
});

test("a stream takes its last byte, and refuses the next by the name of the setting", async () => {
  streams.bounds = { ...BOUNDS, bytesMax: 4 };
  const full = refused("STREAM_FULL", { message: expect.stringContaining("max-stream-size") });
  const writes = [
    createOf({ messages: messagesOf([12345]) }),
    createOf(),
    appendOf([1234]),
    appendOf([5]),
  ];

  expect(await streams.batch(writes)).toMatchObject([full, NEW, NEW, full]);
});

describe("a batch", () => {
  test("that comes again gets its first answer, also after a restart", async () => {
    const writes = [createOf(), appendOf([1])];
    const first = await streams.batch(writes, 5);
    await streams.partition.flush();
    streams.partition = await streams.partition.crash(CRAMPED);
    await streams.batch([appendOf([2])], 5, "another node");

    expect(await streams.batch(writes, 5)).toEqual(first);
    expect(await streams.values("all")).toEqual([1, 2]);
  });

  test("that a later one has overtaken changes nothing", async () => {
    await streams.batch([createOf(), appendOf([2])], 2);

    expect(await streams.batch([appendOf([1])], 1)).toEqual([]);
    expect(await streams.values("all")).toEqual([2]);
  });

  test("of a new node makes the partition forget those that have long been silent", async () => {
    for (const sender of ["old", "recent", "new"]) {
      await streams.batch([], 1, sender);
      await streams.pass(400_000);
    }

    expect([...streams.partition.store.streams.senders().keys()]).toEqual(["recent", "new"]);
  });
});

describe("a stream expires", () => {
  test.each([
    ["after the retention", {}, BOUNDS.retentionMs],
    ["a tenth later than its TTL", { ttlMs: 1_000 }, 1_100],
  ])("%s, counted from the last append", async (_name, expiry, lifeMs) => {
    await streams.write(createOf(expiry));
    await streams.pass(lifeMs - 1);
    await streams.write(appendOf([1]));
    await streams.pass(lifeMs - 1);
    expect(await streams.values("all")).toEqual([1]);

    await streams.pass(1);

    expect(await streams.head()).toBeUndefined();
  });

  test("at its time, whatever is appended, and also if its timer is late", async () => {
    await streams.write(createOf({ expiresAtMs: streams.partition.nowMs + 10 }));
    await streams.pass(9);
    await streams.write(appendOf([1]));
    streams.partition.nowMs++;

    expect(await streams.values("all")).toBe("STREAM_NOT_FOUND");
    expect(await streams.batch([createOf(), appendOf([2])])).toMatchObject([NEW, NEW]);
    await streams.pass(0);
    expect(await streams.values("all")).toEqual([2]);
  });

  test("later if a handler has read it, and earlier if its TTL is shortened", async () => {
    await streams.write(createOf({ ttlMs: 1_000, messages: messagesOf([1]) }));
    await streams.pass(1_000);
    await streams.call("a", { kind: "read", from: undefined });
    await streams.pass(1_000);
    expect(await streams.values("all")).toEqual([1]);

    await streams.call("a", configureOf({ ttlMs: 10 }));
    await streams.pass(11);

    expect(await streams.head()).toBeUndefined();
  });
});

describe("an offset is gone", () => {
  test("in a later stream of the same name, whether that is shorter or longer", async () => {
    await streams.write(createOf());
    const offsets = [await endAfter(1), await endAfter(2), await endAfter(3)];
    const born = (await streams.head())?.born;
    await streams.batch([{ kind: "delete" }, createOf(), appendOf([1]), appendOf([2])]);

    for (const from of offsets)
      expect(await streams.values("all", from)).toBe("STREAM_OFFSET_GONE");
    expect(await streams.page("all", { born })).toMatchObject(refused("STREAM_OFFSET_GONE"));
  });

  test("once max_bytes has trimmed it, and such a stream never becomes full", async () => {
    streams.bounds = { ...BOUNDS, bytesMax: 640 };
    await streams.call("a", configureOf({ keptBytes: 320 }));
    const first = await endAfter(1_000);
    const values = Array.from({ length: 500 }, (_, i) => 1_001 + i);
    await streams.batch(values.map((value) => appendOf([value])));

    expect(await streams.values("all", first)).toBe("STREAM_OFFSET_GONE");
    expect(await streams.values("all")).toEqual(values.slice(-81));
  });
});

test("a reader that waits for the disk gets nothing of a stream that is replaced meanwhile", async () => {
  await streams.batch([createOf(), appendOf(["old"]), appendOf(["older"])]);
  await streams.partition.flush();
  const { store } = streams.partition;
  await streams.head();
  const question = store.streams.reader(streamIdOf(CHAT), (_head, fetch) =>
    fetch({ from: 0, to: 2, bytesMax: 100 }).map(({ data }) => `${Buffer.from(data)}`),
  );
  let missing: ReturnType<typeof store.missingOf>;
  try {
    question();
  } catch (error) {
    missing = store.missingOf(error);
  }
  expect(missing).toBeDefined();
  await missing?.load();

  await streams.batch([{ kind: "delete" }, createOf(), appendOf([1]), appendOf([2])]);
  await streams.partition.flush();

  expect(await store.readStored(question)).toEqual(["1", "2"]);
});
