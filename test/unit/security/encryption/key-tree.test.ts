import { randomBytes } from "node:crypto";
import fc from "fast-check";
import { expect, test } from "vitest";
import { KeyTree } from "#security/encryption/key-tree";

const leaf = fc.uint8Array({ minLength: 8, maxLength: 8 });
const nameOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

test("a forgotten leaf has no secret, and all others keep theirs", () => {
  const root = randomBytes(32);
  const property = fc.property(fc.array(leaf, { maxLength: 6 }), fc.array(leaf), (lost, kept) => {
    const whole = KeyTree.plant(root);
    const rest = lost.reduce((tree, each) => tree.without(each), whole);
    const stored = KeyTree.load(JSON.parse(JSON.stringify(rest.store())));
    const names = new Set(lost.map(nameOf));
    for (const each of lost) expect(stored.secretOf(each)).toBeUndefined();
    for (const each of kept) {
      if (names.has(nameOf(each))) continue;
      expect(stored.secretOf(each)).toEqual(whole.secretOf(each));
    }
  });
  fc.assert(property, { numRuns: 10 });
});

test("nothing that is stored after a leaf was forgotten gives its secret", () => {
  const [first, neighbour] = [new Uint8Array(8), Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1)];
  const whole = KeyTree.plant(randomBytes(32));
  const secret = whole.secretOf(first)?.toString("base64");

  const stored = whole.without(first).store();

  expect(Object.keys(stored)).toHaveLength(64);
  expect(Object.values(stored)).not.toContain(secret);
  // A node above the leaf would have a path that the leaf's begins with.
  expect(Object.keys(stored).filter((path) => "0".repeat(64).startsWith(path))).toEqual([]);
  expect(KeyTree.load(stored).secretOf(neighbour)).toEqual(whole.secretOf(neighbour));
});
