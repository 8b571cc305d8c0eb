import { expect, test } from "vitest";
import type { StoredService } from "#runtime/schema/index";
import { objectSettingsOf } from "#runtime/schema/object-settings";

type Texts = Readonly<Record<string, string>>;

function settingsOf(metadata: Texts, change: object = {}) {
  const handlers = [
    { name: "save", type: "exclusive" },
    { name: "read", type: "shared" },
  ];
  const service = { name: "Note", type: "virtual-object", options: {}, handlers, metadata };
  return objectSettingsOf({ ...service, ...change } as unknown as StoredService);
}

const ALL = {
  "stet.expires-after": "30d",
  "stet.on-expiry": "save",
  "stet.index": "status, town=user.city",
};

test("metadata gives a duration, a handler and fields", () => {
  expect(settingsOf(ALL)).toEqual({
    expiresAfterMs: 30 * 86_400_000,
    handler: "save",
    fields: [
      { name: "status", source: '["status"]' },
      { name: "town", source: '["user","city"]' },
    ],
    problems: [],
  });
});

test.each<[Texts, object]>([
  [{ expires_after: "1s" }, { expiresAfterMs: 1_000, handler: "save" }],
  [{ expires_after: "never" }, { expiresAfterMs: undefined, handler: undefined }],
  [{ on_expiry: "" }, { expiresAfterMs: 30 * 86_400_000, handler: undefined }],
  [{ index: "" }, { fields: [] }],
])("an operator's %j replaces the metadata", (options, wanted) => {
  expect(settingsOf(ALL, { options })).toMatchObject({ ...wanted, problems: [] });
});

test.each([
  ["stet.expires-after", "999ms", "from 1s to 100 years"],
  ["stet.expires-after", "40000d", "from 1s to 100 years"],
  ["stet.expires-after", "30", "a duration like 30d"],
  ["stet.expires-after", "-1d", "a duration like 30d"],
  ["stet.on-expiry", "read", "read is a shared handler"],
  ["stet.on-expiry", "lost", "has no handler lost"],
])("nothing expires with %s = %s", (name, text, cause) => {
  expect(settingsOf({ ...ALL, [name]: text })).toMatchObject({
    expiresAfterMs: undefined,
    problems: [expect.stringContaining(cause)],
  });
});

test.each([
  ["key", '"key" cannot name a field'],
  ["a, b.a", "a is named twice"],
  ["all=$", "must begin with a name in the state"],
  ["a..b", "is no field"],
  ["a,b,c,d,e,f,g,h,i", "at most 8 fields"],
])("the index %s is wrong", (text, cause) => {
  expect(settingsOf({ "stet.index": text })).toMatchObject({
    fields: [],
    problems: [expect.stringContaining(cause)],
  });
});

test("a workflow can only have an index, and a plain service or a handler nothing", () => {
  const handlers = [{ name: "save", type: "exclusive", metadata: { "stet.index": "a" } }];

  const workflow = settingsOf(ALL, { type: "workflow" });

  expect(workflow).toMatchObject({
    expiresAfterMs: undefined,
    fields: { length: 2 },
    problems: { length: 2 },
  });
  expect(settingsOf(ALL, { type: "service" })).toMatchObject({
    fields: [],
    problems: { length: 3 },
  });
  expect(settingsOf({}, { handlers }).problems).toEqual([
    "stet.index of the handler Note/save belongs on its service",
  ]);
});
