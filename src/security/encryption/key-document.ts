import { createHash, createPrivateKey, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import type { SignedDestructionReceipt } from "#core/api-types/operators";
import { ServerError } from "#core/errors/index";
import { formatAllows } from "#core/records/formats";
import { DESTROYED_MAX, ROTATED_SCOPES_MAX } from "./key-maximums.ts";
import type { KeySecrets } from "./key-ring.ts";
import { KeyRing } from "./key-ring.ts";
import { KeyTree } from "./key-tree.ts";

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
export const KEY_DOCUMENT_BYTES_MAX = 16 * 1024 * 1024;
const ROTATIONS_MAX = 65_535;
/** What version 1 of the stored document holds. Releases before format 8 read no other. */
const VERSION_1_DESTROYED_MAX = 1_000;
const VERSION_1_ROTATED_SCOPES_MAX = 10_000;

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
      tree: KeyTree.plant(randomBytes(32)).packed,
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

/** Whether the document can be stored in the form that releases before format 8 read. */
export function fitsVersion1({ destroyed, rotations }: KeyDocument): boolean {
  return (
    destroyed.length <= VERSION_1_DESTROYED_MAX &&
    Object.keys(rotations).length <= VERSION_1_ROTATED_SCOPES_MAX
  );
}

/**
 * Checks that the cluster's format allows the stored form of a changed document.
 *
 * @throws ServerError `KEYS_NOT_CHANGED`
 */
export function requireFormatFor(document: KeyDocument, format: number): void {
  if (formatAllows(format, "packed-keys") || fitsVersion1(document)) return;
  const text =
    `More than ${VERSION_1_DESTROYED_MAX} scopes can have a destroyed key, and more than ` +
    `${VERSION_1_ROTATED_SCOPES_MAX} a rotated one, after "stet cluster finish-upgrade"`;
  throw new ServerError("KEYS_NOT_CHANGED", text);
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
  // A scope may have the name of an inherited property, such as `constructor`.
  const before = Object.hasOwn(document.rotations, scope) ? document.rotations[scope] : undefined;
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
    const text =
      `The keys of ${DESTROYED_MAX} scopes were destroyed, and there can be no more. ` +
      'Run "stet scopes erase", and delete the backups from before that';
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
  const tree = new KeyTree(document.secrets.tree).without(leaf).packed;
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
