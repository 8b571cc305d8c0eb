/**
 * Records the store of an encrypting cluster. Each scope writes its name into a stream before the
 * backup "early". Then some keys are rotated and others destroyed, and the backup "late" follows.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { KeyDestructionReport } from "#core/api-types/operators";
import { appendOf, createOf, messagesOf } from "#fixtures/stream-commands";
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
