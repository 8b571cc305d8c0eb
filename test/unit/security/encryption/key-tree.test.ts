import { createHmac, randomBytes } from "node:crypto";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { KeyTree } from "#security/encryption/key-tree";

const leaf = fc.uint8Array({ minLength: 8, maxLength: 8 });
const nameOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

test("a forgotten leaf has no secret, and all others keep theirs", async () => {
  const root = randomBytes(32);
  const property = fc.property(fc.array(leaf, { maxLength: 6 }), fc.array(leaf), (lost, kept) => {
    const whole = KeyTree.plant(root);
    const rest = lost.reduce((tree, each) => tree.without(each), whole);
    const stored = KeyTree.fromPaths(JSON.parse(JSON.stringify(rest.toPaths())));
    const names = new Set(lost.map(nameOf));
    for (const each of lost) expect(stored.secretOf(each)).toBeUndefined();
    for (const each of kept) {
      if (names.has(nameOf(each))) continue;
      expect(stored.secretOf(each)).toEqual(whole.secretOf(each));
    }
  });
  await fc.assert(property, { numRuns: 10 });
});

test("nothing that is stored after a leaf was forgotten gives its secret", () => {
  const [first, neighbour] = [new Uint8Array(8), Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1)];
  const whole = KeyTree.plant(randomBytes(32));
  const secret = whole.secretOf(first)?.toString("base64");

  const stored = whole.without(first).toPaths();

  expect(Object.keys(stored)).toHaveLength(64);
  expect(Object.values(stored)).not.toContain(secret);
  // A node above the leaf would have a path that the leaf's begins with.
  expect(Object.keys(stored).filter((path) => "0".repeat(64).startsWith(path))).toEqual([]);
  expect(KeyTree.fromPaths(stored).secretOf(neighbour)).toEqual(whole.secretOf(neighbour));
});

/** Derives the node with a path from the root, as all releases do. */
function derive(root: Buffer, path: string): Buffer {
  const below = (secret: Buffer, bit: string) =>
    createHmac("sha256", secret)
      .update(Buffer.of(Number(bit)))
      .digest();
  return [...path].reduce(below, root);
}

test("the tree holds exactly the siblings along the erased paths, also for neighbours and edges", async () => {
  const root = randomBytes(32);
  const edges = [0n, 1n, 2n, 3n, 2n ** 63n - 1n, 2n ** 63n, 2n ** 64n - 2n, 2n ** 64n - 1n];
  const number = fc.oneof(fc.constantFrom(...edges), fc.bigInt(0n, 2n ** 64n - 1n));
  const bytesOf = (each: bigint) => Buffer.from(each.toString(16).padStart(16, "0"), "hex");
  const pathOf = (each: bigint) => each.toString(2).padStart(64, "0");
  const property = fc.property(fc.array(number, { minLength: 1, maxLength: 5 }), (lost) => {
    const tree = lost.reduce((rest, each) => rest.without(bytesOf(each)), KeyTree.plant(root));

    const paths = lost.map(pathOf);
    const siblings = paths
      .flatMap((path) => [...path].map((bit, depth) => path.slice(0, depth) + (1 - Number(bit))))
      .filter((sibling) => !paths.some((path) => path.startsWith(sibling)));
    const expected = Object.fromEntries(
      siblings.map((path) => [path, derive(root, path).toString("base64")]),
    );
    expect(tree.toPaths()).toEqual(expected);
    expect(Buffer.compare(KeyTree.fromPaths(expected).packed, tree.packed)).toBe(0);
    for (const each of [...edges, ...lost]) {
      const secret = lost.includes(each) ? undefined : derive(root, pathOf(each));
      expect(tree.secretOf(bytesOf(each))).toEqual(secret);
    }
  });
  await fc.assert(property, { numRuns: 5, examples: [[edges]] });
});
