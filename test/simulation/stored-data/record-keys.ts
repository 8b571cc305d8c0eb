/**
 * Records the store of an encrypting cluster. Each scope writes its name into a stream before the
 * backup "early". Then some keys are rotated and others destroyed, and the backup "late" follows.
 * From `v8` on, so many keys are destroyed that their document has the packed form.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { assertPresent } from "#base/assert";
import type { KeyDestructionReport } from "#core/api-types/operators";
import { appendOf, createOf, messagesOf } from "#fixtures/stream-commands";
import { KEY_DOCUMENT_NAME } from "#security/encryption/key-document";
import { decodeKeyDocument, encodeKeyDocument } from "#security/encryption/key-document-codec";
import { openMasterKeys } from "#security/encryption/master-key";
import { withReceipts } from "../../unit/security/encryption/aged-keys.ts";
import { ScriptedCluster } from "../streams/scripted-cluster.ts";

export interface RecordedKeys {
  readonly wallMs: number;
  readonly masterKey: string;
  /** The objects of the store by their keys, in base64. */
  readonly objects: Readonly<Record<string, string>>;
  /** The scopes that keep their key. The first has added "rotated" under a second key. */
  readonly living: readonly string[];
  readonly receipts: readonly KeyDestructionReport[];
}

/** Fills the cluster's key document up to the 1,000 destroyed keys that its first form holds. */
export async function fillKeyDocument({ bank }: ScriptedCluster, masterKeyFile: string) {
  const node = assertPresent(bank.cluster.servers[0]?.run?.node, "the first node runs");
  const { metadata } = node.cluster;
  const unused = { previousMasterKeyFile: undefined, masterKeyCommand: undefined };
  const masters = openMasterKeys({ masterKeyFile, ...unused });
  const { contents, version } = assertPresent(await metadata.get(KEY_DOCUMENT_NAME), "it has keys");
  const aged = withReceipts(await decodeKeyDocument(contents, masters), 1_000);
  const encoded = await encodeKeyDocument(aged, masters);
  await bank.world.settle(metadata.put(KEY_DOCUMENT_NAME, encoded, version));
  await bank.world.runFor(5_000);
}

export async function recordKeys(): Promise<Uint8Array> {
  const folder = mkdtempSync(join(tmpdir(), "record-keys-"));
  const [masterKeyFile, masterKey] = [join(folder, "key"), "7".repeat(64)];
  writeFileSync(masterKeyFile, masterKey);
  const cluster = await ScriptedCluster.start({ encryption: { masterKeyFile } });
  const { bank } = cluster;
  const [living, leaving] = [
    ["ada", "bob", "cyd", "dan", "eve", "fay"],
    ["gil", "hal", "ivy"],
  ];
  for (const scope of [...living, ...leaving]) {
    await cluster.write(`@${scope}/chat`, createOf({ messages: messagesOf([scope]) }));
  }
  await bank.backUp({ name: "early" });
  for (const scope of ["ada", "gil"]) {
    await bank.operate("keys.rotate", { scope });
    await cluster.write(`@${scope}/chat`, appendOf(["rotated"]));
  }
  await fillKeyDocument(cluster, masterKeyFile);
  const receipts: KeyDestructionReport[] = [];
  for (const scope of leaving) receipts.push(await bank.operate("keys.destroy", { scope }));
  await bank.backUp({ name: "late" });
  rmSync(folder, { recursive: true });
  const objects: Record<string, string> = {};
  for (const [key, { bytes }] of bank.store.objects) {
    objects[key] = Buffer.from(bytes).toString("base64");
  }
  const recorded: RecordedKeys = {
    wallMs: bank.world.wallMs,
    masterKey,
    objects,
    living,
    receipts,
  };
  return gzipSync(JSON.stringify(recorded), { level: 9 });
}
