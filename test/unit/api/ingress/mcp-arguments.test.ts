// The schemas of tools as clients get them, and the spellings in which models send arguments.
import { hash } from "node:crypto";
import { AjvJsonSchemaValidator } from "@modelcontextprotocol/client/validators/ajv";
import { describe, expect, test } from "vitest";
import { z } from "zod";
import { mcpServicesOf } from "#fixtures/mcp-services";
import type { InvocationProgress } from "#runtime/partition/index";
import { Harness, JSON_TYPE } from "./support.ts";

const ENDED = { result: { kind: "success", value: Buffer.from("1") } } as unknown;

function open(schema: object, once = true, allows = (_feature: string) => true, ended = ENDED) {
  const jsonSchema = schema instanceof z.ZodType ? z.toJSONSchema(schema, { io: "input" }) : schema;
  const input = { contentType: "application/json", jsonSchema };
  const handler = { name: "echo", type: "shared", input, options: {} } as const;
  const service = {
    name: "Echo",
    type: "service",
    revision: 1,
    options: {},
    handlers: [],
  } as const;
  const mcp = mcpServicesOf([{ name: "echo", once, service, handler }]);
  const harness = new Harness({
    environment: { mcp: { ...mcp, allows }, requestBytesMax: 1_000_000 },
  });
  const { partitions } = harness;
  const kept = new Set<string>();
  partitions.progress = async ({ invocationId }) => {
    if (partitions.requests.length > 0) kept.add(partitions.lastInvocation.id);
    return kept.has(invocationId) ? (ended as InvocationProgress) : undefined;
  };
  const send = async (method: string, params: string) => {
    const body = `{"jsonrpc":"2.0","id":1,"method":"${method}","params":${params}}`;
    return JSON.parse((await harness.send("POST", "/stet.mcp", { headers: JSON_TYPE, body })).text);
  };
  return {
    jsonSchema,
    list: async () => (await send("tools/list", "{}")).result.tools[0].inputSchema,
    async call(given: string) {
      const { result } = await send("tools/call", `{"name":"echo","arguments":${given}}`);
      expect(result).toEqual({ content: [{ type: "text", text: "1" }] });
      const { idempotencyKey, payload } = partitions.lastInvocation;
      return { idempotencyKey, payload: `${payload}` };
    },
  };
}

const accepts = (schema: object, value: unknown) =>
  new AjvJsonSchemaValidator().getValidator(schema as never)(value).valid;
const ref = (name: string) => ({ $ref: `#/$defs/${name}` });
const objectOf = (properties: object, required = Object.keys(properties)) => ({
  type: "object",
  properties,
  required,
});
const TEXT = { type: "string" };
const ADDRESS = objectOf({ city: TEXT });
const NAMED = {
  ...ref("Parcel"),
  $defs: { Parcel: objectOf({ to: ref("Address") }), Address: ADDRESS },
};
const CARD = objectOf({ kind: { const: "card", default: "card" }, cents: { type: "integer" } }, []);
const CASH = objectOf({ kind: { const: "cash", default: "cash" }, cents: { type: "integer" } }, []);
const PAYMENT = {
  ...{ type: "object", oneOf: [ref("Card"), ref("Cash")], $defs: { Card: CARD, Cash: CASH } },
  discriminator: { propertyName: "kind", mapping: { card: "#/$defs/Card", cash: "#/$defs/Cash" } },
};

