import { createHmac } from "node:crypto";
import { assert, assertPresent } from "#base/assert";

/** The depth of the tree, which is the number of bits in a leaf's path. */
const LEVELS = 64;
const LEAF_BYTES = 8;
const LEAF_COUNT = 1n << 64n;
const SECRET_BYTES = 32;
const SIDES = [Buffer.of(0), Buffer.of(1)] as const;

/**
 * The tree from left to right. Each run of leaves that are not erased has the number of its nodes
 * (1 byte) and their secrets. Between two runs is the path of an erased leaf (8 bytes).
 */
export type PackedKeyTree = Uint8Array;

/** The tree as releases before format 8 read it: each node's secret in base64, by path in bits. */
export type KeyTreeByPath = Readonly<Record<string, string>>;

/** The leaves between two erased ones, with the place of their secrets in the packed tree. */
interface Run {
  readonly from: bigint;
  /** The erased leaf after the run, or `LEAF_COUNT`. */
  readonly to: bigint;
  readonly start: number;
  readonly end: number;
}

/** A node of the tree, which has `2 ** height` leaves from `first` on. */
interface TreeNode {
  readonly first: bigint;
  readonly height: number;
}

/**
 * Holds one secret for each of 2^64 leaves, and can erase single leaves for good.
 *
 * Each node's secret derives those of its two children by HMAC-SHA256, and reveals nothing about
 * its ancestors. At first only the root is stored. To erase a leaf, its stored ancestor is replaced
 * by the siblings along the path down to the leaf. These derive all other leaves, but the erased
 * leaf can never be computed again. This construction is known as a puncturable pseudorandom
 * function.
 *
 * The stored nodes are always the highest that have no erased leaf below them. So their paths
 * follow from the erased leaves, and only their secrets take space.
 */
export class KeyTree {
  readonly #packed: Buffer;
  readonly #runs: Run[] = [];

