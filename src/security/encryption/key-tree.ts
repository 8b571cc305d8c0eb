import { createHmac } from "node:crypto";

/** Levels of the tree: a leaf is named by so many bits. */
const LEVELS = 64;
const SIDES = [Buffer.of(0), Buffer.of(1)] as const;

/** Nodes of the tree as they are stored: the secret of each, in base64, by its path in bits. */
export type StoredTree = Readonly<Record<string, string>>;

/**
 * One secret for each of 2^64 leaves, of which single ones can be forgotten.
 *
 * Each node's secret gives those of the two below it by HMAC-SHA256, and none of those above. At
 * first only the root is kept. Forgetting a leaf replaces the node above it by the nodes beside the
 * way down to the leaf: from then on they give all other leaves, and that one can never be computed
 * again. (The construction is known as a puncturable pseudorandom function.)
 */
export class KeyTree {
  readonly #nodes: ReadonlyMap<string, Buffer>;

  constructor(nodes: ReadonlyMap<string, Buffer>) {
    this.#nodes = nodes;
  }

  static plant(root: Buffer): KeyTree {
    return new KeyTree(new Map([["", root]]));
  }

  static load(stored: StoredTree): KeyTree {
    const nodes = Object.entries(stored);
    return new KeyTree(new Map(nodes.map(([path, node]) => [path, Buffer.from(node, "base64")])));
  }

  store(): StoredTree {
    return Object.fromEntries(
      [...this.#nodes].map(([path, node]) => [path, node.toString("base64")]),
    );
  }

  /** The secret of a leaf, which 8 bytes name; undefined if it was forgotten. */
  secretOf(leaf: Uint8Array): Buffer | undefined {
    const path = pathOf(leaf);
    const above = this.#above(path);
    if (above === undefined) return undefined;
    let secret = this.#nodes.get(above) as Buffer;
    for (const bit of path.slice(above.length)) secret = below(secret, bit);
    return secret;
  }

  /** The same tree without a leaf. */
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
