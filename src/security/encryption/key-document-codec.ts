/**
 * The two stored forms of the key document.
 *
 * Version 1 is JSON. Version 2 is a line of JSON, followed by the encrypted secrets as bytes, and
 * takes a quarter of the space. A document has version 1 as long as that can hold it, even in
 * format 8. Backups keep only the newest keys, and an earlier release needs them to restore the
 * backup from before an upgrade.
 */
import { randomBytes } from "node:crypto";
import { z } from "zod";
import { assertPresent } from "#base/assert";
import { fitsVersion1, type KeyDestructionReceipt, type KeyDocument } from "./key-document.ts";
import type { KeySecrets } from "./key-ring.ts";
import { KeyTree, type KeyTreeByPath } from "./key-tree.ts";
import { decryptAesGcm, encryptAesGcm, type MasterKey } from "./master-key.ts";

type OtherSecrets = Omit<KeySecrets, "tree">;

const NEWLINE = Buffer.from("\n");
/** From this field on, a receipt says nothing about its scope, so most receipts end alike. */
const ENDING_START = ',"cluster":';

const receiptSchema = z.object({
  scope: z.string(),
  receipt: z.string(),
  signature: z.string(),
  isDraft: z.literal(true).optional(),
});

const fieldsSchema = z.object({
  sinceMs: z.number(),
  isActive: z.boolean(),
  masterKey: z.string(),
  formerMasterKey: z.string().optional(),
  // `z.record` would drop the scope `__proto__`.
  rotations: z.custom<Record<string, number>>(
    (value) => value instanceof Object && Object.values(value).every(Number.isInteger),
  ),
  publicKey: z.string(),
  /** The key that encrypts the secrets, wrapped by the master key. */
  wrappedKey: z.string(),
});

const documentSchema = z.discriminatedUnion("version", [
  fieldsSchema.extend({
    version: z.literal(1),
    destroyed: z.array(receiptSchema),
    secrets: z.string(),
  }),
  fieldsSchema.extend({
    version: z.literal(2),
    /** Each `receipt` continues with the text that has the index `ending` in `endings`. */
    destroyed: z.array(receiptSchema.extend({ ending: z.number() })),
    endings: z.array(z.string()),
  }),
]);

/**
 * Encodes the key document, with its secrets encrypted under the master key.
 * @param masters must include the master key that the document names
 */
export async function encodeKeyDocument(
  document: KeyDocument,
  masters: readonly MasterKey[],
): Promise<Uint8Array> {
  const { secrets, ...fields } = document;
  const { tree, ...others } = secrets;
  const key = randomBytes(32);
  const wrappedKey = await masterOf(masters, fields.masterKey).wrap(key);
  if (fitsVersion1(document)) {
    const plain = jsonOf({ tree: new KeyTree(tree).toPaths(), ...others });
    const locked = encryptAesGcm(key, plain).toString("base64");
    return jsonOf({ version: 1, ...fields, wrappedKey, secrets: locked });
  }
  const line = jsonOf({ version: 2, ...fields, ...shareEndings(fields.destroyed), wrappedKey });
  const locked = encryptAesGcm(key, Buffer.concat([jsonOf(others), NEWLINE, tree]));
  return Buffer.concat([line, NEWLINE, locked]);
}

/** Decodes and decrypts the key document. Rejects if this node lacks its master key. */
export async function decodeKeyDocument(
  contents: Uint8Array,
  masters: readonly MasterKey[],
): Promise<KeyDocument> {
  const { json, rest } = splitLine(contents);
  const stored = documentSchema.parse(json);
  const key = await masterOf(masters, stored.masterKey).unwrap(stored.wrappedKey);
  if (stored.version === 1) {
    const { version, wrappedKey, secrets, ...fields } = stored;
    const plain = decryptAesGcm(key, Buffer.from(secrets, "base64")).toString();
    const { tree, ...others } = JSON.parse(plain) as OtherSecrets & { tree: KeyTreeByPath };
    return { ...fields, secrets: { ...others, tree: KeyTree.fromPaths(tree).packed } };
  }
  const { version, wrappedKey, endings, ...fields } = stored;
  const destroyed = fields.destroyed.map(({ ending, ...each }) => ({
    ...each,
    receipt: each.receipt + assertPresent(endings[ending], "a receipt's ending is stored"),
  }));
  const { json: others, rest: tree } = splitLine(decryptAesGcm(key, rest));
  return { ...fields, destroyed, secrets: { ...(others as OtherSecrets), tree } };
}

function shareEndings(receipts: readonly KeyDestructionReceipt[]) {
  const indexes = new Map<string, number>();
  const destroyed = receipts.map((each) => {
    const at = Math.max(0, each.receipt.indexOf(ENDING_START));
    const text = each.receipt.slice(at);
    const ending = indexes.get(text) ?? indexes.size;
    indexes.set(text, ending);
    return { ...each, receipt: each.receipt.slice(0, at), ending };
  });
  return { destroyed, endings: [...indexes.keys()] };
}

function jsonOf(value: object): Buffer {
  return Buffer.from(JSON.stringify(value));
}

/** Parses the JSON in the first line, and returns it with the bytes that follow. */
function splitLine(contents: Uint8Array): { readonly json: unknown; readonly rest: Buffer } {
  const bytes = Buffer.from(contents.buffer, contents.byteOffset, contents.length);
  const found = bytes.indexOf(NEWLINE);
  const end = found === -1 ? bytes.length : found;
  return { json: JSON.parse(bytes.toString("utf8", 0, end)), rest: bytes.subarray(end + 1) };
}

function masterOf(masters: readonly MasterKey[], id: string): MasterKey {
  const found = masters.find((master) => master.id === id);
  if (found !== undefined) return found;
  const own = masters.map((master) => master.id).join(", ") || "none";
  throw new Error(
    `The data of this cluster is encrypted with the master key ${id}; this node has ${own}. ` +
      "Set encryption.master-key-file to a copy of the key of the other nodes",
  );
}
