// Whether a cluster still works whose snapshots are restored, told by its sign of life.
import { beforeEach, expect, test } from "vitest";
import { HeartbeatFileWriter, isSourceClusterAlive } from "#backup/snapshots/heartbeat";
import type { ScheduledCall } from "#base/clock";
import { MemoryStore } from "./memory-store.ts";

const START_MS = Date.parse("2026-01-01T00:00:00Z");
const MINUTE = 60_000;

let store: MemoryStore;
let nowMs: number;
let calls: { atMs: number; run: () => void }[];

beforeEach(() => {
  store = new MemoryStore();
  nowMs = START_MS;
  calls = [];
});

const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };

const scheduler = {
  after(delayMs: number, run: () => void): ScheduledCall {
    const call = { atMs: nowMs + delayMs, run };
    calls.push(call);
    return {
      cancel: () => {
        calls = calls.filter((other) => other !== call);
      },
    };
  },
};

/** Lets time go on, from one call to the next, until something has an answer. */
async function played<T>(answer: Promise<T>): Promise<T> {
  let isOver = false;
  void answer.finally(() => {
    isOver = true;
  });
  for (;;) {
    for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setImmediate(resolve));
    if (isOver) return answer;
    calls.sort((left, right) => left.atMs - right.atMs);
    const next = calls.shift();
    if (next === undefined) throw new Error("Nothing would ever happen");
    nowMs = next.atMs;
    next.run();
  }
}

function heartbeatOf({ isWriting = true, hasFolder = true } = {}): HeartbeatFileWriter {
  const folder = async () => (hasFolder ? store : undefined);
  return new HeartbeatFileWriter({ clock, scheduler, folder, isWriting: () => isWriting });
}

const look = () => played(isSourceClusterAlive(store, { clock, scheduler }));

test("a cluster that goes on is noticed", async () => {
  const heartbeat = heartbeatOf();
  heartbeat.start();
  await heartbeat.announce();

  expect(await look()).toBe(true);

  await played(heartbeat.close());
});

test("one that was killed a moment ago is watched for half a minute, and taken for gone", async () => {
  await heartbeatOf().announce();

  expect(await look()).toBe(false);
  expect(nowMs - START_MS).toBeGreaterThanOrEqual(MINUTE / 2);
});

test("nobody waits for one that was killed long ago, has stopped, or never said anything", async () => {
  expect(await look()).toBe(false);
  const heartbeat = heartbeatOf();
  await heartbeat.announce();
  await played(heartbeat.close());
  expect(store.keys()).toEqual([]);
  expect(await look()).toBe(false);
  expect(nowMs).toBe(START_MS);

  await heartbeatOf().announce();
  nowMs += 16 * MINUTE;

  expect(await look()).toBe(false);
  expect(nowMs).toBe(START_MS + 16 * MINUTE);
});

test("a node that stops while others go on leaves the sign of life alone", async () => {
  await heartbeatOf().announce();

  await played(heartbeatOf({ isWriting: false }).close());

  expect(store.keys()).toEqual(["alive.json"]);
});

test("a cluster that has exported nothing writes nothing", async () => {
  const heartbeat = heartbeatOf({ hasFolder: false });

  await heartbeat.announce();

  expect(store.keys()).toEqual([]);
});
