import { createHmac, createSecretKey, type KeyObject } from "node:crypto";
import { KeyTree, type PackedKeyTree } from "./key-tree.ts";

/** The secrets from which the keys of all scopes are derived. They are never stored unencrypted. */
export interface KeySecrets {
  readonly tree: PackedKeyTree;
  /**
   * The HMAC key that maps scope names to leaves of the key tree, so that the key number in an
   * encrypted value does not reveal its scope.
   */
  readonly naming: string;
  /** Private key for receipts (PKCS#8 in base64). */
  readonly signing: string;
  /**
   * Whether no deployment was registered before the cluster began to encrypt, so that no
   * unencrypted content exists.
   */
  readonly isFromStart?: boolean;
}

/** One key for each cipher, both derived from the same secret. */
export interface CipherKeys {
  readonly aes: KeyObject;
  readonly chacha: Uint8Array;
}

/** The key for new contents of a scope. */
export interface ScopeKey {
  /** The key's number: its leaf in the tree (8 bytes), and the scope's rotation count (2 bytes). */
  readonly number: Buffer;
  /** Undefined if the key was destroyed. */
  readonly key: CipherKeys | undefined;
}

/** The length of a key's number in bytes. */
export const KEY_NUMBER_BYTES = 10;
const LEAF_BYTES = 8;
/** The most keys to cache. Deriving a key takes about 0.1 ms. */
const KEYS_MAX = 10_000;

/** Derives the keys of scopes on demand, and caches them. */
export class KeyRing {
  /** Whether the cluster has encrypted since before its first deployment. */
  readonly isFromStart: boolean;
  readonly #tree: KeyTree;
  readonly #naming: Buffer;
  readonly #rotations: ReadonlyMap<string, number>;
  readonly #byScope = new Map<string, ScopeKey>();
  readonly #byNumber = new Map<string, CipherKeys | undefined>();
  /** The names of the cached scopes, by their leaf in the key tree. */
  readonly #byLeaf = new Map<string, string>();

  /**
   * @param rotations the number of key rotations for each scope, with `""` for calls without a
   *   scope
   */
  constructor({ tree, naming, isFromStart }: KeySecrets, rotations: ReadonlyMap<string, number>) {
    this.isFromStart = isFromStart === true;
    this.#tree = new KeyTree(tree);
    this.#naming = Buffer.from(naming, "base64");
    this.#rotations = rotations;
  }

  ofScope(scope = ""): ScopeKey {
    const known = this.#byScope.get(scope);
    if (known !== undefined) return known;
    const number = numberOf(this.leafOf(scope), this.#rotations.get(scope) ?? 0);
    const found = { number, key: this.ofNumber(number) };
    keep(this.#byScope, scope, found);
    keep(this.#byLeaf, number.toString("latin1", 0, LEAF_BYTES), scope);
    return found;
  }

  /**
   * Returns the scope that a key number belongs to, if this node has that scope's key cached; it
   * always has the empty scope's. Users cannot guess such a number, so a match shows that this
   * cluster made it.
   */
  scopeOf(number: Buffer): string | undefined {
    this.ofScope("");
    return this.#byLeaf.get(number.toString("latin1", 0, LEAF_BYTES));
  }

  /** Returns the key with this number, or undefined if it was destroyed. */
  ofNumber(number: Buffer): CipherKeys | undefined {
    const name = number.toString("latin1", 0, KEY_NUMBER_BYTES);
    const known = this.#byNumber.get(name);
    if (known !== undefined || this.#byNumber.has(name)) return known;
    const secret = this.#tree.secretOf(number.subarray(0, LEAF_BYTES));
    const key = secret && keysOf(secret, number.subarray(LEAF_BYTES));
    keep(this.#byNumber, name, key);
    return key;
  }

  leafOf(scope: string): Buffer {
    return createHmac("sha256", this.#naming).update(scope).digest().subarray(0, LEAF_BYTES);
  }
}

function keysOf(secret: Buffer, rotations: Buffer): CipherKeys {
  const derive = (cipher: string) =>
    createHmac("sha256", secret).update(rotations).update(cipher).digest();
  return { aes: createSecretKey(derive("aes")), chacha: new Uint8Array(derive("chacha")) };
}

function numberOf(leaf: Buffer, rotations: number): Buffer {
  return Buffer.concat([leaf, Buffer.of(rotations >> 8, rotations & 0xff)]);
}

function keep<V>(map: Map<string, V>, name: string, value: V): void {
  if (map.size >= KEYS_MAX) map.clear();
  map.set(name, value);
}
