import { describe, expect, test, vi } from "vitest";
import { isStoreFailure, type KeyValueReader, MemoryEngine, WriteBatch, watchReads } from "#engine";
import { stub } from "../../stub.ts";

const KEY = Uint8Array.of(1);
const ALL = { start: KEY, end: Uint8Array.of(9) };
const ERROR = new Error("a reason that nobody has listed");

const firstOf = (rows: AsyncIterable<unknown>) => rows[Symbol.asyncIterator]().next();

function failingStore() {
  const [fail, end, onFailure] = [() => Promise.reject(ERROR), async () => undefined, vi.fn()];
  const iterate = () => ({ [Symbol.asyncIterator]: () => ({ next: fail }) });
  const reader = { get: fail, getMany: fail, scan: fail, iterate, release: end, close: end };
  const engine = watchReads(stub({ ...reader, snapshot: () => reader }), onFailure);
  return { engine, snapshot: engine.snapshot(), onFailure };
}

describe.each<[string, (reader: KeyValueReader) => Promise<unknown>]>([
  ["get", (reader) => reader.get(KEY)],
  ["getMany", (reader) => reader.getMany([KEY])],
  ["scan", (reader) => reader.scan(ALL)],
  ["iterate", (reader) => firstOf(reader.iterate(ALL))],
])("a failed %s", (_, read) => {
  test.each(["engine", "snapshot"] as const)("of the %s is reported once", async (name) => {
    const store = failingStore();

    await expect(read(store[name])).rejects.toSatisfy(isStoreFailure);
    expect(store.onFailure.mock.calls).toMatchObject([[{ message: ERROR.message, cause: ERROR }]]);
  });

  test("is no damage after a release or a close", async () => {
    const { engine, snapshot, onFailure } = failingStore();
    const unreleased = engine.snapshot();

    await snapshot.release();
    await expect(read(snapshot)).rejects.toBe(ERROR);
    await engine.close();
    for (const reader of [engine, unreleased]) await expect(read(reader)).rejects.toBe(ERROR);
    expect(onFailure).not.toHaveBeenCalled();
  });
});

test("an error of the code that iterates ends the iteration, and is no damage", async () => {
  const [inner, batch, onFailure] = [new MemoryEngine(), new WriteBatch(), vi.fn()];
  for (const key of [KEY, Uint8Array.of(2)]) batch.put(key, key);
  await inner.write(batch);
  const rows = inner.iterate(ALL);
  const engine = watchReads(stub({ iterate: () => rows }), onFailure);
  const consume = async () => {
    for await (const _ of engine.iterate(ALL)) throw ERROR;
  };

  await expect(consume()).rejects.toBe(ERROR);
  expect([await firstOf(rows), onFailure.mock.calls]).toEqual([{ done: true }, []]);
});
