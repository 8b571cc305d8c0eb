// One contract, run over both engines: what holds for the twin must hold for the real store.

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import {
  type KeyRange,
  type KeyValueEngine,
  type KeyValueRow,
  MemoryEngine,
  openRocksDbEngine,
  WriteBatch,
} from "#engine";
import { RocksDbSnapshot } from "../../../../cluster/engine/rocksdb-engine.ts";

/** As earlier builds open a store. */
const RocksDb = createRequire(import.meta.url)("rocksdb-native") as new (
  path: string,
) => { get(key: Uint8Array): Promise<unknown>; close(): Promise<void> };
const NativeIterator = createRequire(import.meta.url)(
  "../../../../node_modules/rocksdb-native/lib/iterator.js",
) as new () => unknown;

const EVERYTHING: KeyRange = { start: bytes(""), end: bytes("") };

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function text(value: Uint8Array | undefined): string | undefined {
  return value === undefined ? undefined : new TextDecoder().decode(value);
}

function range(start: string, end: string): KeyRange {
  return { start: bytes(start), end: bytes(end) };
}

function pairs(rows: readonly KeyValueRow[]): string[] {
  return rows.map(({ key, value }) => `${text(key)}=${text(value)}`);
}

async function put(engine: KeyValueEngine, rows: Record<string, string>): Promise<void> {
  const batch = new WriteBatch();
  for (const [key, value] of Object.entries(rows)) batch.put(bytes(key), bytes(value));
  await engine.write(batch);
}

async function collect(rows: AsyncIterable<KeyValueRow>): Promise<string[]> {
  const all: KeyValueRow[] = [];
  for await (const row of rows) all.push(row);
  return pairs(all);
}

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "stet-engine-"));
});

afterEach(() => {
  rmSync(directory, { recursive: true, force: true });
});

const engines = [
  { name: "memory", open: async () => new MemoryEngine() as KeyValueEngine },
  { name: "rocksdb", open: () => openRocksDbEngine(directory) },
];

