import { createHash, createPrivateKey, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { z } from "zod";
import type { SignedDestructionReceipt } from "#core/api-types/operators";
import { ServerError } from "#core/errors/index";
import type { KeySecrets } from "./key-ring.ts";
import { KeyRing } from "./key-ring.ts";
import { KeyTree } from "./key-tree.ts";
import { decryptAesGcm, encryptAesGcm, type MasterKey } from "./master-key.ts";

/** A signed receipt that proves that a key was destroyed. */
export interface KeyDestructionReceipt extends SignedDestructionReceipt {
  /**
   * Set while backups may still have the destroyed key, so that the receipt is not handed out yet.
   * The receipt is signed anyway, since nodes of earlier versions ignore this flag and hand out
   * what is stored.
   */
  readonly isDraft?: true | undefined;
}

/** The keys of a cluster. */
export interface KeyDocument {
  readonly sinceMs: number;
  /** Whether contents are encrypted, which begins once all nodes have the keys. */
  readonly isActive: boolean;
  /** The id of the master key that protects `secrets`. */
  readonly masterKey: string;
  /** The id of the previous master key, for as long as backups still need it. */
  readonly formerMasterKey?: string | undefined;
  /** The number of key rotations for each scope. `""` stands for calls without a scope. */
  readonly rotations: Readonly<Record<string, number>>;
  readonly destroyed: readonly KeyDestructionReceipt[];
  /** The public key for verifying receipts, as PEM. */
  readonly publicKey: string;
  readonly secrets: KeySecrets;
}

/**
 * The name of the key document. Documents with the prefix `schema/` are included in the cluster's
 * backups.
 */
export const KEY_DOCUMENT_NAME = "schema/keys";
export const KEY_DOCUMENT_BYTES_MAX = 8 * 1024 * 1024;
/**
 * The most scopes whose keys can be destroyed. Each destruction adds about 7 KB to the document.
 */
const DESTROYED_MAX = 1_000;
const ROTATIONS_MAX = 65_535;
const ROTATED_SCOPES_MAX = 10_000;

/**
 * The kinds of data that a scope's key never encrypted. Every receipt for a destroyed key lists
 * them.
 */
const NOT_COVERED = [
  "names of services, handlers and steps, keys of objects and state, and idempotency keys",
  "names of the scope, and of its promises, signals and schedules",
  "names and content types of streams, and the Producer-Id and Stream-Seq of their appends",
  "limit keys, paths of limits with the values that templates have put into them, and costs",
  "names, values and texts in signed links and tokens, which their holders can read",
  "data that was stored before the cluster encrypted",
  "events that handlers sent before the upgrade to format 5, until their retention is over",
  "payloads that handlers passed to other scopes, or to calls without a scope",
  "what operators have typed into notes, filters and saved views",
  "whatever has left the cluster: deliveries, exports, traces and the logs of nodes",
];

const documentSchema = z.object({
  version: z.literal(1),
  sinceMs: z.number(),
  isActive: z.boolean(),
  masterKey: z.string(),
  formerMasterKey: z.string().optional(),
  rotations: z.record(z.string(), z.number()),
  destroyed: z.array(
    z.object({
      scope: z.string(),
      receipt: z.string(),
      signature: z.string(),
      isDraft: z.literal(true).optional(),
    }),
  ),
  publicKey: z.string(),
  /** The key that encrypts `secrets`, wrapped by the master key. */
  wrappedKey: z.string(),
  secrets: z.string(),
});

/** Makes the keys of a cluster that had none. */
export function createKeyDocument(masterKey: string, nowMs: number): KeyDocument {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  return {
    sinceMs: nowMs,
    isActive: false,
    masterKey,
    rotations: {},
    destroyed: [],
    publicKey: publicKey.export({ type: "spki", format: "pem" }).toString(),
    secrets: {
      tree: KeyTree.plant(randomBytes(32)).store(),
      naming: randomBytes(32).toString("base64"),
      signing: privateKey.export({ type: "pkcs8", format: "der" }).toString("base64"),
    },
  };
}

/**
 * Returns the keys marked as active.
 *
 * @param isFromStart whether no deployment was registered before the cluster began to encrypt
 */
export function activateKeys(document: KeyDocument, isFromStart: boolean): KeyDocument {
  return { ...document, isActive: true, secrets: { ...document.secrets, isFromStart } };
}

/**
 * Encodes the key document, with its secrets encrypted under the master key.
 * @param masters must include the master key that the document names
 */
export async function encodeKeyDocument(
  { secrets, ...fields }: KeyDocument,
  masters: readonly MasterKey[],
): Promise<Uint8Array> {
  const key = randomBytes(32);
  const wrappedKey = await masterOf(masters, fields.masterKey).wrap(key);
  const locked = encryptAesGcm(key, Buffer.from(JSON.stringify(secrets))).toString("base64");
  return Buffer.from(JSON.stringify({ version: 1, ...fields, wrappedKey, secrets: locked }));
}

/** Decodes and decrypts the key document. Rejects if this node lacks its master key. */
export async function decodeKeyDocument(
  contents: Uint8Array,
  masters: readonly MasterKey[],
): Promise<KeyDocument> {
  const text = Buffer.from(contents).toString();
  const { version, wrappedKey, secrets, ...fields } = documentSchema.parse(JSON.parse(text));
  const key = await masterOf(masters, fields.masterKey).unwrap(wrappedKey);
  const decrypted = decryptAesGcm(key, Buffer.from(secrets, "base64"));
  return { ...fields, secrets: JSON.parse(decrypted.toString()) as KeySecrets };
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

export function keyRingOf({ secrets, rotations }: KeyDocument): KeyRing {
  return new KeyRing(secrets, new Map(Object.entries(rotations)));
}

/**
 * Gives a scope a new key for new contents. Existing contents keep their key.
 *
 * @throws ServerError `KEY_DESTROYED`, `KEYS_NOT_CHANGED`
 */
export function rotateKey(document: KeyDocument, scope: string): KeyDocument {
  if (findDestructionReceipt(document, scope) !== undefined) {
    throw new ServerError("KEY_DESTROYED", `The key of scope "${scope}" was destroyed`);
  }
  const before = document.rotations[scope];
  const isFull =
    before === undefined && Object.keys(document.rotations).length >= ROTATED_SCOPES_MAX;
  if (isFull || before === ROTATIONS_MAX) {
    const limit = isFull ? `${ROTATED_SCOPES_MAX} scopes have` : `This scope has ${ROTATIONS_MAX}`;
    throw new ServerError("KEYS_NOT_CHANGED", `${limit} rotated keys, and there can be no more`);
  }
  return { ...document, rotations: { ...document.rotations, [scope]: (before ?? 0) + 1 } };
}

/** The cluster that owns the keys, as receipts name it. */
export interface KeyOwningCluster {
  readonly clusterName: string;
  readonly clusterFingerprint: bigint;
}

/**
 * Destroys all keys of a scope, and adds a draft receipt.
 *
 * @throws ServerError `KEYS_NOT_CHANGED`
 */
export function destroyKey(
  document: KeyDocument,
  scope: string,
  { clusterName, clusterFingerprint }: KeyOwningCluster,
  nowMs: number,
): KeyDocument {
  if (findDestructionReceipt(document, scope) !== undefined) return document;
  if (document.destroyed.length >= DESTROYED_MAX) {
    const text = `The keys of ${DESTROYED_MAX} scopes were destroyed, and there can be no more`;
    throw new ServerError("KEYS_NOT_CHANGED", text);
  }
  const leaf = keyRingOf(document).leafOf(scope);
  const receipt = JSON.stringify({
    statement: "The key of this scope was destroyed. Data encrypted with it cannot be read.",
    scope,
    key_sha256: createHash("sha256").update(leaf).digest("hex"),
    destroyed_at: new Date(nowMs).toISOString(),
    cluster: clusterName,
    cluster_fingerprint: clusterFingerprint.toString(),
    master_key: document.masterKey,
  });
  const { [scope]: _, ...rotations } = document.rotations;
  const tree = KeyTree.load(document.secrets.tree).without(leaf).store();
  return {
    ...document,
    rotations,
    destroyed: [...document.destroyed, { ...signed(document, scope, receipt), isDraft: true }],
    secrets: { ...document.secrets, tree },
  };
}

/**
 * Completes the receipt of a destruction, unless it is already complete.
 *
 * @param notReached the backups and nodes that may still have the key
 */
export function completeDestructionReceipt(
  document: KeyDocument,
  scope: string,
  notReached: readonly string[],
): KeyDocument {
  const found = findDestructionReceipt(document, scope);
  if (found?.isDraft !== true) return document;
  const fields = {
    ...JSON.parse(found.receipt),
    not_reached: notReached,
    not_covered: NOT_COVERED,
  };
  const complete = signed(document, scope, JSON.stringify(fields));
  return {
    ...document,
    destroyed: document.destroyed.map((each) => (each === found ? complete : each)),
  };
}

function signed({ secrets }: KeyDocument, scope: string, receipt: string): KeyDestructionReceipt {
  const key = Buffer.from(secrets.signing, "base64");
  const signingKey = createPrivateKey({ key, type: "pkcs8", format: "der" });
  return {
    scope,
    receipt,
    signature: sign(null, Buffer.from(receipt), signingKey).toString("base64"),
  };
}

export function findDestructionReceipt(
  { destroyed }: KeyDocument,
  scope: string,
): KeyDestructionReceipt | undefined {
  return destroyed.find((each) => each.scope === scope);
}
