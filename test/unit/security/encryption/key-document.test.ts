// The key document at its maximums, in both of its stored forms.
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { findScopesWithRevivedKeys, keySetIdOf } from "#backup/backups/newest-documents";
import {
  activateKeys,
  completeDestructionReceipt,
  createKeyDocument,
  destroyKey,
  KEY_DOCUMENT_BYTES_MAX,
  KEY_DOCUMENT_NAME,
  type KeyDocument,
  keyRingOf,
  rotateKey,
} from "#security/encryption/key-document";
import { decodeKeyDocument, encodeKeyDocument } from "#security/encryption/key-document-codec";
import { decryptAesGcm, encryptAesGcm, type MasterKey } from "#security/encryption/master-key";
import { OWNER, withReceipts, withRotations } from "./aged-keys.ts";

const MASTER = randomBytes(32);
const MASTERS: readonly MasterKey[] = [
  {
    id: "test",
    wrap: async (key) => encryptAesGcm(MASTER, key).toString("base64"),
    unwrap: async (wrapped) => decryptAesGcm(MASTER, Buffer.from(wrapped, "base64")),
  },
];
const NEW = activateKeys(createKeyDocument("test", 0), true);

const encode = async (document: KeyDocument) =>
  Buffer.from(await encodeKeyDocument(document, MASTERS));

test.each([
  [1, 1_000],
  [2, 1_001],
])("version %i stores %i receipts, and backups can read their scopes", async (version, count) => {
  const aged = rotateKey(withReceipts(NEW, count - 2), "stays");
  const done = completeDestructionReceipt(destroyKey(aged, "done", OWNER, 1), "done", ["a\nb"]);
  const document = destroyKey(done, "draft", OWNER, 2);

  const contents = await encode(document);

  expect(contents.toString("latin1", 0, 13)).toBe(`{"version":${version},`);
  expect(await decodeKeyDocument(contents, MASTERS)).toEqual(document);
  expect(contents.includes(Buffer.from(document.secrets.tree.subarray(-32)))).toBe(false);
  expect(contents.includes(document.secrets.naming)).toBe(false);
  const stored = [{ name: KEY_DOCUMENT_NAME, contents }];
  const earlier = [{ name: KEY_DOCUMENT_NAME, contents: await encode(aged) }];
  expect(keySetIdOf(stored)).toBe(NEW.publicKey);
  expect(findScopesWithRevivedKeys(stored, earlier)).toEqual(["done", "draft"]);
});

test("a packed document whose secrets are cut or changed is refused", async () => {
  const contents = await encode(withReceipts(NEW, 1_001));
  const changed = Buffer.from(contents);
  changed.writeUInt8(changed.readUInt8(changed.length - 20) ^ 1, changed.length - 20);

  for (const damaged of [changed, contents.subarray(0, -1)]) {
    await expect(decodeKeyDocument(damaged, MASTERS)).rejects.toThrow("unable to authenticate");
  }
});

test("the 5,000th key is the last that can be destroyed", () => {
  const full = destroyKey(withReceipts(NEW, 4_999), "last", OWNER, 0);

  expect(keyRingOf(full).ofScope("last").key).toBeUndefined();
  expect(destroyKey(full, "last", OWNER, 0)).toBe(full);
  expect(() => destroyKey(full, "beyond", OWNER, 0)).toThrow("The keys of 5000 scopes");
});

test("100,000 scopes can have a rotated key, and a destroyed one makes room", () => {
  const full = rotateKey(withRotations(NEW, 99_999), "last");

  expect(() => rotateKey(full, "next")).toThrow("100000 scopes have rotated keys");
  expect(rotateKey(destroyKey(full, "last", OWNER, 0), "next").rotations["next"]).toBe(1);
});

test("a document with all maximums reached leaves a MiB for unusual receipts", async () => {
  const count = 5_000;
  // The tree is largest if the erased paths part as early as they can.
  const onPaths = Array.from({ length: 64 }, (_, depth) => Math.min(2 ** depth, count));
  const nodes = onPaths.reduce((sum, each) => sum + each) - (count - 1);
  const tree = new Uint8Array(nodes * 32 + count * 9 + 1);
  const full = withRotations(withReceipts(NEW, count), 100_000, 65_535);

  const { length } = await encode({ ...full, secrets: { ...full.secrets, tree } });

  expect(length).toBeLessThan(KEY_DOCUMENT_BYTES_MAX - 2 ** 20);
});

test.each(["constructor", "__proto__"])("the scope %s is rotated like any other", async (scope) => {
  const contents = await encode(rotateKey(NEW, scope));

  const { rotations } = await decodeKeyDocument(contents, MASTERS);

  expect(Object.entries(rotations)).toEqual([[scope, 1]]);
});
