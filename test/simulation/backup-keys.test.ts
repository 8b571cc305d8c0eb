// Method: whole nodes under virtual time, which encrypt and have tokens, while their store is away
// or after a restore.
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, describe, expect, test, vi } from "vitest";
import { chooseRestorePoint, listBackups } from "#backup/backups/index";
import { assertPresent } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { EventsDocument } from "#connectors/events/events-document";
import { BACKUP_FOLDERS_DOCUMENT } from "#core/api-types/backups";
import type { EncryptionKeysReport } from "#core/api-types/operators";
import { ServerError } from "#core/errors/index";
import { unavailable } from "../unit/backup/snapshots/memory-store.ts";
import { BackedUpBank, type BankOptions, movedBy } from "./nodes/backed-up-bank.ts";
import type { SimServer } from "./nodes/sim-server.ts";

const folder = mkdtempSync(join(tmpdir(), "backup-keys-"));
const [FIRST, SECOND] = ["first", "second"].map((name) => {
  writeFileSync(join(folder, name), randomBytes(32).toString("base64"));
  return join(folder, name);
}) as [string, string];
const TOKENS = "/stet/access/tokens";
const ON_REQUEST = { intervalMs: undefined, keptCount: 2 };

afterAll(() => rmSync(folder, { recursive: true }));

function start(more: Partial<BankOptions> = {}) {
  const settings = { partitionCount: 2, digestIntervalMs: 0 };
  const encryption = { masterKeyFile: FIRST };
  return BackedUpBank.start({
    seed: 1,
    machines: 1,
    settings,
    backup: ON_REQUEST,
    encryption,
    ...more,
  });
}

async function backedUp(more: Partial<BankOptions> = {}) {
  const bank = await start(more);
  await bank.transfer(2);
  await bank.backUp({ name: "original" });
  return bank;
}

/** The cluster that replaces one whose process was killed. */
async function replace(bank: BackedUpBank, seed: number, wish: object = {}) {
  for (const server of bank.cluster.servers) server.crash();
  const restore = { restore: "paused", ...wish, wallMs: bank.world.wallMs } as const;
  return start({ seed, store: bank.store, restore });
}

async function release(bank: BackedUpBank): Promise<void> {
  await bank.operate("cluster.release");
  await bank.world.runFor(40_000);
}

async function restart(bank: BackedUpBank, disks?: SimServer): Promise<void> {
  const server = bank.cluster.servers[0] as SimServer;
  server.crash();
  if (disks !== undefined) await server.copyDisksFrom(disks);
  await bank.cluster.until(
    () => server.host !== undefined,
    60_000,
    () => "it does not start",
  );
  await bank.world.runFor(5_000);
}

async function restartWithSecondKey(bank: BackedUpBank, encryption: object): Promise<void> {
  Object.assign(encryption, { masterKeyFile: SECOND, previousMasterKeyFile: FIRST });
  await restart(bank);
  await bank.world.runFor(35_000);
}

async function destroy(bank: BackedUpBank) {
  const { receipt } = await bank.operate<{ receipt: string }>("keys.destroy", { scope: "acme" });
  return JSON.parse(receipt) as { readonly not_reached: readonly string[] };
}

async function isDestroyedIn(bank: BackedUpBank, restoreBackup: string): Promise<boolean> {
  const copy = await bank.restored({ restoreBackup });
  const rotating = copy.operate("keys.rotate", { scope: "acme" });
  return rotating.then(
    () => false,
    ({ code }) => code === "KEY_DESTROYED",
  );
}

/** The marked secrets in some objects of a store, also in base64 and compressed. */
function secretsIn(objects: Iterable<{ readonly bytes: Uint8Array }>): readonly string[] {
  const texts = [...objects].flatMap(({ bytes }) => {
    const text = Buffer.from(bytes).toString("latin1");
    const parts = (text.match(/[\w+/-]{16,}/g) ?? []).map((part) => Buffer.from(part, "base64"));
    return [
      text,
      ...parts.map((part) => `${part.readUInt16BE() === 0x1f8b ? gunzipSync(part) : part}`),
    ];
  });
  return [...new Set(texts.join().match(/hush-[a-z]+/g))].sort();
}

