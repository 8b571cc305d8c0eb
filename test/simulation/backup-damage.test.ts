// Method: a whole node under virtual time makes backups; then files in its store are damaged.
import { describe, expect, test } from "vitest";
import { chooseRestorePoint, listBackups } from "#backup/backups/index";
import type { MemoryStore } from "../unit/backup/snapshots/memory-store.ts";
import { BackedUpBank, movedBy } from "./nodes/backed-up-bank.ts";

type Harm = (store: MemoryStore, key: string) => unknown;

const shortenTo =
  (length: number): Harm =>
  (store, key) =>
    store.put(key, store.objects.get(key)?.bytes.slice(0, length) ?? new Uint8Array());
const flip: Harm = (store, key) => store.damage(key, 100);
const HARMS = Object.entries<Harm>({
  changed: flip,
  truncated: shortenTo(150),
  empty: shortenTo(0),
  missing: (store, key) => store.objects.delete(key),
});

/** The backup "older" has 3 transfers, and "newest" has 40. */
async function startWithTwoBackups(archiveIntervalMs?: number, seed = 1) {
  const bank = await BackedUpBank.start({
    seed,
    machines: 1,
    settings: { partitionCount: 2, digestIntervalMs: 0 },
    backup: { intervalMs: undefined, ...(archiveIntervalMs && { archiveIntervalMs }) },
  });
  await bank.world.runFor(5_000);
  await bank.transfer(3);
  await bank.backUp({ name: "older" });
  await bank.transfer(37);
  await bank.world.runFor(3_000);
  await bank.backUp({ name: "newest" });
  const keysOf = (part: string) => bank.store.keys().filter((key) => key.includes(part));
  const manifests = keysOf("/manifests/").sort();
  const [catalog = ""] = keysOf("catalog.json");
  return { bank, store: bank.store, catalog, manifests, newest: manifests.at(-1) ?? "" };
}

async function countIn(bank: BackedUpBank, wish: Parameters<BackedUpBank["restored"]>[0]) {
  return movedBy(bank.orders, await (await bank.restored(wish)).finish()).length;
}

const refusal = (message: RegExp) => ({
  code: "BACKUP_DAMAGED",
  message: expect.stringMatching(message),
});

describe.each(HARMS)("a file that is %s", (_, harm) => {
  test("as catalog and newest manifest stops a restore, unless it names the older backup", async () => {
    const { bank, store, catalog, newest } = await startWithTwoBackups();
    await harm(store, catalog);
    await harm(store, newest);

    await expect(chooseRestorePoint(store, {})).rejects.toMatchObject(
      refusal(/manifests\/\d+\.json.*name the backup "older"/),
    );
    for (const selector of [{ name: "newest" }, { atMs: bank.world.wallMs }]) {
      await expect(chooseRestorePoint(store, selector)).rejects.toMatchObject(refusal(/"older"/));
    }
    expect((await listBackups(store))[0]?.damage).toHaveLength(2);
    expect((await bank.list()).damage).toHaveLength(2);
    expect(await countIn(bank, { restoreBackup: "older" })).toBe(3);
  });

  test("as the newest manifest alone is listed, and the refusal names the older backup", async () => {
    const { store, newest } = await startWithTwoBackups();
    await harm(store, newest);

    await expect(chooseRestorePoint(store, {})).rejects.toMatchObject(
      refusal(/"newest".*name the backup "older"/),
    );
    expect((await listBackups(store))[0]?.damage).toEqual([expect.stringContaining('"newest"')]);
  });

  test("as the catalog alone is reported, and the newest backup is restored", async () => {
    const { store, catalog } = await startWithTwoBackups();
    await harm(store, catalog);

    expect(await chooseRestorePoint(store, {})).toMatchObject({
      manifest: { summary: { name: "newest" } },
      damage: [{ text: expect.stringContaining("catalog.json") }],
    });
  });
});

test("the archive makes up for the damaged newest backup", async () => {
  const { bank, store, catalog, newest } = await startWithTwoBackups(1_000);
  await bank.transfer(2);
  await bank.world.runFor(3_000);
  for (const key of [catalog, newest]) flip(store, key);

  expect((await chooseRestorePoint(store, {})).damage).toHaveLength(2);
  expect(await countIn(bank, {})).toBe(42);
});

test("a folder whose catalog and manifests are all damaged does not count as empty", async () => {
  const { store, catalog, manifests } = await startWithTwoBackups();
  for (const key of [catalog, ...manifests]) flip(store, key);

  await expect(chooseRestorePoint(store, {})).rejects.toMatchObject(refusal(/catalog\.json/));
  expect((await listBackups(store))[0]?.damage).toHaveLength(3);
});

test("damage stays known after the cluster has rewritten its catalog, until a new backup", async () => {
  const { bank, store, catalog, newest } = await startWithTwoBackups();
  for (const key of [catalog, newest]) flip(store, key);
  store.onPut = (key) => {
    if (key.includes("/manifests/")) throw new Error("The store is full");
  };
  await bank.backUp({ name: "failing" }).catch(() => undefined);

  await expect(chooseRestorePoint(store, {})).rejects.toMatchObject(refusal(/"older"/));
  expect((await bank.list()).damage).toHaveLength(1);

  store.onPut = () => undefined;
  await bank.backUp({ name: "next" });

  expect((await chooseRestorePoint(store, {})).damage).toEqual([]);
  expect(await countIn(bank, {})).toBe(40);
});

test("damage does not make a restore take the backup of another cluster", async () => {
  const { store, manifests } = await startWithTwoBackups();
  const other = await startWithTwoBackups(undefined, 2);
  await other.bank.backUp({ name: "own" });
  for (const [key, object] of other.store.objects) store.objects.set(key, object);
  for (const key of manifests) flip(store, key);

  for (const selector of [{}, { name: "newest" }]) {
    await expect(chooseRestorePoint(store, selector)).rejects.toMatchObject({
      code: "BACKUP_AMBIGUOUS",
      message: expect.stringContaining("(damaged)"),
    });
  }
  expect((await chooseRestorePoint(store, { name: "own" })).manifest.summary.name).toBe("own");
});

test("the list reports a damaged end of the archive", async () => {
  const { bank, store } = await startWithTwoBackups(1_000);
  await bank.transfer(2);
  await bank.world.runFor(3_000);
  const segments = store.keys().filter((key) => key.includes("/log/"));
  flip(store, segments.sort().at(-1) ?? "");

  expect((await listBackups(store))[0]?.damage).toEqual([expect.stringContaining("archived log")]);
});