describe.each(engines)("$name engine", ({ open }) => {
  let engine: KeyValueEngine;

  beforeEach(async () => {
    engine = await open();
  });

  afterEach(() => engine.close());

  test("a written value is read back, an unknown key is undefined", async () => {
    await put(engine, { a: "1", empty: "" });
    expect(text(await engine.get(bytes("a")))).toBe("1");
    expect(await engine.get(bytes("empty"))).toHaveLength(0);
    expect(await engine.get(bytes("b"))).toBeUndefined();
  });

  test("a caller may reuse its buffer after a write, and change what it has read", async () => {
    const value = Buffer.from("1");
    const batch = new WriteBatch();
    batch.put(bytes("a"), value);
    await engine.write(batch);
    value.write("2");
    (await engine.get(bytes("a")))?.fill(0);
    expect(text(await engine.get(bytes("a")))).toBe("1");
  });

  test("many keys are read in the order asked", async () => {
    await put(engine, { a: "1", b: "2", c: "3" });
    const found = await engine.getMany([bytes("c"), bytes("missing"), bytes("a")]);
    expect(found.map(text)).toEqual(["3", undefined, "1"]);
    expect(await engine.getMany([])).toEqual([]);
  });

  test("later operations of a batch win over earlier ones", async () => {
    const batch = new WriteBatch();
    batch.put(bytes("a"), bytes("1"));
    batch.delete(bytes("a"));
    batch.put(bytes("b"), bytes("1"));
    batch.put(bytes("b"), bytes("2"));
    batch.put(bytes("c1"), bytes("1"));
    batch.deleteRange(bytes("c"), bytes("d"));
    batch.put(bytes("c2"), bytes("2"));
    await engine.write(batch);
    expect(pairs(await engine.scan(EVERYTHING))).toEqual(["b=2", "c2=2"]);
  });

  test("writes that are not awaited become visible in the order of the calls", async () => {
    const writes: Promise<void>[] = [];
    for (let i = 0; i < 100; i++) writes.push(put(engine, { key: String(i) }));
    await Promise.all(writes);
    expect(text(await engine.get(bytes("key")))).toBe("99");
  });

  test("a scan returns the range in byte order, its end excluded", async () => {
    await put(engine, { a: "1", ab: "2", b: "3", c: "4" });
    expect(pairs(await engine.scan(range("a", "c")))).toEqual(["a=1", "ab=2", "b=3"]);
    expect(pairs(await engine.scan(range("aa", "b")))).toEqual(["ab=2"]);
    expect(await engine.scan(range("c", "a"))).toEqual([]);
    expect(await engine.scan(range("x", "z"))).toEqual([]);
  });

  test("keys order as unsigned bytes", async () => {
    const batch = new WriteBatch();
    for (const first of [0xff, 0x00, 0x80, 0x7f]) {
      batch.put(Uint8Array.of(first), Uint8Array.of(first));
    }
    await engine.write(batch);
    const rows = await engine.scan(EVERYTHING);
    expect(rows.map((row) => row.key[0])).toEqual([0x00, 0x7f, 0x80, 0xff]);
  });

  test("a scan keeps to its limit, forwards and backwards", async () => {
    await put(engine, { a: "1", b: "2", c: "3", d: "4" });
    expect(pairs(await engine.scan(EVERYTHING, { limit: 2 }))).toEqual(["a=1", "b=2"]);
    const last = await engine.scan(range("a", "d"), { limit: 2, reverse: true });
    expect(pairs(last)).toEqual(["c=3", "b=2"]);
    expect(await engine.scan(EVERYTHING, { limit: 0 })).toEqual([]);
  });

  test("a keys-only scan leaves values empty", async () => {
    await put(engine, { a: "1" });
    expect(pairs(await engine.scan(EVERYTHING, { keysOnly: true }))).toEqual(["a="]);
  });

  test("an iteration crosses pages and stops where the consumer stops", async () => {
    const rows: Record<string, string> = {};
    for (let i = 0; i < 1000; i++) rows[`k${String(i).padStart(4, "0")}`] = String(i);
    await put(engine, rows);
    expect(await collect(engine.iterate(EVERYTHING))).toHaveLength(1000);
    expect(await collect(engine.iterate(EVERYTHING, { limit: 300 }))).toHaveLength(300);
    const backwards = await collect(engine.iterate(EVERYTHING, { reverse: true }));
    expect(backwards[0]).toBe("k0999=999");
    expect(backwards).toHaveLength(1000);
    for await (const row of engine.iterate(EVERYTHING)) {
      if (text(row.value) === "10") break;
    }
  });

  test("a snapshot keeps the rows of its moment", async () => {
    await put(engine, { a: "1", b: "2" });
    const snapshot = engine.snapshot();
    const batch = new WriteBatch();
    batch.put(bytes("a"), bytes("changed"));
    batch.deleteRange(bytes("b"), bytes("c"));
    await engine.write(batch);
    expect(pairs(await snapshot.scan(EVERYTHING))).toEqual(["a=1", "b=2"]);
    expect(text(await snapshot.get(bytes("a")))).toBe("1");
    expect((await snapshot.getMany([bytes("b")])).map(text)).toEqual(["2"]);
    expect(await collect(snapshot.iterate(EVERYTHING))).toEqual(["a=1", "b=2"]);
    await snapshot.release();
    expect(pairs(await engine.scan(EVERYTHING))).toEqual(["a=changed"]);
  });
});

test("a RocksDB store keeps flushed and unflushed rows over close and open", async () => {
  let engine = await openRocksDbEngine(directory);
  await put(engine, { a: "1" });
  await engine.flush();
  await put(engine, { b: "2" });
  await engine.close();
  engine = await openRocksDbEngine(directory);
  expect(pairs(await engine.scan(EVERYTHING))).toEqual(["a=1", "b=2"]);
  await engine.close();
});

