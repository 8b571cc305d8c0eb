import { expect, test } from "vitest";
import { StreamBatchPacer } from "#runtime/streams/batch-pace";

/** A node on which each stream has a queue of its own. */
function createNode() {
  let nowMs = 0;
  const deferred: (() => void)[] = [];
  const timers = new Set<{ readonly atMs: number; run(): void }>();
  const pacer = new StreamBatchPacer({
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
    scheduler: {
      after(delayMs, run) {
        const timer = { atMs: nowMs + delayMs, run };
        timers.add(timer);
        return { cancel: () => void timers.delete(timer) };
      },
    },
    defer: (run) => void deferred.push(run),
  });
  /** The times at which writes were sent, and how long each has waited. */
  const sent: { readonly atMs: number; readonly waitedMs: number }[] = [];
  return {
    sent,
    write(stream: number, onConfirmed?: () => void) {
      const startMs = nowMs;
      pacer.noteWrite(`${stream}`);
      pacer.schedule(() => {
        sent.push({ atMs: nowMs, waitedMs: nowMs - startMs });
        pacer.noteConfirmed(`${stream}`);
        onConfirmed?.();
      });
    },
    /** Ends the turn of the event loop, and lets time pass. */
    pass(durationMs: number) {
      for (const run of deferred.splice(0)) run();
      nowMs += durationMs;
      for (const timer of timers) if (timer.atMs <= nowMs && timers.delete(timer)) timer.run();
    },
  };
}

/** Writes to the streams in turn, and describes the second of two seconds. */
function writeSteadily(streams: number, writesPerMs: number) {
  const node = createNode();
  for (let count = 0; count < 2_000 * writesPerMs; node.pass(1)) {
    for (let i = 0; i < writesPerMs; i++) node.write(count++ % streams);
  }
  const late = node.sent.filter(({ atMs }) => atMs >= 1_000 && atMs < 2_000);
  return {
    logWrites: new Set(late.map(({ atMs }) => atMs)).size,
    waitMsMax: Math.max(...late.map(({ waitedMs }) => waitedMs)),
  };
}

test("a few producers never wait, however fast they write", () => {
  expect(writeSteadily(15, 5)).toEqual({ logWrites: 1_000, waitMsMax: 0 });
});

test("the tokens of many streams share a log write every 10 ms", () => {
  expect(writeSteadily(50, 1)).toEqual({ logWrites: 100, waitMsMax: 10 });
});

test("many fast producers do not wait for the time to pass", () => {
  expect(writeSteadily(64, 32)).toEqual({ logWrites: 1_000, waitMsMax: 0 });
  expect(writeSteadily(64, 16)).toEqual({ logWrites: 500, waitMsMax: 1 });
});

/** Counts the writes that a producer makes in 2 s if it waits for each confirmation. */
function countWritesInTurn(streams: number, otherWritesPerSecond: number, producers = 1): number {
  const node = createNode();
  let [count, waiting] = [0, 0];
  for (let ms = 0; ms < 2_000; ms++, node.pass(1)) {
    if ((ms * otherWritesPerSecond) % 1_000 < otherWritesPerSecond) node.write(-1 - (ms % 97));
    for (; waiting < producers; waiting++) node.write(count++ % streams, () => waiting--);
  }
  return count / producers;
}

test("a producer that waits for each confirmation keeps its pace beside many streams", () => {
  expect(countWritesInTurn(1, 1_000)).toBe(2_000);
});

test("producers that write to many streams in turn keep their pace on a quiet node", () => {
  expect(countWritesInTurn(40, 0)).toBeGreaterThan(1_900);
  expect(countWritesInTurn(40, 100)).toBeGreaterThan(1_900);
  expect(countWritesInTurn(40, 200)).toBeGreaterThan(1_800);
  expect(countWritesInTurn(80, 0, 8)).toBeGreaterThan(1_900);
});

test("a write after a pause leaves at once, and no write is sent twice", () => {
  const node = createNode();
  for (let stream = 0; stream < 400; node.pass(1)) node.write(stream++);
  node.pass(500);
  node.write(0);
  node.pass(1);

  expect(node.sent).toHaveLength(401);
  expect(node.sent.at(-1)).toEqual({ atMs: 900, waitedMs: 0 });
});
