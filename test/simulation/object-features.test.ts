// Method: whole nodes under virtual time, in which expiry and lists meet encryption, restores,
// upgrades and registries that are behind.

import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { assertPresent } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { UpgradePlan } from "#core/api-types/server";
import { noteRule } from "#fixtures/object-partition";
import { SCHEMA_DOCUMENT_NAME } from "#platform/documents/document-table";
import type { ListedScopes } from "#runtime/objects/object-lists";
import { TABLES } from "#runtime/partition-store/keys";
import { DataDirectory } from "../../cluster/membership/data-directory.ts";
import {
  decodeNodesDocument,
  encodeNodesDocument,
  NODES_DOCUMENT,
} from "../../cluster/membership/nodes-document.ts";
import { editDocument } from "../../cluster/metadata/edit-document.ts";
import type { BackedUpBank, BankOptions } from "./nodes/backed-up-bank.ts";
import type { Handler } from "./nodes/sim-attempt.ts";
import type { SimServer } from "./nodes/sim-server.ts";
import { askList, callWrite, servicesWith, startNotes } from "./objects/note-cluster.ts";

const folder = mkdtempSync(join(tmpdir(), "object-features-"));
const masterKeyFile = join(folder, "key");
writeFileSync(masterKeyFile, randomBytes(32).toString("base64"));
afterAll(() => rmSync(folder, { recursive: true }));

const INDEXED = { "stet.index": "status" };
const EXPIRING = { ...INDEXED, "stet.expires-after": "60s" };
const HANDLED = { ...EXPIRING, "stet.on-expiry": "expiring" };
const handlers = new Map<string, Handler>([
  ["Note/write", (attempt, status) => attempt.set("status", status)],
  ["Note/expiring", (attempt) => attempt.get("status")],
]);

function start(metadata: Record<string, string>, more: Partial<BankOptions> = {}) {
  const services = servicesWith((name) => (name === "Note" ? metadata : {}));
  return startNotes({ services, handlers, ...more });
}

const serverOf = (bank: BackedUpBank) => bank.cluster.servers[0] as SimServer;
const hostOf = (bank: BackedUpBank) => assertPresent(serverOf(bank).host, "the node runs");

function write(bank: BackedUpBank, scope: string | undefined, key: string, status = "open") {
  const name = { scope, service: "Note", key };
  return bank.world.settle(callWrite(bank, name, `${bank.world.wallMs}`, status));
}

async function list(bank: BackedUpBank, range: ListedScopes = "all-scopes", query = {}) {
  const page = await bank.world.settle(askList(serverOf(bank), "Note", range, query));
  return page?.objects.map(({ key, values }) => `${key} ${values["status"]}`);
}

async function storedRows(bank: BackedUpBank) {
  const { host, run } = serverOf(bank);
  const all = { start: new Uint8Array(0), end: new Uint8Array(0) };
  const read = async () => {
    await host?.flush();
    return (await run?.store?.scan(all, { limit: 100_000 })) ?? [];
  };
  return bank.world.settle(read());
}

async function countRows(bank: BackedUpBank, ...tables: (keyof typeof TABLES)[]): Promise<number> {
  const numbers: readonly unknown[] = tables.map((table) => TABLES[table]);
  const isOfPartition = (key: Uint8Array) =>
    bank.cluster.partitionIds.includes(Buffer.from(key).readUInt16BE());
  return (await storedRows(bank)).filter(
    ({ key }) => isOfPartition(key) && numbers.includes(key[2]),
  ).length;
}

/** The marks that the log and the store of the node show. */
async function secretsOf(bank: BackedUpBank): Promise<string[]> {
  const parts = (await storedRows(bank)).flatMap(({ key, value }) => [key, value]);
  const disk = serverOf(bank).log.mount(bank.world.process());
  for (const { name, bytes } of disk.list()) parts.push(disk.open(name).read(0, bytes));
  return [
    ...new Set(
      Buffer.concat(parts)
        .toString("latin1")
        .match(/hush-[a-z]{4}/g),
    ),
  ].sort();
}

