// Method: a log on a simulated disk, each of whose operations takes 50 ms.
import { expect, test, vi } from "vitest";
import { LogStore } from "../../../../cluster/log-store/log-store.ts";
import { SimDisk } from "../../../simulation/sim-disk.ts";
import { surroundings } from "../fakes.ts";
import { TRIO } from "../repair/damaged-node.ts";

async function open() {
  const { world, options, logged } = surroundings();
  const [disk, onWritten] = [new SimDisk(world), vi.fn()];
  disk.faults.latencyMs = [50, 50];
  const store = await LogStore.open({
    ...options,
    directory: "log",
    disk: disk.mount(world.process()),
    segmentBytes: 4_096,
    onWritten,
    onDurable() {},
    onDiskFull() {},
    onFatal() {},
  });
  store.createGroup(0, TRIO);
  return { world, logged, disk, store, log: store.group(0), onWritten };
}

test("a probe writes only to an open, idle log, and its age and duration are known", async () => {
  const { world, logged, store, log, onWritten } = await open();
  expect(store.probe(log)).toBe(false);
  store.flush();
  await world.runFor(1_000);

  expect([store.writingMs, store.probe(log), store.probe(log)]).toEqual([0, true, false]);
  await world.runFor(30);
  expect(store.writingMs).toBe(30);
  await world.runFor(30);
  expect(onWritten.mock.lastCall).toMatchObject([{ durationMs: 50 }]);
  await world.settle(store.close());
  expect([store.probe(log), logged]).toEqual([false, []]);
});

test("a write that waits for space does not hang", async () => {
  const { world, logged, disk, store } = await open();
  disk.faults.isFull = true;

  store.flush();
  await world.runFor(5_000);

  expect([store.isWriting, store.writingMs]).toEqual([true, 0]);
  expect(logged).toEqual([expect.stringContaining("disk is full")]);
});

test("a log adds up what compression has saved", async () => {
  const { store, log } = await open();
  const entry = { term: 1, type: "normal", data: Buffer.from("005a73f700000100", "hex") } as const;

  store.append(
    log,
    [1, 2].map((index) => ({ ...entry, index })),
    undefined,
  );

  expect(log.unflushedSavings).toBe(512);
});
