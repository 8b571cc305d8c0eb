import { Readable } from "node:stream";
import { expect, test, vi } from "vitest";
import {
  type KeyValueEngine,
  type KeyValueReader,
  MemoryEngine,
  WriteBatch,
  withCompression,
} from "#engine";
import { withDecompression } from "../../../../cluster/engine/compressing-engine.ts";
import { stub } from "../../stub.ts";

const EMPTY = new Uint8Array(0);
const ALL = { start: EMPTY, end: EMPTY };
const key = (number: number) => Uint8Array.of(number);

function put(engine: KeyValueEngine, values: readonly Uint8Array[], batch = new WriteBatch()) {
  for (const [at, value] of values.entries()) batch.put(key(at), value);
  return engine.write(batch);
}

async function start(lengths: readonly number[], mayCompress = true) {
  const [inner, pause] = [new MemoryEngine(), vi.fn(async () => undefined)];
  const engine = await withCompression(inner, () => mayCompress, pause);
  await put(
    engine,
    lengths.map((length) => new Uint8Array(length)),
  );
  return { inner, engine, pause };
}

async function lengthsOf(reader: KeyValueReader, range = ALL, bytesMax = Infinity) {
  return (await reader.scan(range, { bytesMax })).map(({ value }) => value.length);
}

test.each([
  [8_191, true, false],
  [8_192, true, true],
  [8_192, false, false],
])("%i bytes, if the format's consent is %s, are compressed: %s", async (length, may, are) => {
  const { inner, engine, pause } = await start([length, 20], may);
  const stored = await lengthsOf(inner);

  expect([stored[0], stored.includes(length)]).toEqual(are ? [16, false] : [length, true]);
  const reopened = [
    await withCompression(inner, () => false),
    await withDecompression(inner, pause),
  ];
  for (const reader of [engine, engine.snapshot(), ...reopened]) {
    const values = [
      await reader.get(key(0)),
      await reader.get(key(9)),
      ...(await reader.getMany([key(9), key(0)])),
    ];
    expect(values.map((value) => value?.length)).toEqual([length, undefined, undefined, length]);
    expect(await lengthsOf(reader)).toEqual([length, 20]);
    expect(await lengthsOf(reader, { start: key(1), end: EMPTY })).toEqual([20]);
  }
});

test("a later batch keeps its deletions, and does not repeat the mark", async () => {
  const { inner, engine } = await start([9_000, 1, 2, 3, 4, 5]);
  const [batch, write] = [new WriteBatch(), vi.spyOn(inner, "write")];
  batch.delete(key(1));
  batch.deleteRange(key(3), key(5));

  await put(engine, [new Uint8Array(9_001)], batch);

  expect([await lengthsOf(engine), write.mock.lastCall?.[0].count]).toEqual([[9_001, 2, 5], 3]);
});

test("a value that only resembles a compressed one is returned as it is", async () => {
  const { inner, engine } = await start([9_000]);
  const stored = (await inner.get(key(0))) as Uint8Array;
  const flipped = [0, 15].map((at) => stored.map((byte, i) => (i === at ? byte ^ 1 : byte)));

  await put(engine, [stored.subarray(0, 16), ...flipped]);

  expect(await lengthsOf(engine)).toEqual([16, stored.length, stored.length]);
});

test.each([
  [9_000, 1],
  [9_001, 3],
  [18_005, 3],
  [18_006, 4],
])("a page of %i bytes ends with a decompressed row, after %i rows", async (bytesMax, count) => {
  const { engine } = await start([9_000, 5, 9_000, 9_000]);

  expect(await lengthsOf(engine, ALL, bytesMax)).toHaveLength(count);
});

test("every kind of read pauses after 1 MiB", async () => {
  const { engine, pause } = await start([2 ** 20 - 9_000, 9_000, 1]);

  await engine.getMany([0, 1, 2].map(key));
  await engine.snapshot().scan(ALL);
  const rows = await Readable.from(engine.iterate(ALL)).toArray();

  expect([rows.length, pause.mock.calls.length]).toEqual([3, 3]);
});

test("the engine passes on a compaction, and whether it is full", async () => {
  const { inner, engine } = await start([]);
  expect(engine.isFull).toBe(false);

  const { compact } = Object.assign(inner, { isFull: true, compact: vi.fn() });
  await engine.compact?.();

  expect([engine.isFull, compact.mock.calls.length]).toEqual([true, 1]);
});

test("a store whose mark cannot be read is closed", async () => {
  const store = { get: () => Promise.reject(new Error("bad block")), close: vi.fn() };

  await expect(withCompression(stub(store), () => true)).rejects.toThrow("bad block");
  expect(store.close).toHaveBeenCalledOnce();
});
