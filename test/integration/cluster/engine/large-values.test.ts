// Method: a real RocksDB stores large values, and the tests measure its files.

import { randomBytes } from "node:crypto";
import fs, { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { compress } from "#compression";
import {
  type KeyValueEngine,
  type KeyValueReader,
  type KeyValueRow,
  openRocksDbEngine,
  openRocksDbReader,
  WriteBatch,
} from "#engine";
import { jsonBytes } from "#fixtures/real-work/records";
import { BlobReclaimer, lastFileToMove } from "../../../../cluster/engine/blob-reclaimer.ts";

const ALL = { start: new Uint8Array(0), end: new Uint8Array(0) };
const TEXT = jsonBytes(1, 200_000);
const MB = 1_000_000;

const onReclaimOutcome = vi.fn();
let folder: string;
let engine: KeyValueEngine;
let mayCompress: boolean;

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  folder = mkdtempSync(join(tmpdir(), "stet-large-"));
  mayCompress = true;
  engine = await openRocksDbEngine(folder, { mayCompress: () => mayCompress, onReclaimOutcome });
});

afterEach(async () => {
  await engine.close();
  vi.useRealTimers();
  rmSync(folder, { recursive: true });
});

const keyOf = (number: number) => Uint8Array.of(1, number);
const blobFiles = () => readdirSync(folder).filter((name) => name.endsWith(".blob"));

function walk(reader: KeyValueReader): Promise<KeyValueRow[]> {
  return Readable.from(reader.iterate(ALL)).toArray();
}

function blobBytes(): number {
  const sizeOf = (name: string) => statSync(join(folder, name), { throwIfNoEntry: false })?.size;
  return blobFiles().reduce((sum, name) => sum + (sizeOf(name) ?? 0), 0);
}

async function store(values: readonly Uint8Array[], firstKey = 0): Promise<void> {
  const batch = new WriteBatch();
  for (const [i, value] of values.entries()) batch.put(keyOf(firstKey + i), value);
  await engine.write(batch);
  await engine.flush();
}

test("every kind of read returns the original of a compressed value", async () => {
  await store([TEXT]);
  expect(blobBytes()).toBeLessThan(TEXT.length / 2);
  await engine.close();
  engine = await openRocksDbEngine(folder);
  const [snapshot, other] = [engine.snapshot(), await openRocksDbReader(folder)];

  const values: (Uint8Array | undefined)[] = [];
  for (const reader of [engine, snapshot, other]) {
    const rows = [...(await reader.scan(ALL)), ...(await walk(reader))];
    values.push(await reader.get(keyOf(0)), ...(await reader.getMany([keyOf(0)])));
    values.push(...rows.map(({ value }) => value));
  }
  await Promise.all([snapshot.release(), other.close()]);

  expect(values.map((value) => value && TEXT.equals(value))).toEqual(Array(12).fill(true));
});

test("values from before the upgrade stay as they are, even if they look compressed", async () => {
  const values = [TEXT, ...[0, 16].map((n) => compress(TEXT, new Uint8Array(n)) as Uint8Array)];
  mayCompress = false;
  await store(values);
  expect(blobBytes()).toBeGreaterThan(Buffer.concat(values).length);
  mayCompress = true;
  await store(values, values.length);

  const read = (await engine.scan(ALL)).map(({ value }) => value);

  expect(Buffer.concat(read).equals(Buffer.concat([...values, ...values]))).toBe(true);
});

test("the bound of a page counts uncompressed bytes", async () => {
  await store(Array(50).fill(new Uint8Array(MB)));

  expect((await engine.scan(ALL, { bytesMax: 3 * MB })).length).toBe(3);
});

test("compaction does not copy live values", async () => {
  for (let i = 0; i < 8; i++) await store([randomBytes(MB)], i);
  const before = blobFiles();
  await store([Uint8Array.of(1)], 9);
  const batch = new WriteBatch();
  batch.delete(Uint8Array.of(1));
  batch.delete(Uint8Array.of(2));
  await engine.write(batch);

  await engine.compact?.();

  expect(blobFiles()).toEqual(before);
});

