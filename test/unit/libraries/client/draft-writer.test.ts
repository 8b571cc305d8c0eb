// Method: time is virtual, and `fetch` is a node that accepts every request after a round trip.
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { DraftWriter } from "#libraries/client/draft-writer";
import { cancelNodeTimers, countNodeTimers } from "../../../node-timers.ts";

const ROUND_TRIP_MS = 4;

let requests: { readonly atMs: number; readonly messages: unknown[] }[];
let writer: DraftWriter;

beforeEach(async () => {
  vi.useFakeTimers({ now: 0 });
  requests = [];
  vi.stubGlobal("fetch", async (url: string, { body }: { body: string }) => {
    if (url.endsWith("/draft")) {
      requests.push({ atMs: Date.now(), messages: JSON.parse(body) });
      await new Promise((resolve) => setTimeout(resolve, ROUND_TRIP_MS));
    }
    return { status: 200, headers: new Headers(), text: async () => '{"id":"1","path":"/draft"}' };
  });
  const ingress = { url: "http://node.invalid", remedy: "" };
  writer = new DraftWriter(ingress, new AbortController().signal, () => undefined);
  await writer.begin("/begin");
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

/** Appends the current time at an interval, and returns how long each message has waited. */
async function produce(count: number, intervalMs: number): Promise<number[]> {
  for (let i = 0; i < count; i++) {
    writer.append(Date.now());
    await vi.advanceTimersByTimeAsync(intervalMs);
  }
  await Promise.all([writer.flush(), vi.advanceTimersByTimeAsync(2 * ROUND_TRIP_MS)]);
  return requests.flatMap(({ atMs, messages }) => messages.map((each) => atMs - Number(each)));
}

test("50 tokens a second take 10 requests a second, and the first does not wait", async () => {
  const waitsMs = await produce(500, 20);

  expect(requests).toHaveLength(101);
  expect(waitsMs).toHaveLength(500);
  expect(waitsMs[0]).toBe(0);
  expect(Math.max(...waitsMs)).toBeLessThanOrEqual(100);
});

test("the messages of a slow producer do not wait", async () => {
  expect(await produce(3, 110)).toEqual([0, 0, 0]);
});

test("the first token leaves with the message that announces it, and a flush at once", async () => {
  cancelNodeTimers();
  writer.append("start");
  writer.append("a");
  await vi.advanceTimersByTimeAsync(20);
  writer.append("b");
  expect(countNodeTimers()).toBe(1);
  await Promise.all([writer.flush(), vi.advanceTimersByTimeAsync(ROUND_TRIP_MS)]);

  expect(requests).toEqual([
    { atMs: 0, messages: ["start", "a"] },
    { atMs: 20, messages: ["b"] },
  ]);
  expect(countNodeTimers()).toBe(0);
});

test("a megabyte takes two round trips, without a pause between them", async () => {
  for (let i = 0; i < 100; i++) writer.append("x".repeat(10_000));

  await vi.advanceTimersByTimeAsync(1_000);

  expect(requests.map(({ atMs }) => atMs)).toEqual([0, ROUND_TRIP_MS]);
});

test.each([
  ["429 for five minutes", Array(150).fill(429), 151, "sent"],
  [
    "429 for a minute, and then a restart",
    [...Array(30).fill(429), ...Array(14).fill(503)],
    45,
    "sent",
  ],
  ["429 for ever", Array(1_000).fill(429), 301, "failed"],
  ["503 for ever", Array(1_000).fill(503), 15, "failed"],
])("after %s, a batch is sent or fails", async (_, refusals, count, outcome) => {
  const fetch = vi.fn(async () => ({
    status: refusals.shift() ?? 204,
    headers: new Headers(),
    text: async () => "",
  }));
  vi.stubGlobal("fetch", fetch);

  writer.append("a");
  const flushed = writer.flush().then(
    () => "sent",
    () => "failed",
  );
  await vi.advanceTimersByTimeAsync(660_000);

  expect([fetch.mock.calls.length, await flushed]).toEqual([count, outcome]);
});

test("a run that has failed waits at most 30 s for a busy node", async () => {
  vi.stubGlobal("fetch", async () => new Response("", { status: 429 }));
  writer.append("a");
  await vi.advanceTimersByTimeAsync(60_000);
  expect(writer.signal.aborted).toBe(false);

  const flushed = writer.flushAfterFailure();
  await vi.advanceTimersByTimeAsync(30_000);

  expect(writer.signal.aborted).toBe(true);
  await flushed;
});
