// Many pages with the same question cost what one costs.
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { LongPollCache, type LongPollClient } from "#api/admin/views/live-responses";
import type { InvocationId } from "#core/model/index";
import { InvocationNotifier } from "#runtime/partition/changed-ids/invocation-notifier";

let feed: InvocationNotifier;
let live: LongPollCache;
let leaving: AbortController;
let value: number;
let madeCount: number;

const question = {
  name: "value",
  answer: async () => {
    madeCount++;
    return { as_of: new Date().toISOString(), indexing: null, value };
  },
};

beforeEach(() => {
  feed = new InvocationNotifier();
  live = new LongPollCache(feed);
  leaving = new AbortController();
  value = 1;
  madeCount = 0;
});

afterEach(() => leaving.abort());

const clientOf = (known: string, waitMs = 10_000): LongPollClient => {
  return { known, waitMs, signal: leaving.signal };
};
const change = () => feed.notify(["inv_1" as InvocationId], true);

test("all who wait get the next answer, which is made once, after a change", async () => {
  const { etag } = await live.answer(question, true);
  const waiting = Array.from({ length: 10 }, () => live.next(question, clientOf(etag)));
  value = 2;
  change();

  const answers = await Promise.all(waiting);

  expect(new Set(answers).size).toBe(1);
  expect(JSON.parse(Buffer.from(answers[0]?.bytes ?? "").toString())).toMatchObject({ value: 2 });
  expect(madeCount).toBe(2);
});

test("an answer with old counts is made again without a further change", async () => {
  const answer = async () => (madeCount++ === 0 ? { value: 1, renew_in_ms: 5 } : { value: 2 });
  const old = await live.answer({ name: "old", answer }, true);
  const next = await live.next({ name: "old", answer }, clientOf(old.etag));

  expect([old, next].map((each) => Buffer.from(each?.bytes ?? "").toString())).toEqual([
    '{"value":1}',
    '{"value":2}',
  ]);
});

test("who comes later gets what others have, until something changes", async () => {
  const first = await live.answer(question, true);
  value = 2;
  expect(await live.answer(question, true)).toBe(first);
  change();
  const { bytes } = await live.answer(question, true);
  expect(JSON.parse(Buffer.from(bytes).toString())).toMatchObject({ value: 2 });
  expect(madeCount).toBe(2);
});

test("what a client knows is no answer, whatever the time is", async () => {
  const { etag } = await live.answer(question, true);
  expect((await live.answer(question, true)).etag).toBe(etag);
  change();
  expect(await live.next(question, clientOf(etag, 100))).toBeUndefined();
});

test("a client knows an answer whose name a proxy has changed", async () => {
  const { etag } = await live.answer(question, true);
  expect(etag).toMatch(/^W\/"[^"]+"$/);
  const strong = etag.slice(2);
  const names = [strong, `${strong.slice(0, -1)}-gzip"`, `"other", ${etag}`];
  change();
  for (const name of names) expect(await live.next(question, clientOf(name, 20))).toBeUndefined();
  expect(await live.next(question, clientOf('W/"other"'))).toMatchObject({ etag });
});

test("a client that waits briefly is not told that its old answer still holds", async () => {
  const { etag } = await live.answer(question, true);
  const others = live.next(question, clientOf(etag));
  await live.next(question, clientOf(etag, 1));
  value = 2;
  change();
  const found = await live.next(question, clientOf(etag, 1));
  expect(JSON.parse(Buffer.from(found?.bytes ?? "").toString())).toMatchObject({ value: 2 });
  await others;
});

test("an answer that nobody has asked for lately is made again before it is given", async () => {
  const { etag: old } = await live.answer(question, true);
  value = 2;
  change();
  const found = await live.next(question, clientOf(old));
  expect(JSON.parse(Buffer.from(found?.bytes ?? "").toString())).toMatchObject({ value: 2 });
  value = 3;
  change();
  // Of a copy that a browser has kept from another day.
  const other = { ...question, name: "other" };
  await live.answer(other, true);
  value = 4;
  change();
  const late = await live.next(other, clientOf('"kept"'));
  expect(JSON.parse(Buffer.from(late?.bytes ?? "").toString())).toMatchObject({ value: 4 });
});

test("clients whose time is over together are told after one count", async () => {
  const { etag } = await live.answer(question, true);
  await live.next(question, clientOf(etag, 1));
  const timeout = new AbortController();
  using _timeout = vi.spyOn(AbortSignal, "timeout").mockReturnValue(timeout.signal);
  change();
  const waiting = Array.from({ length: 10 }, () => live.next(question, clientOf(etag)));
  timeout.abort();
  expect(new Set(await Promise.all(waiting))).toEqual(new Set([undefined]));
  expect(madeCount).toBe(2);
});

test("an answer that was asked for without waiting is never an old one", async () => {
  const { etag } = await live.answer(question, true);
  const waiting = live.next(question, clientOf(etag));
  value = 3;
  const { bytes } = await live.answer(question, false);
  expect(JSON.parse(Buffer.from(bytes).toString())).toMatchObject({ value: 3 });
  change();
  expect((await waiting)?.bytes).toEqual(expect.anything());
});

test("a failure is told to those who wait", async () => {
  const failing = { name: "failing", answer: () => Promise.reject(new Error("no leader")) };
  await expect(live.next(failing, clientOf("old"))).rejects.toThrow("no leader");
});

test("nobody gets an older answer than the one that they have", async () => {
  const { etag: old } = await live.answer(question, true);
  await live.next(question, clientOf(old, 20));
  value = 2;
  const { etag } = await live.answer(question, false);

  const next = await live.next(question, clientOf(etag, 20));

  expect(next).toBeUndefined();
});

test("what was read before the answers were forgotten reaches nobody", async () => {
  const read = Promise.withResolvers<object>();
  const slow = { name: "slow", answer: async () => (value === 1 ? read.promise : { value }) };
  await live.answer(question, true);
  const underWay = live.answer(slow, true);
  value = 2;

  live.forget();
  read.resolve({ value: 1 });

  const answers = [await underWay, await live.answer(question, true)];
  const values = answers.map(({ bytes }) => JSON.parse(Buffer.from(bytes).toString()).value);
  expect(values).toEqual([2, 2]);
});