test("the event loop turns while a small page yields many megabytes", async () => {
  await store(Array(20).fill(new Uint8Array(MB)));
  let [hasTurned, hadTurned] = [false, false];

  for await (const _ of engine.iterate(ALL)) {
    hadTurned = hasTurned;
    setImmediate(() => {
      hasTurned = true;
    });
  }

  expect(hadTurned).toBe(true);
});

test("a snapshot with 40 MB of large values yields each row once", async () => {
  const values = Array.from({ length: 40 }, () => randomBytes(MB));
  await store(values);
  const snapshot = engine.snapshot();
  let count = 0;

  for await (const { key, value } of snapshot.iterate(ALL)) {
    expect([...key, values[count]?.equals(value)]).toEqual([...keyOf(count++), true]);
  }

  await snapshot.release();
  expect(count).toBe(40);
});

const NOISE = randomBytes(MB);

async function deleteFrom(first: number): Promise<void> {
  const batch = new WriteBatch();
  for (let i = first; i < 30; i++) batch.delete(keyOf(i));
  await engine.write(batch);
}

/** Fires the engine's timer until its blob files have shrunk, and returns their megabytes. */
async function reclaim(wantedMb: number, checksMax = 1_000): Promise<number> {
  for (let checks = 0; checks < checksMax && blobBytes() > (wantedMb + 0.5) * MB; checks++) {
    vi.advanceTimersToNextTimer();
    await sleep(10);
  }
  return Math.round(blobBytes() / MB);
}

test.each([0, 2])("a quiet store returns the space of 30 values, but for %i", async (kept) => {
  await store(Array(30).fill(NOISE));
  await deleteFrom(kept);
  const [scanner, walker] = [await openRocksDbReader(folder), await openRocksDbReader(folder)];

  expect(await reclaim(kept)).toBe(kept);

  const reads = [engine.scan(ALL), scanner.scan(ALL), walk(walker)];
  const rows = (await Promise.all(reads)).flat();
  await Promise.all([scanner.close(), walker.close()]);
  expect(rows.map((row) => NOISE.equals(row.value))).toEqual(Array(3 * kept).fill(true));
});

test("space that a snapshot has held returns after its release", async () => {
  await store(Array(30).fill(NOISE));
  const snapshot = engine.snapshot();
  await deleteFrom(0);

  const held = await reclaim(0, 30);
  await snapshot.release();

  expect([held, await reclaim(0)]).toEqual([30, 0]);
});

test("a full disk is reported until the space has returned", async () => {
  await store(Array(30).fill(NOISE));
  await deleteFrom(0);

  const full = { ...fs.statfsSync(folder), bavail: 0 };
  const answerFull = (_: string, done: (error: null, space: object) => void) => done(null, full);
  const statfs = vi.spyOn(fs, "statfs").mockImplementation(answerFull as never);
  syncBuiltinESMExports();
  const held = await reclaim(0, 30);
  statfs.mockRestore();
  syncBuiltinESMExports();

  expect(held).toBe(30);
  expect(String(onReclaimOutcome.mock.lastCall)).toContain("too little free space");
  expect(await reclaim(0)).toBe(0);
  await expect.poll(() => onReclaimOutcome.mock.lastCall).toEqual([undefined]);
});

test("a rewrite takes the oldest files by their live bytes, and not by their number", () => {
  const sizes: number[] = [30, 30, 30, 30, 30, ...Array(300).fill(0.02)];
  const files = sizes.map((liveBytes, i) => ({ number: i + 1, liveBytes }));

  expect([29, 30, 120].map((space) => lastFileToMove(files, space))).toEqual([undefined, 1, 2]);
});

test("the reclaimer hears of each write, and ends with its engine", async () => {
  const noteWrite = vi.spyOn(BlobReclaimer.prototype, "noteWrite");

  await store([keyOf(0)]);
  await engine.close();
  const counts = [noteWrite.mock.calls.length, vi.getTimerCount()];
  noteWrite.mockRestore();
  engine = await openRocksDbEngine(folder);

  expect(counts).toEqual([1, 0]);
});
