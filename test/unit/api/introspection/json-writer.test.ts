import * as fc from "fast-check";
import { expect, test } from "vitest";
import { JsonWriter } from "#api/introspection/results/json-writer";
import { ANY_CHARACTER } from "#fixtures/any-character";

/** With a buffer so small that it grows all the time. */
function written(write: (writer: JsonWriter) => JsonWriter): string {
  return Buffer.from(write(new JsonWriter(3)).take()).toString();
}

const texts = fc.oneof(
  fc.string({ unit: "binary-ascii" }),
  fc.string({ unit: ANY_CHARACTER, maxLength: 300, size: "max" }),
);

test("values are written as JSON.stringify writes them", async () => {
  const numbers = fc.oneof(fc.maxSafeInteger(), fc.nat(2 ** 32), fc.constantFrom(0, 10, 1e9));
  await fc.assert(
    fc.property(fc.oneof(fc.jsonValue(), texts, numbers), (value) => {
      expect(written((writer) => writer.value(value))).toBe(JSON.stringify(value));
    }),
    { numRuns: 500 },
  );
});

test("UTF-8 is written as its text is", async () => {
  await fc.assert(
    fc.property(texts, (text) => {
      expect(written((writer) => writer.utf8(Buffer.from(text)))).toBe(JSON.stringify(text));
    }),
    { examples: [['é"\n'.repeat(50_000)]] },
  );
});

test("bytes are written as numbers, or in hexadecimal", async () => {
  await fc.assert(
    fc.property(fc.uint8Array(), (bytes) => {
      expect(written((writer) => writer.value(bytes))).toBe(JSON.stringify([...bytes]));
      expect(written((writer) => writer.hex(bytes))).toBe(
        `"${Buffer.from(bytes).toString("hex")}"`,
      );
    }),
    { examples: [[Uint8Array.from({ length: 256 }, (_none, byte) => byte)]] },
  );
});

test("a result stays as it is while others are written", () => {
  const writer = new JsonWriter(16);
  const numbers = Array.from({ length: 100 }, (_none, number) => [number]);
  const results = numbers.map((value) => writer.value(value).take());
  expect(results.map((bytes) => JSON.parse(Buffer.from(bytes).toString()))).toEqual(numbers);
});
