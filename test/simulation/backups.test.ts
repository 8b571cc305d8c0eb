// Method: whole nodes under virtual time, with an object store in memory; one fault per test.
import { describe, expect, test } from "vitest";
import { chooseRestorePoint, listBackups, verifyRestorePoint } from "#backup/backups/index";
import type { BackupStatus } from "#core/api-types/backups";
import { TOKEN_DOCUMENT_FORMAT } from "#security/auth/token-list";
import { MemoryStore, unavailable } from "../unit/backup/snapshots/memory-store.ts";
import { BackedUpBank, type BankOptions, movedBy } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";

const ON_REQUEST = { intervalMs: undefined };
const CONTINUOUS = { intervalMs: undefined, archiveIntervalMs: 1_000 };

function start(backup: BankOptions["backup"] & object, more: Partial<BankOptions> = {}) {
  const settings = { partitionCount: 2, digestIntervalMs: 0, compactionBytes: 2_048 };
  return BackedUpBank.start({ seed: 1, machines: 1, settings, backup, ...more });
}

/** How many transfers a restore contains; it balances. */
async function countIn(bank: BackedUpBank, wish: Parameters<BackedUpBank["restored"]>[0]) {
  return movedBy(bank.orders, await (await bank.restored(wish)).finish()).length;
}

async function namesOf(bank: BackedUpBank): Promise<string[]> {
  return (await bank.list()).backups.map(({ name }) => name);
}

async function verify({ store }: BackedUpBank, name?: string) {
  return verifyRestorePoint(await chooseRestorePoint(store, { name }));
}

function keysOf({ store }: BackedUpBank, part: string): string[] {
  return store.keys().filter((key) => key.includes(part));
}

describe("a backup", () => {
  test("has its own moment, and writes only the parts that have changed", async () => {
    const bank = await start(ON_REQUEST);
    await bank.transfer(10);
    const { last: first } = await bank.backUp({ name: "first" });
    const parts = keysOf(bank, "/parts/");
    const { last: same } = await bank.backUp({ name: "same" });
    const isWrittenAgain = keysOf(bank, "/parts/0/").some((key) => !parts.includes(key));
    const { last: full } = await bank.backUp({ name: "full", isFull: true });
    await bank.transfer(5);
    await bank.backUp({ name: "later" });

    expect(isWrittenAgain).toBe(false);
    expect(same?.writtenBytes).toBeLessThan((first?.bytes ?? 0) / 3);
    expect(full?.writtenBytes).toBe(full?.bytes);
    expect(await countIn(bank, { restoreBackup: "same" })).toBe(10);
    expect(await countIn(bank, {})).toBe(15);
  });

  test("has a sign of life beside it at once, so that a restored copy starts paused", async () => {
    const bank = await start(ON_REQUEST);

    await bank.backUp();

    await bank.world.runUntil(() => keysOf(bank, "alive.json").length > 0, 3_000, "a sign of life");
    expect(keysOf(bank, "alive.json")).toHaveLength(1);
  });

  test("is begun again by the next keeper, under its name", async () => {
    const bank = await start(ON_REQUEST, { machines: 3 });
    await bank.transfer(5);
    bank.storeFaults.delayMsMax = 500;
    await bank.operate("backups.create", { name: "wanted" });
    await bank.world.runUntil(() => keysOf(bank, "/parts/").length > 0, 10_000);
    leaderOf(bank.cluster.servers, 0)?.crash();
    await bank.world.runFor(30_000);

    const status = await bank.whenBackedUp();

    expect([status.last?.name, status.count, status.failure]).toEqual(["wanted", 1, undefined]);
    const writers = keysOf(bank, "/parts/").map((key) => /\/(\d+)-/.exec(key)?.[1]);
    expect(new Set(writers).size).toBe(1);
    expect(await countIn(bank, {})).toBe(5);
  });

  test("that fails says why, until the next one succeeds", async () => {
    const bank = await start(ON_REQUEST);
    await bank.transfer(5);
    bank.store.onPut = (key) => {
      if (key.includes("/parts/")) throw unavailable();
    };
    const failed = await bank.backUp({ name: "one" });
    bank.store.onPut = undefined;
    const next = await bank.backUp({ name: "one" });

    expect(failed).toMatchObject({ count: 0, failure: { name: "one", reason: "Gone" } });
    expect([next.count, next.failure]).toEqual([1, undefined]);
  });

  test("does not count if its parts are not where the keeper looks", async () => {
    const bank = await start(ON_REQUEST);
    await bank.transfer(5);
    bank.store.onWritten = (key) => void (key.includes("/parts/1/") && bank.store.delete(key));

    const { count, failure } = await bank.backUp();

    expect([count, failure?.reason]).toEqual([0, expect.stringContaining("has to be shared")]);
  });

  test("does not rely on a part of the one before it that is gone", async () => {
    const bank = await start(ON_REQUEST);
    await bank.transfer(5);
    await bank.backUp({ name: "before" });
    await bank.store.delete(keysOf(bank, "/parts/0/")[0] ?? "");
    await bank.backUp({ name: "after" });

    await expect(verify(bank, "before")).rejects.toMatchObject({ code: "BACKUP_DAMAGED" });
    expect((await verify(bank, "after")).rows).toBeGreaterThan(20);
  });

  test("is refused by a store that ignores conditions", async () => {
    const store = new MemoryStore();
    const put = store.put.bind(store);
    store.put = (key, bytes) => put(key, bytes);
    const bank = await start(ON_REQUEST, { store });

    await expect(bank.backUp()).rejects.toThrow("ignores If-None-Match and If-Match");
    expect(store.keys()).toEqual([]);
  });

  test.each([
    [{ name: "../x" }, "INVALID_ARGUMENT"],
    [{ name: "latest" }, "INVALID_ARGUMENT"],
    [{ isFull: "yes" }, "INVALID_ARGUMENT"],
    [{ name: "taken" }, "BACKUP_CONFLICT"],
  ])("is refused for %j", async (request, code) => {
    const bank = await start(ON_REQUEST);
    await bank.backUp({ name: "taken" });

    await expect(bank.backUp(request)).rejects.toMatchObject({ code });
  });
});

