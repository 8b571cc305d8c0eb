import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import type { Entry } from "#raft";
import { EntryCache } from "../../../../cluster/log-store/entry-cache.ts";

test("the memory of a dropped entry is free at once, while newer entries stay", async () => {
  const cache = new EntryCache();
  const payloads = [1, 2, 3].map((index) => {
    const data = new Uint8Array(1_000);
    cache.push({ index, term: 1, data } as Entry);
    return new WeakRef(data);
  });

  cache.shrink(2, 0);
  await nextTurn();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();

  expect(payloads.map((each) => each.deref()?.length)).toEqual([undefined, undefined, 1_000]);
  expect([1, 2, 3].map((index) => cache.get(index)?.index)).toEqual([undefined, undefined, 3]);
});

test("small entries count with the large buffers that they keep alive, each buffer once", () => {
  const cache = new EntryCache();
  for (const first of [1, 3, 5]) {
    const data = new Uint8Array(400_000).subarray(0, 10);
    for (const index of [first, first + 1]) cache.push({ index, term: 1, data } as Entry);
  }
  expect(cache.bytes).toBe(300_000);

  cache.truncateFrom(4);
  expect(cache.bytes).toBe(200_000);

  cache.shrink(3, 150_000);
  expect([1, 2, 3].map((index) => cache.get(index)?.index)).toEqual([undefined, undefined, 3]);
});
