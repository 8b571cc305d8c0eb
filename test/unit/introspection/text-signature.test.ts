import fc from "fast-check";
import { expect, test } from "vitest";
import {
  addToSignature,
  requiredBits,
  SIGNATURE_WORDS,
} from "../../../src/introspection/mirror/text-signature.ts";

function mayContain(text: string, part: string): boolean {
  const words = new Uint32Array(SIGNATURE_WORDS);
  addToSignature(words, text);
  return requiredBits([part]).every((bits, at) => (bits & ~(words[at] ?? 0)) === 0);
}

test("a text has the bits of each of its parts, in any case", () => {
  const text = fc.string({ unit: fc.constantFrom(...'aZ09-"{ üÖжЯ東😀') });
  fc.assert(
    fc.property(text, text, text, (before, part, after) => {
      const cases = [part, part.toUpperCase(), part.toLowerCase()];
      return cases.every((each) => mayContain(before + part + after, each));
    }),
  );
});

test("few orders have the bits of the number of another one", () => {
  const orders = Array.from({ length: 2_000 }, (_, at) => `{"order":${at * 37},"item":"sofa"}`);
  expect(orders.filter((order) => mayContain(order, "88121")).length).toBeLessThan(20);
});