describe("a schema", () => {
  const [to, wrong] = [{ to: { city: "Oslo" } }, { to: { city: 1 } }];

  test.each<[string, object]>([
    ["a name at its root", NAMED],
    [
      "a description beside a reference",
      { ...objectOf({ to: { ...ref("A"), description: "b" } }), $defs: { A: ADDRESS } },
    ],
    [
      "an allOf around a reference",
      { allOf: [{ $ref: "#/definitions/P" }], definitions: { P: objectOf({ to: ADDRESS }) } },
    ],
    [
      "escapes in a reference",
      { ...objectOf({ to: ref("Map%3Ca~1b%3E") }), $defs: { "Map<a/b>": ADDRESS } },
    ],
    ["a reference to a member", objectOf({ from: ADDRESS, to: { $ref: "#/properties/from" } }, [])],
    [
      "an anchor",
      { ...objectOf({ to: { $ref: "#a" } }), $defs: { A: { ...ADDRESS, $anchor: "a" } } },
    ],
    [
      "ids",
      {
        ...objectOf({ to: { $ref: "urn:a" }, b: { $ref: "urn:a" } }, []),
        $defs: { A: { ...ADDRESS, $id: "urn:a" } },
      },
    ],
    [
      "more members beside a reference",
      { ...objectOf({ to: { ...ref("A"), properties: { zip: TEXT } } }), $defs: { A: ADDRESS } },
    ],
  ])("with %s is written out, and its arguments are the object", async (_, schema) => {
    const listed = await open(schema).list();

    expect(JSON.stringify(listed)).not.toMatch(/\$ref|\$defs|definitions/);
    expect([accepts(listed, to), accepts(listed, wrong)]).toEqual([true, false]);
  });

  test("keeps members and values that only look like references", async () => {
    const schema = objectOf({ $ref: TEXT, id: TEXT, $defs: { const: { $ref: "#" } } });

    expect(await open(schema).list()).toEqual(schema);
  });

  test("keeps a reference only where a type contains itself", async () => {
    const Folder = objectOf({ to: ref("Address"), inner: { type: "array", items: ref("Folder") } });
    const listed = await open({ ...ref("Folder"), $defs: { Folder, Address: ADDRESS } }).list();
    const nest = (leaf: object) => ({ ...to, inner: [{ ...to, inner: [{ ...leaf, inner: [] }] }] });

    expect([Object.keys(listed.$defs), listed.properties.to]).toEqual([["Folder"], ADDRESS]);
    expect([accepts(listed, nest(to)), accepts(listed, nest(wrong))]).toEqual([true, false]);
  });

  test.each([
    ["doubles at each level", 30, ["a", "b"]],
    ["is a long chain", 5_000, ["a"]],
  ])("that %s keeps its references, and its size", async (_, count, names) => {
    const types = Array.from({ length: count }, (_, at) => {
      const members = names.map((name) => [name, at + 1 < count ? ref(`T${at + 1}`) : TEXT]);
      return [`T${at}`, objectOf(Object.fromEntries(members), [])];
    });
    const tool = open({ ...ref("T0"), $defs: Object.fromEntries(types) });

    const listed = await tool.list();

    expect(listed.properties.a).toEqual(ref("T1"));
    expect(JSON.stringify(listed).length).toBeLessThan(JSON.stringify(tool.jsonSchema).length);
    expect((await tool.call('{"a":"{\\"a\\":{}}"}')).payload).toBe('{"a":{"a":{}}}');
  });

  test("that is only a reference to itself does no harm", async () => {
    const tool = open({ ...ref("A"), $defs: { A: { anyOf: [ref("A")] } } });

    expect((await tool.call('{"input":[1]}')).payload).toBe("[1]");
  });

  test.each(["oneOf", "anyOf", "allOf"])("with %s at its root is wrapped", async (keyword) => {
    const tool = open({
      type: "object",
      [keyword]: [
        objectOf({ to: ADDRESS }),
        objectOf({ b: TEXT }, keyword === "allOf" ? [] : ["b"]),
      ],
    });

    const listed = await tool.list();

    expect(Object.keys(listed)).toEqual(["type", "properties", "required", "additionalProperties"]);
    expect([accepts(listed, { input: to }), accepts(listed, { input: wrong })]).toEqual([
      true,
      false,
    ]);
  });

  test("has no mapping to the definitions that it has lost", async () => {
    expect(JSON.stringify(await open(PAYMENT).list())).not.toContain("$defs");
  });
});

test.each<[string, object, string]>([
  ["a named object", NAMED, '{"to":{"city":"Oslo"}}'],
  ["a union", PAYMENT, '{"kind":"cash"}'],
  [
    "a named object with a member input",
    { ...ref("A"), $defs: { A: objectOf({ input: TEXT }) } },
    '{"input":"{}"}',
  ],
])("%s can come with and without the argument input", async (_, schema, input) => {
  const tool = open(schema);

  const [plain, wrapped] = [await tool.call(input), await tool.call(`{"input":${input}}`)];

  expect([plain.payload, wrapped]).toEqual([input, plain]);
});

