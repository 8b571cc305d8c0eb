import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { countJsonItems, findJsonValue, NOT_JSON } from "#core/model/json/json-scan";

const find = (text: string, ...path: (string | number)[]) => findJsonValue(Buffer.from(text), path);

const name = fc.constantFrom("a", "ab", "é", 'q"', "\\", "😀", "");
const { json } = fc.letrec<{ json: unknown }>((tie) => ({
  json: fc.oneof(
    { maxDepth: 4 },
    fc.jsonValue({ maxDepth: 0 }),
    fc.array(tie("json"), { maxLength: 3 }),
    fc.dictionary(name, tie("json"), { noNullPrototype: true }),
  ),
}));

test("finds in any JSON what a parser finds, however it is laid out", async () => {
  const path = fc.array(fc.oneof(name, fc.nat(2)), { maxLength: 3 });
  const finds = fc.property(json, path, fc.nat(2), (value, steps, indent) => {
    const text = JSON.stringify(value, undefined, indent);
    let expected = JSON.parse(text);
    for (const step of steps) {
      const fits = Array.isArray(expected) === (typeof step === "number");
      expected = typeof expected === "object" && fits ? expected?.[step] : undefined;
    }

    const found = find(text, ...steps);

    expect(typeof found === "string" ? JSON.parse(found) : found).toEqual(expected ?? undefined);
    expect(countJsonItems(Buffer.from(text))).toBe(Array.isArray(value) ? value.length : undefined);
  });
  await fc.assert(finds, { seed: 1, numRuns: 3_000 });
});

test.each([
  ['{"a": {"b": 1}, "a": {"b": 2}}', "2"],
  ['{"a": {"b": 1}, "a": 5}', undefined],
  ['{"a": {"b": 1, "\\u0062": 2}}', "2"],
  ['{"x": "\\"a\\": {\\"b\\": 1}\\\\", "a": {"bb": 1, "b": 2}}', "2"],
  ['\ufeff{"a": {"b": 2}}\r\n', "2"],
  ['{"score": NaN, "a": {"low": -Infinity, "b": 2}}', "2"],
  ['{"a": {"b": NaN}}', undefined],
  ['{"a": {"b": 9007199254740993}}', "9007199254740993"],
  [" ", undefined],
])("a.b of %s is %s", (text, expected) => {
  expect(find(text, "a", "b")).toBe(expected);
});

test.each(['{"a": 1', '{"a": 1} {"a": 2}', "{'a': 1}", '{"a": 1,}', '{"b": "x', "a=1", "open"])(
  "%s is not JSON",
  (text) => {
    expect(find(text, "a")).toBe(NOT_JSON);
  },
);

test("names are compared as a parser reads them, and none of them is parsed", () => {
  const parse = vi.spyOn(JSON, "parse");
  const overlong = Buffer.from('{"a": 1, "\xc1\xa1": 2}', "latin1");

  const found = [
    find('{"\\x": 1, "\\ud83d\\uDE00\\n": 2, "é": 3}', "😀\n"),
    findJsonValue(overlong, ["a"]),
  ];

  expect([found, parse.mock.calls.length]).toEqual([["2", "1"], 0]);
  parse.mockRestore();
});

test("a value behind a million open brackets is found without recursion", () => {
  const deep = "[".repeat(1_000_000) + "]".repeat(1_000_000);

  expect(find(`{"deep": ${deep}, "a": 1}`, "a")).toBe("1");
});
