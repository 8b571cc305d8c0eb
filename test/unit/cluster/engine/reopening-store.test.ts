import { Readable } from "node:stream";
import { expect, test, vi } from "vitest";
import {
  type KeyRange,
  MemoryEngine,
  type ReadOnlyStore,
  type ScanOptions,
  WriteBatch,
} from "#engine";
import {
  openDespiteDeletions,
  ReopeningStore,
} from "../../../../cluster/engine/reopening-store.ts";
import { stub } from "../../stub.ts";

const MISSING = new Error("000009.blob: No such file or directory");
const KEY = Uint8Array.of(1);

/** The first views fail: a read immediately, and an iteration after some rows. */
async function start(failingViews: number, error = MISSING, rowsPerView = 0) {
  const [engine, batch] = [new MemoryEngine(), new WriteBatch()];
  for (let key = 0; key < 9; key++) batch.put(Uint8Array.of(key), KEY);
  await engine.write(batch);
  const closed: number[] = [];
  let count = 0;
  const open = vi.fn(async () => {
    const view = count++;
    return stub<ReadOnlyStore>({
      get: async () => (view < failingViews ? Promise.reject(error) : KEY),
      async *iterate(range: KeyRange, options: ScanOptions) {
        for (const [at, row] of (await engine.scan(range, options)).entries()) {
          if (view < failingViews && at === rowsPerView) throw error;
          yield row;
        }
      },
      close: async () => closed.push(view),
    });
  });
  const store = new ReopeningStore(await open(), open);
  const walk = (options = {}) =>
    Readable.from(store.iterate({ start: KEY, end: Uint8Array.of(8) }, options))
      .map(({ key }) => key[0])
      .toArray();
  return { store, open, closed, walk };
}

test.each([
  [0, MISSING, "fulfilled", []],
  [3, MISSING, "fulfilled", [0, 1, 2]],
  [4, MISSING, "rejected", [0, 1, 2]],
  [1, new Error("000009.sst: No such file"), "rejected", []],
])("a read that fails in %i views with %s is %s", async (views, error, status, closed) => {
  const [reader, walker] = [await start(views, error), await start(views, error)];

  expect(await Promise.allSettled([reader.store.get(KEY), walker.walk()])).toMatchObject([
    { status },
    { status },
  ]);
  expect([reader.closed, walker.closed]).toEqual([closed, closed]);
});

test.each([
  [{}, [1, 2, 3, 4, 5, 6, 7]],
  [{ reverse: true }, [7, 6, 5, 4, 3, 2, 1]],
  [{ limit: 3 }, [1, 2, 3]],
])(
  "an iteration with %j continues for as long as each view yields a row",
  async (options, keys) => {
    const { walk } = await start(20, MISSING, 1);

    expect(await walk(options)).toEqual(keys);
  },
);

test("concurrent reads share one new view, and each view is closed once", async () => {
  const { store, closed } = await start(1);

  expect(await Promise.all([store.get(KEY), store.get(KEY)])).toEqual([KEY, KEY]);
  await store.close();
  expect(closed).toEqual([0, 1]);
});

test("a failure to reopen fails the read, but not the closing", async () => {
  const { store, open } = await start(1);
  open.mockRejectedValue(new Error("EMFILE"));

  await expect(store.get(KEY)).rejects.toThrow("EMFILE");
  await expect(store.close()).resolves.toBeUndefined();
});

test.each([
  ["while stat a file for size: /data/db/000136.log: No such file or directory", 9, 10, "open"],
  ["No such file or directory: While open a file for random read: /db/000041.sst", 1, 2, "open"],
  ["while stat a file for size: /data/db/000136.log: No such file or directory", 10, 10, "failed"],
  ["While opening a file for sequentially reading: /db/CURRENT: No such file", 1, 1, "failed"],
  ["block checksum mismatch in /data/db/000028.sst", 1, 1, "failed"],
])("an open that meets %s %i times is made %i times", async (text, failures, count, outcome) => {
  const open = vi.fn(async () => {
    if (open.mock.calls.length <= failures) throw new Error(text);
    return stub<ReadOnlyStore>({});
  });

  const opened = openDespiteDeletions(open, () => []).then(() => "open");

  expect(await opened.catch(({ message }) => message === text && "failed")).toBe(outcome);
  expect(open).toHaveBeenCalledTimes(count);
});

test("a reader whose write-ahead log has gone during its open is closed and replaced", async () => {
  const listings = [["7.log", "5.sst"], ["8.log"], ["8.log", "6.sst"], ["8.log", "9.log"]];
  const closed: number[] = [];
  let count = 0;
  const open = async () => {
    const number = ++count;
    return stub<ReadOnlyStore>({ close: async () => void closed.push(number) });
  };

  await openDespiteDeletions(open, () => listings.shift() ?? []);

  expect([count, closed]).toEqual([2, [1]]);
});

test.each([
  ["every open meets a flush", (count: number) => [`${count}.log`], "has flushed whenever", 10],
  [
    "the folder cannot be listed again",
    (count: number) => (count === 0 ? [] : expect.fail("EIO")),
    "EIO",
    1,
  ],
])("no reader stays open if %s", async (_, list, message, opens) => {
  const close = vi.fn(async () => undefined);
  const open = vi.fn(async () => stub<ReadOnlyStore>({ close }));
  let count = 0;

  await expect(openDespiteDeletions(open, () => list(count++))).rejects.toThrow(message);

  expect([open.mock.calls.length, close.mock.calls.length]).toEqual([opens, opens]);
});
