// Method: one bit flips in a real file of RocksDB, and each way of meeting it has to report damage.
import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type KeyValueEngine, openRocksDbEngine, WriteBatch, watchReads } from "#engine";

const KEY = Uint8Array.of(1);
const ALL = { start: Uint8Array.of(0), end: Uint8Array.of(9) };

async function put(engine: KeyValueEngine, key: Uint8Array, bytes: number): Promise<void> {
  const batch = new WriteBatch();
  batch.put(key, randomBytes(bytes));
  await engine.write(batch);
  await engine.flush();
}

/** Returns the folder of a store with one value, after flipping a bit at `at` of a file. */
async function damagedStore(name: RegExp, at: number, bytes = 9_000): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "stet-damaged-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const engine = await openRocksDbEngine(folder);
  await put(engine, KEY, bytes);
  await engine.close();
  const path = join(folder, readdirSync(folder).find((each) => name.test(each)) as string);
  const contents = readFileSync(path);
  const index = at < 0 ? contents.length + at : at;
  contents.writeUint8(contents.readUint8(index) ^ 4, index);
  writeFileSync(path, contents);
  return folder;
}

test.each<[string, RegExp, (engine: KeyValueEngine) => Promise<unknown>]>([
  ["a read", /sst$/, (engine) => engine.get(KEY)],
  ["a read of a large value", /blob$/, (engine) => engine.getMany([KEY])],
  ["a scan", /sst$/, (engine) => engine.scan(ALL)],
  ["an iteration", /sst$/, (engine) => engine.iterate(ALL)[Symbol.asyncIterator]().next()],
  [
    "a compaction in the background",
    /sst$/,
    async (engine) => {
      for (let i = 0; i < 200; i++) await put(engine, KEY, 10);
    },
  ],
])("%s reports a flipped bit", async (_, name, meet) => {
  const reported: Error[] = [];
  const folder = await damagedStore(name, 4_000, name.test("blob") ? 50_000 : 9_000);
  const onDamage = (error: Error) => reported.push(error);
  const engine = watchReads(await openRocksDbEngine(folder, { onDamage }), onDamage);

  await expect(meet(engine)).rejects.toThrow();

  expect(reported).not.toEqual([]);
  await engine.close();
});

test("a write that a damaged file blocks names the damage", async () => {
  const failures: string[] = [];
  const onFailure = ({ message }: Error) => failures.push(message);
  const engine = await openRocksDbEngine(await damagedStore(/sst$/, 4_000), { onFailure });

  // A flush may be the first to fail, and only a write ends the engine.
  for (let i = 0; i < 200 && failures.length === 0; i++) await put(engine, KEY, 10).catch(String);

  expect(failures).toEqual([expect.stringMatching(/takes no more writes.*checksum mismatch/)]);
  expect(failures.join()).not.toContain("space");
  await engine.close();
});

test.each([
  [/sst$/, -5],
  [/^MANIFEST/, 20],
  [/^CURRENT/, 2],
])("a store with a damaged index does not open: %s", async (name, at) => {
  await expect(openRocksDbEngine(await damagedStore(name, at))).rejects.toThrow();
});