async function restart(bank: BackedUpBank): Promise<void> {
  serverOf(bank).crash();
  const isUp = () => serverOf(bank).host !== undefined;
  await bank.cluster.until(isUp, 60_000, () => "it does not start");
  await bank.world.runFor(5_000);
}

test("an encrypting node lists and expires objects, and stores no indexed value", async () => {
  const bank = await start(HANDLED, { encryption: { masterKeyFile } });
  await write(bank, "acme", "a", "hush-last");
  await write(bank, "acme", "b", "hush-head");
  await write(bank, undefined, "c", "hush-none");

  expect(await list(bank, { scope: "acme" }, { sort: "status" })).toEqual([
    "b hush-head",
    "a hush-last",
  ]);
  expect(await list(bank, "all-scopes", { where: { status: "hush-none" } })).toEqual([
    "c hush-none",
  ]);
  expect([await secretsOf(bank), await countRows(bank, "objectValues", "objectEntry")]).toEqual([
    [],
    0,
  ]);

  await bank.world.runFor(62_000);
  expect([await list(bank), await secretsOf(bank), bank.attempted.size]).toEqual([[], [], 6]);
});

test.each([EXPIRING, HANDLED])(
  "objects of a destroyed key are not listed, and hold up no others: %j",
  async (metadata) => {
    const bank = await start(metadata, {
      encryption: { masterKeyFile },
      settings: { partitionCount: 1 },
    });
    for (let i = 0; i < 10; i++) await write(bank, "acme", `${i}`);
    await write(bank, "bolt", "other");

    await bank.operate("keys.destroy", { scope: "acme" });

    await expect(list(bank, { scope: "acme" })).rejects.toMatchObject({ code: "KEY_DESTROYED" });
    expect(await list(bank)).toEqual(["other open"]);
    await bank.world.runFor(70_000);
    expect([await list(bank), await countRows(bank, "state", "objectQueue")]).toEqual([[], 0]);
  },
);

test("a cluster that begins to encrypt drops its index, and idleness goes on counting", async () => {
  const encryption = {};
  const bank = await start(EXPIRING, { encryption });
  await write(bank, "acme", "a", "hush-past");
  expect(await countRows(bank, "objectValues", "objectEntry")).toBeGreaterThan(0);
  await bank.world.runFor(30_000);

  Object.assign(encryption, { masterKeyFile });
  await restart(bank);
  await write(bank, "acme", "b", "hush-late");

  expect(await list(bank)).toEqual(["a hush-past", "b hush-late"]);
  expect(await countRows(bank, "objectValues", "objectEntry")).toBe(0);
  expect(await secretsOf(bank)).toEqual(["hush-past"]);
  await bank.world.runFor(30_000);
  expect(await list(bank)).toEqual(["b hush-late"]);
});

test("after a resize, lists and cursors work, and idleness goes on counting", async () => {
  const bank = await start(EXPIRING);
  for (const key of ["a", "b"]) await write(bank, undefined, key);
  await bank.world.runFor(30_000);
  await write(bank, "acme", "c");
  const first = await bank.world.settle(
    askList(serverOf(bank), "Note", "all-scopes", { limit: 1 }),
  );
  await bank.backUp();

  const copy = await bank.restored({ restoreBackup: "latest", restorePartitions: 3 });

  expect(await list(copy, "all-scopes", { cursor: first?.cursor })).toEqual(["b open", "c open"]);
  await copy.world.runFor(35_000);
  expect(await list(copy)).toEqual(["c open"]);
  await copy.world.runFor(30_000);
  expect(await list(copy)).toEqual([]);
});

test.each([
  ["cluster.release", {}],
  ["cluster.releaseServices", { services: ["Note"] }],
])("nothing expires in a paused cluster until %s", async (release, request) => {
  const bank = await start(EXPIRING);
  await write(bank, "acme", "a");
  await bank.backUp();
  const copy = await bank.restored({ restoreBackup: "latest", restore: "paused" });
  await copy.operate("cluster.releaseServices", { services: ["Draft"] });

  await copy.world.runFor(90_000);
  expect(await list(copy)).toEqual(["a open"]);

  await copy.operate(release, request);
  await copy.world.runFor(2_000);
  expect(await list(copy)).toEqual([]);
});