  constructor(packed: PackedKeyTree) {
    const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.length);
    this.#packed = bytes;
    for (let from = 0n, start = 1; from <= LEAF_COUNT;) {
      const end = start + bytes.readUInt8(start - 1) * SECRET_BYTES;
      const to = end === bytes.length ? LEAF_COUNT : bytes.readBigUInt64BE(end);
      this.#runs.push({ from, to, start, end });
      [from, start] = [to + 1n, end + LEAF_BYTES + 1];
    }
  }

  static plant(root: Buffer): KeyTree {
    return new KeyTree(Buffer.concat([Buffer.of(1), root]));
  }

  static fromPaths(byPath: KeyTreeByPath): KeyTree {
    const parts: Buffer[] = [];
    const secrets: string[] = [];
    const endRun = () => {
      const run = Buffer.alloc(1 + secrets.length * SECRET_BYTES);
      let at = run.writeUInt8(secrets.length);
      for (const secret of secrets.splice(0)) at += run.write(secret, at, "base64");
      assert(at === run.length, "a secret has 32 bytes");
      return run;
    };
    let next = 0n;
    const eraseUpTo = (first: bigint) => {
      for (; next < first; next++) parts.push(endRun(), bytesOf(next));
    };
    for (const path of Object.keys(byPath).sort()) {
      const height = BigInt(LEVELS - path.length);
      eraseUpTo(BigInt(`0b0${path}`) << height);
      secrets.push(byPath[path] as string);
      next += 1n << height;
    }
    eraseUpTo(LEAF_COUNT);
    return new KeyTree(Buffer.concat([...parts, endRun()]));
  }

  get packed(): PackedKeyTree {
    return this.#packed;
  }

  toPaths(): KeyTreeByPath {
    const byPath: Record<string, string> = {};
    for (const run of this.#runs) {
      for (const [index, { first, height }] of nodesOf(run).entries()) {
        // The added bit keeps the zeros at the start of the path.
        const path = ((LEAF_COUNT + first) >> BigInt(height)).toString(2).slice(1);
        const at = run.start + index * SECRET_BYTES;
        byPath[path] = this.#packed.toString("base64", at, at + SECRET_BYTES);
      }
    }
    return byPath;
  }

  /** Returns the secret of the leaf with this 8-byte path, or undefined if the leaf was erased. */
  secretOf(path: Uint8Array): Buffer | undefined {
    const leaf = leafOf(path);
    const above = this.#above(leaf);
    if (above === undefined) return undefined;
    let secret = above.secret;
    for (let height = above.height - 1; height >= 0; height--) {
      secret = below(secret, sideOf(leaf, height));
    }
    return secret;
  }

  /** Returns a copy of the tree in which a leaf is erased. */
  without(path: Uint8Array): KeyTree {
    const leaf = leafOf(path);
    const above = this.#above(leaf);
    if (above === undefined) return this;
    const { run, at } = above;
    const left: Buffer[] = [this.#packed.subarray(run.start, at)];
    const right: Buffer[] = [this.#packed.subarray(at + SECRET_BYTES, run.end)];
    let secret = above.secret;
    for (let height = above.height - 1; height >= 0; height--) {
      const side = sideOf(leaf, height);
      if (side === 1) left.push(below(secret, 0));
      else right.unshift(below(secret, 1));
      secret = below(secret, side);
    }
    const [before, after] = [
      this.#packed.subarray(0, run.start - 1),
      this.#packed.subarray(run.end),
    ];
    return new KeyTree(Buffer.concat([before, packRun(left), path, packRun(right), after]));
  }

  /** Returns the stored node above a leaf, or undefined if the leaf was erased. */
  #above(leaf: bigint) {
    let [low, high] = [0, this.#runs.length - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#runs[middle] as Run).to < leaf) low = middle + 1;
      else high = middle;
    }
    const run = this.#runs[low] as Run;
    if (run.to === leaf) return undefined;
    const nodes = nodesOf(run);
    const index = nodes.findLastIndex(({ first }) => first <= leaf);
    const { height } = assertPresent(nodes[index], "a run's nodes have all its leaves");
    const at = run.start + index * SECRET_BYTES;
    return { run, at, height, secret: this.#packed.subarray(at, at + SECRET_BYTES) };
  }
}

/** Returns the highest nodes that have exactly the leaves of a run, from left to right. */
function nodesOf({ from, to, start, end }: Run): readonly TreeNode[] {
  const nodes: TreeNode[] = [];
  let [first, height, size] = [from, 0, 1n];
  // The nodes grow while a larger one still fits, and then shrink to fill the rest.
  for (; first + size <= to; height++, size *= 2n) {
    if ((first & size) === 0n) continue;
    nodes.push({ first, height });
    first += size;
  }
  for (; height >= 0; height--, size /= 2n) {
    if (first + size > to) continue;
    nodes.push({ first, height });
    first += size;
  }
  assert(nodes.length * SECRET_BYTES === end - start, "a run has a secret for each of its nodes");
  return nodes;
}

function packRun(parts: readonly Buffer[]): Buffer {
  const secrets = Buffer.concat(parts);
  return Buffer.concat([Buffer.of(secrets.length / SECRET_BYTES), secrets]);
}

function below(secret: Buffer, side: 0 | 1): Buffer {
  return createHmac("sha256", secret).update(SIDES[side]).digest();
}

/** Returns whether the node of this height above a leaf is a left (0) or a right (1) child. */
function sideOf(leaf: bigint, height: number): 0 | 1 {
  return ((leaf >> BigInt(height)) & 1n) === 0n ? 0 : 1;
}

function leafOf(path: Uint8Array): bigint {
  assert(path.length === LEAF_BYTES, "the path of a leaf has 8 bytes");
  return Buffer.from(path).readBigUInt64BE();
}

function bytesOf(leaf: bigint): Buffer {
  const path = Buffer.alloc(LEAF_BYTES);
  path.writeBigUInt64BE(leaf);
  return path;
}