test("a named map stays wrapped, since one of its keys could be input", async () => {
  const tool = open({
    ...ref("A"),
    $defs: { A: { type: "object", additionalProperties: ADDRESS } },
  });

  expect((await tool.list()).required).toEqual(["input"]);
  expect((await tool.call('{"input":{"input":{}}}')).payload).toBe('{"input":{}}');
});

describe("with once", () => {
  const ORDER = z.object({
    text: z.string().optional(),
    count: z.int().optional(),
    price: z.number().optional(),
    isGift: z.boolean().default(false),
    note: z.string().nullish(),
    limit: z.int().nullable().default(10),
    to: z.object({ city: z.string(), floor: z.int().default(0) }).optional(),
    lines: z.array(z.object({ sku: z.string(), count: z.int().default(1) })).default([]),
    tags: z.record(z.string(), z.string().nullable()).optional(),
    either: z.union([z.string(), z.int()]).optional(),
  });

  test.each([
    ['{"text":"a","count":5}', '{ "count" : 5,\n"text": "a" }'],
    ['{"text":"é/😀"}', '{"t\\u0065xt":"\\u00e9\\/\\ud83d\\ude00"}'],
    ['{"count":5}', '{"count":5.0}', '{"count":5e0}', '{"count":50E-1}', '{"count":"5"}'],
    [
      '{"price":0.0000001}',
      '{"price":1e-7}',
      '{"price":1e-07}',
      '{"price":1.000000000000000000e-7}',
    ],
    ['{"price":0}', '{"price":-0.0}', '{"price":0e5}'],
    [
      '{"price":12345678901234567890}',
      '{"price":1.234567890123456789e19}',
      '{"price":12345678901234567890.0}',
    ],
    [
      "{}",
      '{"text":null,"note":null,"isGift":null,"to":null}',
      '{"isGift":false,"limit":10.0,"lines":[]}',
    ],
    ['{"isGift":true}', '{"isGift":"true"}'],
    [
      '{"to":{"city":"a"}}',
      '{"to":{"floor":0,"city":"a"}}',
      '{"to":"{\\"city\\": \\"a\\", \\"floor\\": null}"}',
    ],
    ['{"lines":[{"sku":"a"}]}', '{"lines":"[{\\"sku\\":\\"a\\",\\"count\\":1}]"}'],
  ])("%s joins its other spellings, and the handler can read each", async (...spellings) => {
    const calls = [];
    for (const given of spellings) calls.push(await open(ORDER).call(given));

    expect(new Set(calls.map(({ idempotencyKey }) => idempotencyKey)).size).toBe(1);
    for (const { payload } of calls)
      expect(ORDER.safeParse(JSON.parse(payload)).error).toBeUndefined();
  });

  test.each<[string, string, object?]>([
    ['{"price":12345678901234567890}', '{"price":12345678901234567891}'],
    ['{"price":9007199254740993}', '{"price":9007199254740992}'],
    ['{"to":"{\\"floor\\":9007199254740993}"}', '{"to":{"floor":9007199254740992}}'],
    ['{"price":1e-400}', '{"price":0}'],
    ['{"price":1e99999999999}', '{"price":1e99999999998}'],
    ['{"text":"5"}', '{"text":"5.0"}'],
    ['{"text":""}', "{}"],
    ['{"either":"5"}', '{"either":5}'],
    ['{"limit":null}', "{}"],
    ['{"tags":{"a":null}}', '{"tags":{}}'],
    ['{"__proto__":{"a":1}}', '{"__proto__":{"a":2}}', ORDER.loose()],
    ['{"lines":[{"sku":"a"},{"sku":"b"}]}', '{"lines":[{"sku":"b"},{"sku":"a"}]}'],
    ['{"kind":"card"}', '{"kind":"cash"}', PAYMENT],
    ['{"input":"Oslo"}', '{"input":"Rome"}', { anyOf: [ADDRESS, TEXT] }],
    ['{"a":null}', "{}", z.object({ a: z.string().nullable() })],
  ])("%s and %s are two calls", async (one, other, schema = ORDER) => {
    const tool = open(schema);

    expect((await tool.call(one)).idempotencyKey).not.toBe((await tool.call(other)).idempotencyKey);
  });

  const [PLAIN, FIRST, SECOND] = ["", ',"id":"a"', ',"id":"b"'].map(
    (more) => `{"city":"Oslo"${more}}`,
  ) as [string, string, string];

  test.each([
    [FIRST, SECOND],
    [PLAIN, FIRST],
    [FIRST, PLAIN],
  ])("%s is joined by %s, since the schema names no id", async (one, other) => {
    const { call } = open(ADDRESS);
    const first = await call(one);

    expect(first.payload).toBe(one);
    expect((await call(other)).idempotencyKey).toBe(first.idempotencyKey);
    const elsewhere = await call(other.replace("Oslo", "Rome"));
    expect(elsewhere.idempotencyKey).not.toBe(first.idempotencyKey);
  });

  test.each<[string, object]>([
    ["a loose object", z.looseObject({ city: z.string() })],
    ["no properties", { type: "object" }],
    ["a pattern", { ...ADDRESS, patternProperties: { "^i": TEXT } }],
    ["a required name", { ...ADDRESS, required: ["id"] }],
    ["an open part", { ...ADDRESS, allOf: [{ additionalProperties: true }] }],
    ["an open alternative", { type: "object", anyOf: [ADDRESS, { type: "object" }] }],
  ])("with %s, another id makes another call", async (_, schema) => {
    const { call } = open(schema);

    expect((await call(FIRST)).idempotencyKey).not.toBe((await call(SECOND)).idempotencyKey);
  });

  test("a call with an id gets the refusal of the plain call, but not the reverse", async () => {
    const refused = { ...(ENDED as object), state: "completed", failure: { code: 400 } };
    const joins = async (one: string, other: string) => {
      const { call } = open(ADDRESS, true, () => true, refused);
      return (await call(one)).idempotencyKey === (await call(other)).idempotencyKey;
    };

    expect([await joins(PLAIN, FIRST), await joins(FIRST, PLAIN)]).toEqual([true, false]);
  });

  test("a call with an id keeps the key of Stet 0.6 through the upgrade", async () => {
    let isFinished = false;
    const { call } = open(ADDRESS, true, (name) => isFinished || name !== "extended-tool-keys");
    const { idempotencyKey } = await open({ type: "object" }).call(FIRST);

    expect(await call(FIRST)).toMatchObject({ idempotencyKey });
    isFinished = true;
    expect(await call(FIRST)).toMatchObject({ idempotencyKey });
  });

  test("a repeat joins a call from before the upgrade, whose key is that of Stet 0.5", async () => {
    let isUpgraded = false;
    const tool = open(ORDER, true, () => isUpgraded);
    const given = '{"note":null,"count":5.0,"price":1e2}';
    const first = await tool.call(given);

    isUpgraded = true;

    const signed = '["once","echo","open","","",{"count":5,"note":null,"price":1e2}]';
    expect(first.idempotencyKey).toBe(hash("sha256", signed, "base64url").slice(0, 24));
    expect((await tool.call(given)).idempotencyKey).toBe(first.idempotencyKey);
    expect((await open(ORDER).call(given)).idempotencyKey).not.toBe(first.idempotencyKey);
  });

  test("so does a repeat in the form that the tool has since", async () => {
    let isUpgraded = false;
    const tool = open(ORDER.meta({ id: "Order" }), true, () => isUpgraded);
    const first = await tool.call('{"input":{"note":null}}');

    isUpgraded = true;

    expect((await tool.call('{"note":null}')).idempotencyKey).toBe(first.idempotencyKey);
  });

  test("an integer loses its fraction, which Go and Rust refuse, and keeps its digits", async () => {
    const { payload } = await open(ORDER).call('{"price":5.0,"count":12345678901234567890.0}');

    expect(payload).toBe('{"price":5.0,"count":12345678901234567890}');
  });

  test("a text with very deep JSON stays a text", async () => {
    const given = JSON.stringify({ lines: "[".repeat(100_000) + "]".repeat(100_000) });

    expect((await open(ORDER).call(given)).payload).toBe(given);
  });

  test("a tool without it gets the client's own text, unless an object came as a text", async () => {
    const [tool, given] = [open(ORDER, false), '{ "text": null, "count": 5.0, "isGift": "true" }'];

    expect((await tool.call(given)).payload).toBe(given);
    expect((await tool.call('{"to":"{}"}')).payload).toBe('{"to":{}}');
  });
});