test("a longer time, set in a paused cluster, keeps the objects of an old backup", async () => {
  const bank = await start(EXPIRING);
  await write(bank, "acme", "a");
  await bank.backUp();
  const copy = await bank.restored({ restoreBackup: "latest", restore: "paused" });
  await copy.world.runFor(90_000);

  const { status } = await copy.manage("PATCH", "/services/Note", { expires_after: "1h" });
  await copy.operate("cluster.release", {});
  await copy.world.runFor(2_000);

  expect([status, await list(copy)]).toEqual([200, ["a open"]]);
});

test("metadata from an earlier build has no effect until the upgrade is finished", async () => {
  const format = vi.spyOn(DataDirectory.prototype, "formatVersion", "get").mockReturnValue(4);
  onTestFinished(() => format.mockRestore());
  const bank = await start({ "later.index": "status", "later.expires-after": "60s" });
  const { metadata } = assertPresent(serverOf(bank).cluster, "the node runs");
  // This build refuses the metadata, so the test puts it into the stored registry.
  const rename = async () => {
    const root = assertPresent(await metadata.getLatest(SCHEMA_DOCUMENT_NAME), "it is stored");
    const registry = decodeJson<{ deployments: string[] }>(root.contents);
    const part = await metadata.getLatest(`schema/deployments/${registry.deployments[0]}`);
    const text = `${gunzipSync(assertPresent(part, "it is stored").contents)}`;
    const deployments = [JSON.parse(text.replaceAll("later.", "stet."))];
    await metadata.put(
      SCHEMA_DOCUMENT_NAME,
      encodeJson({ ...registry, deployments }),
      root.version,
    );
  };
  await bank.world.settle(rename());
  await write(bank, "acme", "a");
  await bank.world.runFor(90_000);

  await expect(list(bank)).rejects.toMatchObject({ code: "UPGRADE_UNFINISHED" });
  expect(await countRows(bank, "objectService", "objectValues", "objectEntry", "objectQueue")).toBe(
    0,
  );

  // The cluster was made by this build, so its document has no upgrade to finish yet.
  const unfinishing = editDocument(
    metadata,
    NODES_DOCUMENT,
    (stored) =>
      stored && encodeNodesDocument({ ...decodeNodesDocument(stored.contents), format: 4 }),
  );
  await bank.world.settle(unfinishing);
  const listed = async () => (await bank.operate<UpgradePlan>("cluster.upgradePlan")).services;
  expect((await listed()).flatMap(({ effects }) => effects.map(({ text }) => text))).toEqual([
    "state expires after 1 minute without a write",
    "objects can be listed by status",
  ]);
  format.mockRestore();
  await bank.operate("cluster.finishUpgrade");
  expect(await listed()).toEqual([]);
  await bank.world.runFor(58_000);
  expect(await list(bank)).toEqual(["a open"]);
  await bank.world.runFor(4_000);
  expect(await list(bank)).toEqual([]);
});

test("a leader whose node is behind lets nothing expire under the older rule", async () => {
  const bank = await start(INDEXED);
  await write(bank, "acme", "a");
  const host = hostOf(bank);
  const present = host.rules.known ?? [];
  const { promise: hasCaughtUp, resolve } = Promise.withResolvers<boolean>();
  host.rules.refresh = () => hasCaughtUp;
  const older = [noteRule({ afterMs: 1_000, index: "status" })];

  host.updateRules(older);
  await bank.world.runFor(5_000);
  // Its partitions have the older rule for a while longer.
  host.rules.set(present, []);
  resolve(true);
  await bank.world.runFor(5_000);

  expect(await list(bank)).toEqual(["a open"]);
});

test.each(["never", ""])(
  "an expiry that becomes %j has ended when the operator is told",
  async (text) => {
    const bank = await start({ "stet.expires-after": "60s" });
    serverOf(bank).log.faults.latencyMs = [50, 50];
    const host = hostOf(bank);

    const { status } = await bank.manage("PATCH", "/services/Note", { expires_after: text });

    const counts = host.allPartitionIds.map(
      (id) => host.processor(id)?.store.catalogue.services().size,
    );
    expect([status, counts]).toEqual([200, [0, 0]]);
  },
);
