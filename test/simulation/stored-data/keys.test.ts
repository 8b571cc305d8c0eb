// The fixture is a store that 0.6.0 has written, as `record-keys.ts` describes.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import type { EncryptionKeysReport } from "#core/api-types/operators";
import { KEY_DOCUMENT_NAME } from "#security/encryption/key-document";
import { decodeKeyDocument, encodeKeyDocument } from "#security/encryption/key-document-codec";
import { openMasterKeys } from "#security/encryption/master-key";
import { MemoryStore } from "../../unit/backup/snapshots/memory-store.ts";
import { withReceipts } from "../../unit/security/encryption/aged-keys.ts";
import { ScriptedCluster } from "../streams/scripted-cluster.ts";
import type { RecordedKeys } from "./record-keys.ts";

const file = readFileSync(new URL("fixtures/v7/keys.json.gz", import.meta.url));
const recorded: RecordedKeys = JSON.parse(gunzipSync(file).toString());
const folder = mkdtempSync(join(tmpdir(), "stored-keys-"));
const [FIRST, SECOND] = [join(folder, "first"), join(folder, "second")];
writeFileSync(FIRST, recorded.masterKey);
writeFileSync(SECOND, "8".repeat(64));

afterAll(() => rmSync(folder, { recursive: true }));

async function restore(restoreBackup: string, encryption: object) {
  const store = new MemoryStore();
  for (const [key, text] of Object.entries(recorded.objects)) {
    await store.put(key, Buffer.from(text, "base64"));
  }
  const restore = { restoreBackup, wallMs: recorded.wallMs + 3_600_000 };
  // With the seed of the recording, the new cluster would draw the fingerprint of the old one.
  return ScriptedCluster.start({ seed: 2, store, restore, encryption });
}

/** Expects that the living scopes have their data, and the others their receipts and no data. */
async function expectWhole(cluster: ScriptedCluster, backup: string, living = recorded.living) {
  for (const scope of living) {
    const rotated = backup === "late" && scope === recorded.living[0] ? ["rotated"] : [];
    expect(await cluster.values(`@${scope}/chat`)).toEqual([scope, ...rotated]);
  }
  for (const report of recorded.receipts) {
    const { scope } = report;
    await expect(cluster.values(`@${scope}/chat`)).rejects.toMatchObject({ code: "KEY_DESTROYED" });
    expect(await cluster.bank.operate("keys.destroy", { scope })).toEqual(report);
  }
}

test.each(["early", "late"])("the backup %s of v7 opens with its destroyed keys", async (name) => {
  await expectWhole(await restore(name, { masterKeyFile: FIRST }), name);
});

test("the keys of v7 pass 1,000 destroyed, then a crash, a new master key and a restore", async () => {
  const encryption = { masterKeyFile: FIRST, previousMasterKeyFile: undefined };
  const cluster = await restore("late", encryption);
  const { bank } = cluster;
  const server = assertPresent(bank.cluster.servers[0], "the cluster has a node");
  const { metadata } = assertPresent(server.run?.node, "the node runs").cluster;
  const masters = openMasterKeys({ ...encryption, masterKeyCommand: undefined });
  const { contents, version } = assertPresent(await metadata.get(KEY_DOCUMENT_NAME), "it has keys");
  const aged = withReceipts(await decodeKeyDocument(contents, masters), 1_000);
  const encoded = await encodeKeyDocument(aged, masters);
  await bank.world.settle(metadata.put(KEY_DOCUMENT_NAME, encoded, version));
  await bank.world.runFor(5_000);
  const [living, scope] = [recorded.living.slice(0, -1), recorded.living.at(-1)];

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
    await expectWhole(each, backup, living);
    await expect(each.values(`@${scope}/chat`)).rejects.toMatchObject({ code: "KEY_DESTROYED" });
    expect(await each.bank.operate("keys.destroy", { scope })).toEqual(report);
  }
});