describe("damage", () => {
  test("of any object that a restore reads is found, and of catalog and owner is made up for", async () => {
    const bank = await start(CONTINUOUS);
    await bank.world.runFor(5_000);
    await bank.transfer(3);
    await bank.world.runFor(3_000);
    const { log } = (await chooseRestorePoint(bank.store, {})).manifest;
    const isRead = (key: string) =>
      !key.includes("/log/") ||
      Number.parseInt(key.split("/").at(-1) ?? "", 10) >= (log?.segment ?? 0);
    const keys = bank.store.keys().filter((key) => isRead(key) && !key.endsWith("alive.json"));
    const harmless: string[] = [];
    for (const key of keys) {
      bank.store.damage(key, 100);
      await verify(bank).then(
        () => harmless.push(key.split("/").at(-1) ?? ""),
        (error: unknown) => expect(error).toMatchObject({ code: "BACKUP_DAMAGED" }),
      );
      bank.store.damage(key, 100);
    }

    expect(keys.length).toBeGreaterThan(4);
    expect(harmless).toEqual(["catalog.json", "owner.json"]);
  });

  test("in the middle of the archive leaves the moments before it", async () => {
    const bank = await start(CONTINUOUS);
    await bank.world.runFor(5_000);
    await bank.transfer(3);
    await bank.world.runFor(2_000);
    const [atMs, before] = [bank.world.wallMs - 1_500, keysOf(bank, "/log/")];
    await bank.transfer(30);
    const later = keysOf(bank, "/log/").filter((key) => !before.includes(key));
    for (const key of later.slice(1, -1)) await bank.store.delete(key);

    await expect(verify(bank)).rejects.toThrow(/is missing. The archive could be read up to 2/);
    expect(await countIn(bank, { restoreAtMs: atMs })).toBe(3);
  });
});

