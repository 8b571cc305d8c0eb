// The fixtures are stores that releases have written, as `record-keys.ts` describes.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, describe, expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import type { EncryptionKeysReport } from "#core/api-types/operators";
import { MemoryStore } from "../../unit/backup/snapshots/memory-store.ts";
import { ScriptedCluster } from "../streams/scripted-cluster.ts";
import { fillKeyDocument, type RecordedKeys } from "./record-keys.ts";

const [V7, V8] = [readKeys("v7"), readKeys("v8")];
const folder = mkdtempSync(join(tmpdir(), "stored-keys-"));
const [FIRST, SECOND] = [join(folder, "first"), join(folder, "second")];
writeFileSync(FIRST, V7.masterKey);
writeFileSync(SECOND, "8".repeat(64));

afterAll(() => rmSync(folder, { recursive: true }));

function readKeys(name: string): RecordedKeys {
  const file = readFileSync(new URL(`fixtures/${name}/keys.json.gz`, import.meta.url));
  return JSON.parse(gunzipSync(file).toString());
}

async function restore(recorded: RecordedKeys, restoreBackup: string, encryption: object) {
  const store = new MemoryStore();
  for (const [key, text] of Object.entries(recorded.objects)) {
    await store.put(key, Buffer.from(text, "base64"));
  }
  const restore = { restoreBackup, wallMs: recorded.wallMs + 3_600_000 };
  // With the seed of the recording, the new cluster would draw the fingerprint of the old one.
  return ScriptedCluster.start({ seed: 2, store, restore, encryption });
}

/** Expects that the living scopes have their data, and the others their receipts and no data. */
async function expectWhole(recorded: RecordedKeys, cluster: ScriptedCluster, backup: string) {
  for (const scope of recorded.living) {
    const rotated = backup === "late" && scope === recorded.living[0] ? ["rotated"] : [];
    expect(await cluster.values(`@${scope}/chat`)).toEqual([scope, ...rotated]);
  }
  for (const report of recorded.receipts) {
    const { scope } = report;
    await expect(cluster.values(`@${scope}/chat`)).rejects.toMatchObject({ code: "KEY_DESTROYED" });
    expect(await cluster.bank.operate("keys.destroy", { scope })).toEqual(report);
  }
}

describe.each([
  ["v7", V7, 3],
  ["v8", V8, 1_003],
])("the store of %s", (_, recorded, destroyed) => {
  test.each(["early", "late"])("opens its backup %s with the destroyed keys", async (name) => {
    const cluster = await restore(recorded, name, { masterKeyFile: FIRST });

    await expectWhole(recorded, cluster, name);
    const keys = await cluster.bank.operate<EncryptionKeysReport>("keys.list");
    expect(keys.destroyed).toHaveLength(destroyed);
  });
});

test("the keys of v7 pass 1,000 destroyed, then a crash, a new master key and a restore", async () => {
  const encryption = { masterKeyFile: FIRST, previousMasterKeyFile: undefined };
  const cluster = await restore(V7, "late", encryption);
  const { bank } = cluster;
  const server = assertPresent(bank.cluster.servers[0], "the cluster has a node");
  await fillKeyDocument(cluster, FIRST);
  const [living, scope] = [V7.living.slice(0, -1), V7.living.at(-1)];

  const report = await bank.operate("keys.destroy", { scope });
  const before = await bank.operate<EncryptionKeysReport>("keys.list");
  Object.assign(encryption, { masterKeyFile: SECOND, previousMasterKeyFile: FIRST });
  server.crash();
  server.start();
  await bank.world.runFor(60_000);
  const after = await bank.operate<EncryptionKeysReport>("keys.list");
  const copy = new ScriptedCluster();
  copy.bank = await bank.restored(
    { restoreBackup: "early" },
    { seed: 3, encryption: { masterKeyFile: SECOND } },
  );

  expect(after.destroyed).toHaveLength(1_001);
  expect(after.masterKey).not.toBe(before.masterKey);
  for (const [each, backup] of [[cluster, "late"] as const, [copy, "early"] as const]) {
    await expectWhole({ ...V7, living }, each, backup);
    await expect(each.values(`@${scope}/chat`)).rejects.toMatchObject({ code: "KEY_DESTROYED" });
    expect(await each.bank.operate("keys.destroy", { scope })).toEqual(report);
  }
});
