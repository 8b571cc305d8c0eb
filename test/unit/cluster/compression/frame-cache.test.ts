import { expect, test } from "vitest";
import { FrameCache } from "../../../../cluster/compression/frame-cache.ts";

test.each([
  [[6, 4], "111111,2222"],
  [[6, 4, 1], ",2222,3"],
  [[6, 3, 6], ",222,333333"],
  [[6, 3, 7], ",,3333333"],
])("of frames with %j bytes, a ring of 10 keeps %s", (lengths, kept) => {
  const cache = new FrameCache(10);

  for (const [at, length] of lengths.entries()) {
    cache.add(`${at}`, new Uint8Array(length).fill(at + 1));
    cache.add(`${at}`, new Uint8Array(length));
  }

  expect(lengths.map((_, at) => cache.get(`${at}`)?.join("")).join()).toBe(kept);
});

test("the cache keeps 4,096 frames at most", () => {
  const cache = new FrameCache(10);

  for (let at = 0; at <= 4_096; at++) cache.add(`${at}`, new Uint8Array(0));

  expect([cache.get("0"), cache.get("1")]).toEqual([undefined, new Uint8Array(0)]);
});
