import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseBoundedJson, parseJsonWithLongStrings } from "#api/admin/bounded-json";
import { ANY_CHARACTER } from "#fixtures/any-character";

function piecesOf(text: string, length: number): string[] {
  const count = Math.ceil(text.length / length);
  return Array.from({ length: count }, (_, at) => text.slice(at * length, (at + 1) * length));
}

async function outcomeOf(parse: () => unknown): Promise<string> {
  try {
    return JSON.stringify(await parse());
  } catch (error) {
    return (error as Error).name;
  }
}

test("JSON in pieces is read like JSON as a whole, and so is what is almost JSON", async () => {
  const parts = ['"', "\\", "\\u00e9", "\\u1", "\\n", "\n", "😀", "[", "]", ",", "1", '{"1":', "}"];
  const texts = fc.oneof(
    fc.json({ maxDepth: 2, stringUnit: ANY_CHARACTER }).filter(({ length }) => length < 200),
    fc.string({ unit: fc.constantFrom(...parts), maxLength: 6 }).map((text) => `["${text}"]`),
    fc.constant('{"b":1,"__proto__":{"a":"x"},"2":"y","b":"z"}'),
  );
  await fc.assert(
    fc.asyncProperty(texts, fc.integer({ min: 1, max: 9 }), async (text, length) => {
      const expected = await outcomeOf(() => JSON.parse(text));

      expect(await outcomeOf(() => parseJsonWithLongStrings(piecesOf(text, length), 999))).toBe(
        expected,
      );
      expect(await outcomeOf(() => parseBoundedJson(text, 999))).toBe(expected);
    }),
    { numRuns: 200 },
  );
});

test("levels and values are counted outside of strings only", () => {
  const nested = (levels: number) => `${"[".repeat(levels)}${"]".repeat(levels)}`;

  expect(parseBoundedJson(String.raw`["\"[[[,,,", "\\", 1]`, 3)).toHaveLength(3);
  expect(() => parseBoundedJson("[1,2,3,4]", 3)).toThrow("at most 3 values");
  expect(parseBoundedJson(nested(129), 999)).toHaveLength(1);
  expect(() => parseBoundedJson(nested(130), 999)).toThrow("nested deeper than 128 levels");
});

test.each(["[]", "{}"])("200 times %s side by side are one level", (each) => {
  expect(parseBoundedJson(`[${new Array(200).fill(each).join()}]`, 999)).toHaveLength(200);
});