describe("the archive", () => {
  test("catches up after an outage of the store, with the moments of that time", async () => {
    const bank = await start(CONTINUOUS, { machines: 3 });
    await bank.world.runFor(5_000);
    bank.storeFaults.failOneIn = 1;
    await bank.transfer(10);
    await bank.world.runFor(2_000);
    const atMs = bank.world.wallMs;
    await bank.transfer(10);
    const { archive } = await bank.operate<BackupStatus>("backups.status");
    bank.storeFaults.failOneIn = 0;
    await bank.world.runFor(5_000);

    expect(archive).toMatchObject({ failure: "Gone", waitingSince: expect.any(String) });
    expect((await bank.list()).windows).toHaveLength(1);
    expect(await countIn(bank, { restoreAtMs: atMs })).toBe(10);
    expect(await countIn(bank, {})).toBe(20);
  });

  test("goes on from a new backup if the log was cut, and refuses the moments in the gap", async () => {
    const bank = await start(CONTINUOUS);
    await bank.world.runFor(5_000);
    await bank.transfer(2);
    bank.storeFaults.failOneIn = 1;
    await bank.transfer(5);
    const atMs = bank.world.wallMs;
    const [server] = bank.cluster.servers;
    await bank.world.settle(server?.host?.cutLog(1, Number.POSITIVE_INFINITY) ?? Promise.reject());
    await bank.world.runFor(3_000);
    server?.crash();
    bank.cluster.startAll();
    bank.storeFaults.failOneIn = 0;
    await bank.world.runFor(10_000);
    await bank.transfer(2);
    await bank.world.runFor(3_000);

    expect((await bank.list()).windows).toHaveLength(2);
    await expect(chooseRestorePoint(bank.store, { atMs })).rejects.toThrow(
      /no backup that reaches .* or any moment from .* or any moment from/,
    );
    expect(await countIn(bank, {})).toBe(9);
  });

  test("of an idle cluster grows twice a minute, and reaches the moments in between", async () => {
    const bank = await start(CONTINUOUS);
    await bank.transfer(2);
    await bank.world.runFor(10_000);
    const before = keysOf(bank, "/log/").length;
    await bank.world.runFor(120_000);

    expect(keysOf(bank, "/log/").length - before).toBeOneOf([3, 4]);
    expect(await countIn(bank, { restoreAtMs: bank.world.wallMs - 60_000 })).toBe(2);
  });

  test("is reached from an earlier backup if the last one has no place in it", async () => {
    const bank = await start(CONTINUOUS);
    await bank.world.runFor(5_000);
    bank.storeFaults.delayMsMax = 300;
    await bank.operate("backups.create", { name: "resumed" });
    bank.cluster.servers[0]?.crash();
    bank.storeFaults.delayMsMax = 5;
    // The backup resumes before the node has found the end of the archive.
    bank.store.onGet = (key) => {
      if (key.includes("/log/")) throw unavailable();
    };
    bank.cluster.startAll();
    await bank.world.runFor(3_000);
    bank.store.onGet = undefined;
    await bank.world.runFor(10_000);
    await bank.transfer(3);
    await bank.world.runFor(3_000);

    const { manifest } = await chooseRestorePoint(bank.store, { name: "resumed" });

    expect(manifest.log).toBeUndefined();
    expect(await countIn(bank, {})).toBe(3);
  });

  test("has the deployments of each moment", async () => {
    const bank = await start(CONTINUOUS);
    await bank.world.runFor(5_000);
    const atMs = bank.world.wallMs;
    await bank.world.runFor(1_500);
    await bank.world.settle(bank.caller().register("second"));
    await bank.world.runFor(3_000);
    const countDeployments = async (restoreAtMs: number | undefined) => {
      const { cluster, world } = await bank.restored({ restoreAtMs });
      const request = { port: "admin", method: "GET", path: "/deployments" } as const;
      const answer = await world.settle(cluster.servers[0]?.ask(request) ?? Promise.reject());
      return JSON.parse(new TextDecoder().decode(answer?.body)).deployments.length;
    };

    expect([await countDeployments(atMs), await countDeployments(undefined)]).toEqual([1, 2]);
  });
});

