import { expect, test, vi } from "vitest";
import type { InspectorContext } from "#api/admin/views/invocation-view";
import { readPayloadSummaries, summarisePayloads } from "#api/admin/views/payload-summaries";
import { encodeInput, parseAboutFields, toSearchableText } from "#core/model/index";
import type { InspectedPartition } from "#runtime/partition/index";

const NOTHING = { input: [], result: [] };
const fieldsOf = (input: string, declared: string) => {
  const payloads = { input: Buffer.from(input), result: Buffer.alloc(0) };
  const { about } = summarisePayloads(payloads, parseAboutFields(declared).fields, NOTHING);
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

const WIDE = JSON.stringify({ order: { ...Array.from({ length: 5_000 }, (_, index) => index) } });

test("an input is taken apart once, however many fields it has", () => {
  const parse = vi.spyOn(JSON, "parse");
  const shown = fieldsOf(WIDE, "order.1, order.2, order.3");
  const parseCount = parse.mock.calls.length;
  parse.mockRestore();

  expect(shown).toBe("1=1 2=2 3=3");
  expect(parseCount).toBeLessThan(5_010);
});

test("other work has a turn between large inputs", async () => {
  const order: string[] = [];
  async function* payloads() {
    const input = { body: encodeInput([], Buffer.from(WIDE)) };
    for (const name of ["first", "second"]) {
      order.push(name);
      yield { id: new Uint8Array(24), status: { metadata: { target: {} } }, input };
    }
  }
  const partition = { tables: async () => ({ payloads }) } as unknown as InspectedPartition;
  const service = { handlers: [], options: { about: "order.1" } };
  const moment = { schema: { latestRevision: () => ({ service }) } } as unknown as InspectorContext;
  setImmediate(() => order.push("other work"));

  await readPayloadSummaries(partition, { ids: [], searched: NOTHING }, moment);

  expect(order).toEqual(["first", "other work", "second"]);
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

  const about = summarisePayloads({ input, result: Buffer.from("sofa") }, [], searched);

  expect(about.found).toEqual({ in: "input", text: '…"item":"red Sofa","n":1}' });
  expect(about.input).toHaveLength(201);
});

test.each([
  [String.raw`"M\u00fcller \ud83d\ude00 \u003c"`, '"Müller 😀 <"'],
  [String.raw`"\\u00fc \u0022 \u000a"`, String.raw`"\\u00fc \u0022 \u000a"`],
  ["\b\u0001\u0012\u0004sofa", " sofa"],
])("%j is searched as %j", (payload, text) => {
  expect(toSearchableText(Buffer.from(payload))).toBe(text);
});
