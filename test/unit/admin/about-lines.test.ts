import { expect, test } from "vitest";
import { parseAboutFields, searchedText } from "#model";
import { aboutOf } from "../../../src/admin/console/about-lines.ts";

const NOTHING = { input: [], result: [] };
const fieldsOf = (input: string, declared: string) => {
  const payloads = { input: Buffer.from(input), result: Buffer.alloc(0) };
  const { about } = aboutOf(payloads, parseAboutFields(declared).fields, NOTHING);
  return about.map(({ name, value }) => `${name}=${value}`).join(" ");
};
const ORDER = `{"order": {"id": 12345678901234567890}, "sum": 1240.00, "none": null,
  "items": [{"sku": "a\\"b"}], "a.b": true, "$type": "x"}`;

test.each([
  ["order=$.order.id, sum", "order=12345678901234567890 sum=1240.00"],
  ["items[0].sku", 'sku=a"b'],
  ['$["a.b"], $type', "a.b=true $type=x"],
  ["none, missing, items[1], sum.deeper, order[0], constructor", ""],
  ["n=missing, n=sum, n=order.id", "n=1240.00"],
])("the fields %s are %s", (declared, shown) => {
  expect(parseAboutFields(declared).problem).toBeUndefined();
  expect(fieldsOf(ORDER, declared)).toBe(shown);
});

test("a whole input can be a field, and one that is no JSON has none", () => {
  expect([fieldsOf('"o-17"', "order=$"), fieldsOf('{"sum":1', "sum")]).toEqual(["order=o-17", ""]);
});

test.each(["items[", "a..b", "$", "[0]", "a=", "a b", "a,b,c,d,e,f,g,h,i"])(
  "%s is refused",
  (text) => {
    expect(parseAboutFields(text).problem).toMatch(/is no field|at most 8/);
  },
);

test("what is found far behind the beginning comes with the name of its member", () => {
  const input = Buffer.from(JSON.stringify({ note: "x".repeat(900), item: "red Sofa", n: 1 }));
  const searched = { input: [{ parts: ["sofa"] }], result: [] };

  const about = aboutOf({ input, result: Buffer.from("sofa") }, [], searched);

  expect(about.found).toEqual({ in: "input", text: '…"item":"red Sofa","n":1}' });
  expect(about.input).toHaveLength(201);
});

test.each([
  [String.raw`"M\u00fcller \ud83d\ude00 \u003c"`, '"Müller 😀 <"'],
  [String.raw`"\\u00fc \u0022 \u000a"`, String.raw`"\\u00fc \u0022 \u000a"`],
  ["\b\u0001\u0012\u0004sofa", " sofa"],
])("%j is searched as %j", (payload, text) => {
  expect(searchedText(Buffer.from(payload))).toBe(text);
});
