// Method: fake timers, a made-up free space, and a RocksDB that only reports sizes, all in MiB.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import {
  BlobReclaimer,
  type CompactableSession,
} from "../../../../cluster/engine/blob-reclaimer.ts";

const MIB = 2 ** 20;
const STORE = {
  files: 4,
  blobs: 30,
  garbage: 0,
  tables: 1,
  snapshots: 0,
  live: 5,
  free: 9_000,
  disk: 9_000,
};
const NO_SPACE = "the disk has too little free space to rewrite files";
let store = STORE;

beforeAll(() => {
  const answer = (_: string, done: (error: null, space: object) => void) =>
    done(null, { bavail: store.free, bsize: MIB, blocks: store.disk });
  vi.spyOn(fs, "statfs").mockImplementation(answer as never);
  syncBuiltinESMExports();
});
afterEach(() => void vi.useRealTimers());
afterAll(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

function property(name: string): string | undefined {
  const line = (number: number) =>
    `blob_file_number: ${number} total_blob_bytes: ${(store.live + 9) * MIB} ` +
    `garbage_blob_bytes: ${9 * MIB}`;
  return {
    "rocksdb.num-blob-files": store.files,
    "rocksdb.live-blob-file-size": store.blobs * MIB,
    "rocksdb.live-blob-file-garbage-size": store.garbage * MIB,
    "rocksdb.live-sst-files-size": store.tables * MIB,
    "rocksdb.num-snapshots": store.snapshots,
    "rocksdb.sstables": [11, 12, 13, 14].map(line).join("\n"),
  }[name]?.toString();
}

function start(change: Partial<typeof STORE> = {}) {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  store = { ...STORE, ...change };
  const events: string[] = [];
  const compactRange = vi.fn<CompactableSession["_state"]["compactRange"]>(async (...call) => {
    const share: number | undefined = Reflect.get(call[3], "blobGarbageCollectionAgeCutoff");
    events.push(share === undefined ? "survey" : `move ${Math.floor(4 * share)}`);
  });
  const session: CompactableSession = {
    getProperty: async (name) => property(name),
    approximateSize: async () => 0,
    _state: { compactRange },
  };
  const reclaimer = new BlobReclaimer(session, "db", (error) =>
    events.push((error as Error | undefined)?.message ?? "ok"),
  );
  /** Returns the number of the next check that does something, and what it does. */
  const next = async () => {
    let checks = 0;
    for (; events.length === 0 && checks < 30; checks++) {
      vi.advanceTimersByTime(5_000);
      await nextTurn();
    }
    return [checks, ...events.splice(0)];
  };
  return { reclaimer, session, compactRange, next };
}

test.each<[Partial<typeof STORE>, (number | string)[]]>([
  [{ files: 0 }, [1, "ok"]],
  [{ blobs: 16 }, [12, "ok"]],
  [{ blobs: 16, free: 0 }, [12, "ok"]],
  [{ blobs: 17 }, [12, "survey", "ok"]],
  [{ tables: 20 }, [20, "survey", "ok"]],
  [{ garbage: 16 }, [12, "survey", "ok"]],
  [{ garbage: 17 }, [1, "move 2", "ok"]],
  [{ blobs: 90, garbage: 30 }, [12, "survey", "ok"]],
  [{ blobs: 90, garbage: 31 }, [1, "move 2", "ok"]],
  [{ garbage: 17, tables: 17 }, [17, "move 2", "ok"]],
  [{ blobs: 16, files: 258 }, [12, "ok"]],
  [{ blobs: 16, files: 259 }, [12, "move 2", "ok"]],
  [{ garbage: 17, live: 170 }, [1, "move 2", "ok"]],
  [{ garbage: 17, live: 171 }, [1, "move 1", "ok"]],
  [{ garbage: 17, live: 900 }, [1, "move 1", "ok"]],
  [{ free: 2 }, [12, "survey", "ok"]],
  [{ free: 1 }, [12, NO_SPACE]],
  [{ free: 0, disk: 0 }, [12, "survey", "ok"]],
  [{ garbage: 17, free: 12 }, [1, "move 1", "ok"]],
  [{ garbage: 17, free: 11 }, [12, NO_SPACE, "survey"]],
  [{ blobs: 16, files: 259, free: 11 }, [12, NO_SPACE]],
  [{ garbage: 3_000, tables: 2_000, free: 2_058 }, [1, "move 1", "ok"]],
  [{ garbage: 3_000, tables: 2_000, free: 2_057 }, [30]],
])("the first check that acts on a store with %j is %j", async (change, expected) => {
  expect(await start(change).next()).toEqual(expected);
});

test("a survey is repeated only after a snapshot, a write or a failure", async () => {
  const { reclaimer, compactRange, next } = start({ snapshots: 1 });
  await next();
  store.snapshots = 0;

  expect([await next(), await next()]).toEqual([
    [12, "survey", "ok"],
    [12, "ok"],
  ]);
  reclaimer.noteWrite();
  compactRange.mockRejectedValueOnce(new Error("EIO"));
  expect([await next(), await next()]).toEqual([
    [1, "EIO"],
    [12, "survey", "ok"],
  ]);
});

test("a property that RocksDB lacks is reported", async () => {
  const { session, next } = start();
  session.getProperty = async () => undefined;

  expect(await next()).toEqual([1, "RocksDB does not report num-blob-files"]);
});

/** The keys with one first byte have 2 MiB, so those from 0x00 to 0x80 fill a step. */
function startLarge() {
  const started = start();
  started.session.approximateSize = async ([from = 0], [to = 0]) => 2 * MIB * (to - from);
  return started;
}

test("a compaction covers all keys, in steps of 256 MiB", async () => {
  const { compactRange, next } = startLarge();
  const bound = Buffer.from("81".padEnd(32, "0"), "hex");

  await next();

  expect(compactRange.mock.calls.map((call) => call.slice(1, 3))).toEqual([
    [null, bound],
    [bound, null],
  ]);
});

test("a compaction ends when the disk fills, and is repeated later", async () => {
  const { compactRange, next } = startLarge();
  compactRange.mockImplementationOnce(async () => void Object.assign(store, { free: 1 }));

  expect(await next()).not.toContain("survey");
  store.free = 2;
  expect(await next()).toEqual([12, "survey", "survey", "ok"]);
});

test("no check overlaps a step, and closing waits for that step only", async () => {
  const { reclaimer, compactRange, next } = startLarge();
  const [step, onClosed] = [Promise.withResolvers<void>(), vi.fn()];
  compactRange.mockReturnValue(step.promise);
  await next();

  const closed = reclaimer.close().then(onClosed);
  await nextTurn();
  expect(onClosed).not.toHaveBeenCalled();
  step.resolve();
  await closed;

  expect([compactRange.mock.calls.length, vi.getTimerCount()]).toEqual([1, 0]);
});