test("secrets from before the master key leave the backups by themselves, and survive a restore", async () => {
  const encryption = {};
  const bank = await start({ encryption });
  const listed = async (each: BackedUpBank) =>
    JSON.stringify(await each.manage("GET", "/deployments"));
  const [id = ""] = /dp_\w+/.exec(await listed(bank)) ?? [];
  const deployment = { additional_headers: { a: "hush-header" } };
  await bank.manage("PATCH", `/deployments/${id}`, deployment);
  const properties = { "bootstrap.servers": "kafka.test:1", "sasl.password": "hush-kafka" };
  await bank.manage("POST", "/kafka-clusters", { name: "main", properties });
  const webhook = { url: "http://shop.test/hush-path", headers: { a: "hush-token" } };
  await bank.manage("PUT", "/stet/events/destinations/shop", webhook);
  await bank.backUp();
  const earlier = new Set(bank.store.objects.values());
  expect(secretsIn(earlier)).toHaveLength(4);

  Object.assign(encryption, { masterKeyFile: FIRST });
  await restart(bank);
  await bank.backUp();

  expect(secretsIn(new Set(bank.store.objects.values()).difference(earlier))).toEqual([]);
  const copy = await bank.restored({});
  expect((await listed(copy)).match(/hush-\w+/g)).toEqual(["hush-header"]);
  const shop = await copy.manage("GET", "/stet/events/destinations/shop");
  expect(JSON.stringify(shop)).toContain("http://shop.test");
});