describe("retention", () => {
  test("keeps the newest backups whole, and nothing of the others", async () => {
    const bank = await start({ ...CONTINUOUS, keptCount: 2 });
    await bank.world.runFor(5_000);
    for (const name of ["a", "b", "c", "d"]) {
      if (name !== "c") await bank.transfer(3);
      await bank.backUp({ name });
    }
    await bank.world.runFor(3_000);
    const { manifest } = await chooseRestorePoint(bank.store, { name: "c" });
    const read = new Set<string>();
    bank.store.onGet = (key) => void read.add(key);
    await verify(bank, "c");
    await verify(bank, "d");

    expect(await namesOf(bank)).toEqual(["c", "d"]);
    expect(
      [...keysOf(bank, "/parts/"), ...keysOf(bank, "/manifests/")].filter((key) => !read.has(key)),
    ).toEqual([]);
    expect(keysOf(bank, "/log/")[0]).toContain(
      `${(manifest.log?.segment ?? 0) - 1}`.padStart(10, "0"),
    );
    expect(
      await countIn(bank, { restoreBackup: "c", restoreAtMs: bank.world.wallMs - 3_000 }),
    ).toBe(9);
  });

  test("by age keeps the backup that the period begins with", async () => {
    const bank = await start({ intervalMs: 60_000, keptCount: 1, keptMs: 150_000 });
    await bank.world.runFor(400_000);

    const { backups } = await bank.list();

    const ages = backups.map(
      ({ time }) => Date.parse(backups.at(-1)?.time ?? "") - Date.parse(time),
    );
    expect(ages.map((ageMs) => Math.round(ageMs / 60_000))).toEqual([3, 2, 1, 0]);
  });

  test("by hand leaves the parts that the neighbours share", async () => {
    const bank = await start(ON_REQUEST);
    await bank.transfer(5);
    for (const name of ["a", "b", "c"]) await bank.backUp({ name });

    for (const name of ["a", "c"]) await bank.operate("backups.delete", { name });
    await bank.world.runFor(2_000);
    expect(await countIn(bank, {})).toBe(5);
    await bank.operate("backups.delete", { name: "b" });
    await bank.world.runFor(2_000);

    expect([...keysOf(bank, "/parts/"), ...keysOf(bank, "/manifests/")]).toEqual([]);
    await expect(bank.operate("backups.delete", { name: "b" })).rejects.toMatchObject({
      code: "BACKUP_NOT_FOUND",
    });
  });
});

test("a restore to a moment without an archive names the setting for one", async () => {
  const bank = await start(ON_REQUEST);
  await bank.backUp();
  const atMs = Date.parse((await bank.list()).backups[0]?.time ?? "") + 3_600_000;

  await expect(chooseRestorePoint(bank.store, { atMs })).rejects.toThrow("backup.continuous");
});

test("a restored cluster has the last tokens of its original, whatever the moment", async () => {
  const bank = await start(ON_REQUEST);
  await bank.backUp();
  // Also while the keeper waits after a failure.
  bank.store.onPut = (key) =>
    key.includes("/manifests/") ? Promise.reject(unavailable()) : undefined;
  await bank.backUp({ name: "fails" });
  const metadataOf = ({ cluster }: BackedUpBank) => cluster.servers[0]?.cluster?.metadata;
  const tokens = [{ name: "ada", roles: ["admin"], hash: "h", createdAtMs: 1 }] as const;
  const written = metadataOf(bank)?.put(
    TOKEN_DOCUMENT_FORMAT.name,
    TOKEN_DOCUMENT_FORMAT.encode(tokens),
    0,
  );
  await bank.world.settle(written ?? Promise.reject());
  await bank.world.runFor(5_000);

  const document = await metadataOf(await bank.restored({}))?.get(TOKEN_DOCUMENT_FORMAT.name);

  expect(document && TOKEN_DOCUMENT_FORMAT.decode(document.contents)).toEqual(tokens);
});

test("a restored cluster writes nothing while it is paused, and then has a folder of its own", async () => {
  const bank = await start(ON_REQUEST);
  await bank.transfer(3);
  await bank.backUp({ name: "original" });
  const before = new Map(bank.store.objects);
  const restore = { restore: "paused", wallMs: bank.world.wallMs } as const;
  const copy = await start(CONTINUOUS, { seed: 2, store: bank.store, restore });
  await copy.world.runFor(60_000);
  expect(bank.store.objects).toEqual(before);
  await copy.operate("cluster.release");
  await copy.world.runFor(10_000);

  const changed = [...before].filter(([key, object]) => bank.store.objects.get(key) !== object);
  expect(changed.map(([key]) => key.split("/").at(-1)).sort()).toEqual([
    "alive.json",
    "owner.json",
  ]);
  expect(await listBackups(bank.store)).toHaveLength(2);
  expect((await verify(bank, "original")).rows).toBeGreaterThan(10);
});
