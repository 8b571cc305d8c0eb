import { createHmac } from "node:crypto";

/** The depth of the tree, which is the number of bits in a leaf's path. */
const LEVELS = 64;
const SIDES = [Buffer.of(0), Buffer.of(1)] as const;

/** The stored form of the tree: each node's secret in base64, keyed by its path in bits. */
export type StoredKeyTree = Readonly<Record<string, string>>;

/**
 * Holds one secret for each of 2^64 leaves, and can erase single leaves for good.
 *
 * Each node's secret derives those of its two children by HMAC-SHA256, and reveals nothing about
 * its ancestors. At first only the root is stored. To erase a leaf, its stored ancestor is replaced
 * by the siblings along the path down to the leaf. These derive all other leaves, but the erased
 * leaf can never be computed again. This construction is known as a puncturable pseudorandom
 * function.
 */
export class KeyTree {
  readonly #nodes: ReadonlyMap<string, Buffer>;

  constructor(nodes: ReadonlyMap<string, Buffer>) {
    this.#nodes = nodes;
  }

  static plant(root: Buffer): KeyTree {
    return new KeyTree(new Map([["", root]]));
  }

  static load(stored: StoredKeyTree): KeyTree {
    const nodes = Object.entries(stored);
    return new KeyTree(new Map(nodes.map(([path, node]) => [path, Buffer.from(node, "base64")])));
  }

  store(): StoredKeyTree {
    return Object.fromEntries(
      [...this.#nodes].map(([path, node]) => [path, node.toString("base64")]),
    );
  }

  /** Returns the secret of the leaf with this 8-byte path, or undefined if the leaf was erased. */
  secretOf(leaf: Uint8Array): Buffer | undefined {
    const path = pathOf(leaf);
    const above = this.#above(path);
    if (above === undefined) return undefined;
    let secret = this.#nodes.get(above) as Buffer;
    for (const bit of path.slice(above.length)) secret = below(secret, bit);
    return secret;
  }

  /** Returns a copy of the tree in which a leaf is erased. */
  without(leaf: Uint8Array): KeyTree {
    const path = pathOf(leaf);
    const above = this.#above(path);
    if (above === undefined) return this;
    const nodes = new Map(this.#nodes);
    let secret = nodes.get(above) as Buffer;
    nodes.delete(above);
    for (let depth = above.length; depth < LEVELS; depth++) {
      const bit = path[depth] as string;
      const other = bit === "0" ? "1" : "0";
      nodes.set(path.slice(0, depth) + other, below(secret, other));
      secret = below(secret, bit);
    }
    return new KeyTree(nodes);
  }

  #above(path: string): string | undefined {
    for (let depth = 0; depth <= LEVELS; depth++) {
      const above = path.slice(0, depth);
      if (this.#nodes.has(above)) return above;
    }
    return undefined;
  }
}

function below(secret: Buffer, bit: string): Buffer {
  return createHmac("sha256", secret)
    .update(SIDES[bit === "0" ? 0 : 1])
    .digest();
}

function pathOf(leaf: Uint8Array): string {
  return [...leaf].map((byte) => byte.toString(2).padStart(8, "0")).join("");
}