test("large values are read by builds that do not write files of their own for them", async () => {
  const engine = await openRocksDbEngine(directory);
  const batch = new WriteBatch();
  batch.put(bytes("large"), new Uint8Array(100_000).fill(7));
  await engine.write(batch);
  await engine.flush();
  await engine.close();
  expect(readdirSync(directory).filter((name) => name.endsWith(".blob"))).toHaveLength(1);

  const plain = new RocksDb(directory);
  const value = (await plain.get(bytes("large"))) as Uint8Array;
  await plain.close();

  expect(value).toEqual(Buffer.alloc(100_000, 7));
});

test("a walk through large rows holds few of them at a time, and misses none", async () => {
  const engine = await openRocksDbEngine(directory);
  const valueBytes = 4 * 1024 * 1024;
  const names = Array.from({ length: 5_000 }, (_, i) => `k${10_000 + i}`);
  const isLarge = (i: number) => i >= 4_070 && i < 4_110;
  for (const [i, name] of names.entries()) {
    const batch = new WriteBatch();
    batch.put(bytes(name), new Uint8Array(isLarge(i) ? valueBytes : 1));
    const written = engine.write(batch);
    if (isLarge(i)) await written;
  }
  await engine.flush();
  const snapshot = engine.snapshot();
  const collect = vi.spyOn(
    RocksDbSnapshot.prototype as unknown as { collect(): unknown },
    "collect",
  );
  const seen: string[] = [];

  for await (const { key } of snapshot.iterate(range("k", "l"))) seen.push(`${text(key)}`);
  // An image reads with this option.
  for (const keepsCompressed of [true, false]) {
    const rows = await Array.fromAsync(snapshot.iterate(range("k", "l"), { keepsCompressed }));
    expect(rows).toHaveLength(names.length);
  }

  const page = await engine.scan(range("k", "l"), { bytesMax: valueBytes });
  const walked: string[] = [];
  for await (const { key } of engine.iterate(range("k", "l"), { bytesMax: valueBytes })) {
    walked.push(`${text(key)}`);
  }
  await snapshot.release();
  await engine.close();
  expect(page.map(({ key }) => text(key))).toEqual(names.slice(0, 4_080));
  const reads = collect.mock.settledResults.map(({ value: rows }) =>
    (rows as KeyValueRow[]).reduce((sum, { value }) => sum + value.length, 0),
  );
  expect(seen).toEqual(names);
  expect(walked).toEqual(names);
  expect(reads.filter((read) => read > valueBytes)).not.toEqual([]);
  expect(Math.max(...reads)).toBeLessThan(9 * valueBytes);
});

test("a walk through a large range reads each row once, and few beyond its caller", async () => {
  const engine = await openRocksDbEngine(directory);
  const names = ["k", "k\0", ...Array.from({ length: 3_000 }, (_, i) => `k${i}`)].sort();
  await put(engine, Object.fromEntries(names.map((name) => [name, "v"])));
  // Each row counts as 100 kB, and the first two as more than a piece may hold.
  const size = vi.spyOn(RocksDb.prototype, "approximateSize").mockImplementation((...bounds) => {
    const [start = "", end = ""] = (bounds as Uint8Array[]).map(text);
    return start < "k0" ? 1e9 : 1e5 * names.filter((name) => name >= start && name < end).length;
  });
  const read = vi.spyOn(NativeIterator.prototype, "_decodeKey");
  const snapshot = engine.snapshot();
  const seen: string[] = [];
  let aheadMax = 0;

  for await (const { key } of snapshot.iterate(EVERYTHING)) {
    aheadMax = Math.max(aheadMax, read.mock.calls.length - seen.push(`${text(key)}`));
  }

  await snapshot.release();
  await engine.close();
  for (const spy of [size, read]) spy.mockRestore();
  expect(seen).toEqual(names);
  expect(aheadMax).toBeGreaterThan(0);
  expect(aheadMax).toBeLessThan(400);
});