describe("while the store is away", () => {
  test("a destroyed key gets no receipt, until the backups have lost it too", async () => {
    const bank = await backedUp();
    bank.storeFaults.failOneIn = 1;

    await expect(destroy(bank)).rejects.toMatchObject({ code: "BACKUP_PENDING" });
    const report = await bank.operate<EncryptionKeysReport>("keys.list");
    expect(report).toMatchObject({ destroyed: [], destroying: ["acme"], notReached: [] });
    expect(bank.conditions).toEqual(["BACKUP_KEYS_BEHIND"]);

    bank.storeFaults.failOneIn = 0;
    expect((await destroy(bank)).not_reached).toEqual([]);
    expect(await isDestroyedIn(bank, "original")).toBe(true);
  });

  test("one failed listing of the folders leaves no mark in the receipt", async () => {
    const bank = await backedUp();
    await bank.world.runFor(5_000);
    vi.spyOn(bank.store, "listFolders").mockRejectedValueOnce(unavailable());

    expect((await destroy(bank)).not_reached).toEqual([]);
  });

  test.each([
    ["fails", () => Promise.reject(unavailable())],
    ["hangs", () => new Promise<never>(() => undefined)],
  ])("there is no receipt while the listing of the folders %s", async (_, list) => {
    const bank = await backedUp();
    const listing = vi.spyOn(bank.store, "listFolders").mockImplementation(list);

    await expect(destroy(bank)).rejects.toMatchObject({ code: "BACKUP_PENDING" });

    listing.mockRestore();
    expect((await destroy(bank)).not_reached).toEqual([]);
  });

  test("credentials that may not list get a receipt, which names the destination", async () => {
    const bank = await backedUp();
    const details = { location: "memory", key: "backups/" };
    const refusal = new ServerError("OBJECT_STORE_REFUSED", "Access Denied", { details });
    vi.spyOn(bank.store, "listFolders").mockRejectedValue(refusal);

    expect((await destroy(bank)).not_reached).toEqual(["memory"]);
  });

  test("the receipt names another cluster's folder that cannot be read", async () => {
    const bank = await backedUp();
    await bank.store.put("backups/7/keys.json", new Uint8Array());
    bank.store.onGet = (key) => {
      if (key.startsWith("backups/7/")) throw unavailable();
    };

    expect((await destroy(bank)).not_reached).toEqual(["memory/backups/7"]);
  });

  test("a folder that is not mounted gives no receipt, and gets the keys when it is back", async () => {
    const bank = await backedUp();
    const { objects } = bank.store;
    const mounted = [...objects];
    objects.clear();

    await expect(destroy(bank)).rejects.toThrow("mount the folder");
    // The keeper writes to the empty folder meanwhile.
    await bank.world.runFor(400_000);
    await expect(destroy(bank)).rejects.toThrow("mount the folder");

    objects.clear();
    for (const [key, object] of mounted) objects.set(key, object);
    await bank.world.runFor(65_000);
    expect(await isDestroyedIn(bank, "original")).toBe(true);
    expect((await destroy(bank)).not_reached).toEqual([]);
  });

  test("keys that have not changed are not reported as behind", async () => {
    const bank = await backedUp();
    bank.storeFaults.failOneIn = 1;

    const conditions = new Set<string>();
    for (let second = 0; second < 70; second++) {
      await bank.world.runFor(1_000);
      for (const code of bank.conditions) conditions.add(code);
    }

    expect([...conditions]).toEqual([]);
  });

  test("a token is revoked on the nodes, and the answer says that the backups have it", async () => {
    const bank = await backedUp();
    for (const name of ["root", "leaked"])
      await bank.manage("POST", TOKENS, { name, roles: ["admin"] });
    await bank.world.runFor(3_000);
    const revoke = async () => (await bank.manage("DELETE", `${TOKENS}/leaked`)).status;
    const tokensIn = async (each: BackedUpBank) => (await each.manage("GET", TOKENS)).json;
    const onlyRoot = { tokens: [{ name: "root" }] };

    bank.storeFaults.failOneIn = 1;
    expect([await revoke(), await tokensIn(bank), await revoke()]).toMatchObject([
      503,
      onlyRoot,
      503,
    ]);

    expect((await bank.manage("DELETE", `${TOKENS}/leaked`)).json["message"]).toContain(
      '"leaked" is revoked or unknown on the nodes, but a restore could undo that',
    );

    bank.storeFaults.failOneIn = 0;
    expect([await revoke(), await tokensIn(await bank.restored({}))]).toMatchObject([
      404,
      onlyRoot,
    ]);
  });

  test("a webhook gets its new secret, and the answer says which backups lack it", async () => {
    const bank = await backedUp();
    const path = "/stet/events/destinations/shop";
    await bank.manage("PUT", path, { url: "http://shop.test/" });
    const rotate = async () => (await bank.manage("POST", `${path}/rotate-secret`, {})).json;

    bank.storeFaults.failOneIn = 1;
    expect(await rotate()).toMatchObject({
      secret: expect.stringContaining("whsec_"),
      backups_pending: [expect.stringContaining("memory")],
    });

    bank.storeFaults.failOneIn = 0;
    await bank.world.runFor(10_000);
    expect(await rotate()).not.toHaveProperty("backups_pending");
  });

  test("a new master key shows only when the backups open with it", async () => {
    const encryption: Record<string, string | undefined> = { masterKeyFile: FIRST };
    const bank = await backedUp({ encryption });
    const { masterKey: first } = await bank.operate<EncryptionKeysReport>("keys.list");
    bank.storeFaults.failOneIn = 1;
    await restartWithSecondKey(bank, encryption);

    const waiting = await bank.operate<EncryptionKeysReport>("keys.list");
    expect([waiting.masterKey, waiting.reason]).toEqual([
      first,
      expect.stringContaining("backups"),
    ]);
    expect(bank.conditions).toContain("ENCRYPTION_WAITS");

    bank.storeFaults.failOneIn = 0;
    await bank.world.runFor(10_000);
    expect((await bank.operate<EncryptionKeysReport>("keys.list")).masterKey).not.toBe(first);
    Object.assign(encryption, { previousMasterKeyFile: undefined });
    expect(movedBy(bank.orders, await (await bank.restored({})).finish())).toHaveLength(2);
  });

  test("a new master key that cannot be written does not have the store read all the time", async () => {
    const encryption: Record<string, string | undefined> = { masterKeyFile: FIRST };
    const bank = await backedUp({ encryption });
    bank.store.onPut = () => Promise.reject(unavailable());
    await restartWithSecondKey(bank, encryption);

    let reads = 0;
    bank.store.onGet = (key) => void (key.endsWith("/keys.json") && reads++);
    await bank.world.runFor(60_000);

    expect(bank.conditions).toContain("ENCRYPTION_WAITS");
    expect(reads).toBeLessThanOrEqual(60);
  });
});

describe("a node that starts from a disk of before a destruction", () => {
  async function setBack() {
    const bank = await backedUp();
    const disks = await bank.cluster.servers[0]?.copyDisks();
    await destroy(bank);
    await restart(bank, disks);
    return bank;
  }

  test("does not give the key back to the backups, however young the disk is", async () => {
    const bank = await setBack();

    expect(await isDestroyedIn(bank, "original")).toBe(true);
    expect(bank.conditions).toEqual(["BACKUP_FOLDER_TAKEN"]);
  });

  test("takes its folder over only after it has destroyed the key again", async () => {
    const bank = await setBack();

    await expect(bank.operate("backups.takeOver")).rejects.toThrow('"stet keys destroy acme"');
    await destroy(bank);
    await bank.operate("backups.takeOver");

    await bank.world.runFor(5_000);
    expect([bank.conditions, await isDestroyedIn(bank, "original")]).toEqual([[], true]);
  });
});

describe("a restored cluster", () => {
  test("keeps up the keys of the folders that it has inherited, also after a resize", async () => {
    const second = await replace(await backedUp(), 2);
    await expect(destroy(second)).rejects.toThrow('after "stet cluster resume"');
    await release(second);
    await second.backUp({ name: "second" });
    // The backup of the first cluster once more: the second one was a mistake.
    const third = await replace(second, 3, { restoreBackup: "original", restorePartitions: 3 });
    await release(third);

    expect((await destroy(third)).not_reached).toEqual([]);
    expect([await isDestroyedIn(third, "original"), await isDestroyedIn(third, "second")]).toEqual([
      true,
      true,
    ]);
  });

  test("gets its receipt from a store that takes seconds for each request", async () => {
    const heir = await replace(await backedUp(), 2);
    await release(heir);
    Object.assign(heir.storeFaults, { delayMsMin: 2_500, delayMsMax: 2_500 });

    await expect(destroy(heir)).rejects.toMatchObject({ code: "BACKUP_PENDING" });
    await heir.world.runFor(30_000);

    expect((await destroy(heir)).not_reached).toEqual([]);
  });

  test("is the default of commands, and its retention removes the folder before", async () => {
    const heir = await replace(await backedUp(), 2);
    await release(heir);
    const newest = async () => (await chooseRestorePoint(heir.store, {})).manifest.summary.name;
    const names = async () =>
      (await listBackups(heir.store))
        .flatMap(({ backups }) => backups.map(({ name }) => name))
        .sort();
    const [{ location }] = (await heir.list()).inherited as [{ location: string }] & [never];
    expect(await newest()).toBe("original");

    await heir.backUp({ name: "a" });
    expect([await newest(), await names()]).toEqual(["a", ["a", "original"]]);

    await heir.backUp({ name: "b" });
    await heir.world.runFor(30_000);
    expect([await newest(), await names()]).toEqual(["b", ["a", "b"]]);
    expect(heir.store.keys(`${location}`.replace("memory/", ""))).toEqual([]);
    expect((await destroy(heir)).not_reached).toEqual([]);
  });

  test("inherits nothing of an original that still works, and its receipt says so", async () => {
    const bank = await backedUp();
    const { location } = await bank.list();
    const restore = { restore: "paused", wallMs: bank.world.wallMs } as const;
    const copy = await start({ seed: 2, store: bank.store, restore });
    await copy.operate("cluster.release");
    for (let round = 0; round < 8; round++) {
      for (const { world } of [bank, copy]) await world.runFor(5_000);
    }
    for (const name of ["a", "b"]) await copy.backUp({ name });

    expect((await destroy(copy)).not_reached).toEqual([location]);
    expect(await isDestroyedIn(bank, "original")).toBe(false);
    await expect(chooseRestorePoint(bank.store, {})).rejects.toMatchObject({
      code: "BACKUP_AMBIGUOUS",
    });

    await copy.operate("backups.takeOver", { fingerprint: location.split("/").at(-1) });
    for (const { world } of [copy, bank]) await world.runFor(25_000);
    expect(await isDestroyedIn(copy, "original")).toBe(true);
    expect(bank.conditions).toEqual(["BACKUP_FOLDER_TAKEN"]);
  });

  test("does not give back a key that its original has destroyed since", async () => {
    const bank = await backedUp();
    const { clusterFingerprint: fingerprint } = await bank.list();
    const restore = { restore: "paused", wallMs: bank.world.wallMs } as const;
    const copy = await start({ seed: 2, store: bank.store, restore });
    await destroy(bank);

    await release(copy);

    expect(await isDestroyedIn(copy, "original")).toBe(true);
    await expect(copy.operate("backups.takeOver", { fingerprint })).rejects.toMatchObject({
      code: "BACKUP_CONFLICT",
    });
  });

  test("does not give back a token that its original has revoked since", async () => {
    const bank = await backedUp();
    for (const name of ["root", "leaked"])
      await bank.manage("POST", TOKENS, { name, roles: ["admin"] });
    await bank.world.runFor(3_000);
    const restore = { restore: "paused", wallMs: bank.world.wallMs } as const;
    const copy = await start({ seed: 2, store: bank.store, restore });
    await bank.manage("DELETE", `${TOKENS}/leaked`);

    await release(copy);

    const { json } = await (await copy.restored({})).manage("GET", TOKENS);
    expect(json).toMatchObject({ tokens: [{ name: "root" }] });
  });

  test("of an earlier release inherits nothing of an original that has worked beside it", async () => {
    const bank = await backedUp();
    const restore = { restore: "paused", wallMs: bank.world.wallMs } as const;
    const staging = await start({ seed: 2, store: bank.store, restore });
    const { metadata } = assertPresent(staging.cluster.servers[0]?.cluster, "the node runs");
    await staging.world.settle(
      metadata.put(BACKUP_FOLDERS_DOCUMENT, encodeJson({ tokens: {} }), 1),
    );
    await staging.backUp({ name: "staging" });
    await bank.world.runFor(60_000);
    await bank.backUp({ name: "later" });
    // Both are being upgraded.
    await bank.world.settle(bank.cluster.servers[0]?.stop() ?? Promise.reject());

    await release(staging);

    for (const name of ["a", "b"]) await staging.backUp({ name });
    await staging.world.runFor(5_000);
    const names = (await listBackups(bank.store)).map(({ backups }) =>
      backups.map((it) => it.name),
    );
    expect(names).toContainEqual(["original", "later"]);
  });

  test("names in its receipt a folder with its keys that it has never heard of", async () => {
    const bank = await backedUp();
    const { location } = await bank.list();
    // The second cluster is lost before its release, and has inherited nothing.
    const second = await replace(bank, 2);
    await second.backUp({ name: "second" });
    const third = await replace(second, 3, { restoreBackup: "second" });
    await (await start({ seed: 4, store: bank.store })).backUp({ name: "unrelated" });
    await release(third);

    expect((await destroy(third)).not_reached).toEqual([location]);
  });

  test("keeps up its folders after a restart, also without a backup of its own", async () => {
    const bank = await backedUp();
    const { clusterFingerprint: fingerprint } = await bank.list();
    const heir = await replace(bank, 2);
    await heir.operate("backups.takeOver", { fingerprint });

    await restart(heir);

    expect((await destroy(heir)).not_reached).toEqual([]);
    expect(await isDestroyedIn(heir, "original")).toBe(true);
  });

  test("has the newest secrets of webhooks and revoked certificates, whatever the moment", async () => {
    const bank = await start({ encryption: {} });
    const secretOf = (fill: string) => `whsec_${Buffer.alloc(24, fill).toString("base64")}`;
    const path = "/stet/events/destinations";
    await bank.manage("PUT", `${path}/shop`, { url: "http://shop.test/", secret: secretOf("a") });
    await bank.backUp();
    await bank.manage("POST", `${path}/shop/rotate-secret`, {
      secret: secretOf("b"),
      overlap: "0s",
    });
    await bank.manage("PUT", `${path}/later`, { url: "http://later.test/" });
    const revoked = { version: 1, revoked: [{ name: "lost", atMs: 1 }] };
    const metadataOf = ({ cluster }: BackedUpBank) => cluster.servers[0]?.cluster?.metadata;
    const contents = Buffer.from(JSON.stringify(revoked));
    const writing = metadataOf(bank)?.put("access/revoked-certificates", contents, 0);
    await bank.world.settle(writing ?? Promise.reject());
    await bank.world.runFor(3_000);

    const copy = await bank.restored({});

    const read = async <T>(name: string) =>
      decodeJson<T>((await metadataOf(copy)?.get(name))?.contents ?? new Uint8Array());
    expect((await read<EventsDocument>("schema/events")).destinations).toMatchObject([
      { name: "shop", receiver: { secrets: [{ text: secretOf("b") }] } },
    ]);
    expect(await read("access/revoked-certificates")).toEqual(revoked);
  });
});
