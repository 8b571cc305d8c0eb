import { expect, test } from "vitest";
import { exampleJsonOfSchema } from "#console/model/example-of";

test("a schema becomes an input to begin with", () => {
  const schema = {
    type: "object",
    properties: {
      id: { type: "string" },
      lines: { type: "array", items: { $ref: "#/$defs/Line" } },
      kind: { enum: ["new", "old"] },
      gift: { type: ["boolean", "null"] },
    },
    $defs: { Line: { type: "object", properties: { count: { type: "integer", default: 1 } } } },
  };

  expect(JSON.parse(exampleJsonOfSchema(schema))).toEqual({
    id: "",
    lines: [{ count: 1 }],
    kind: "new",
    gift: false,
  });
});

test("a schema that contains itself ends, and one that says nothing gives nothing", () => {
  const endless = { properties: { next: { $ref: "#" } } };

  expect(exampleJsonOfSchema(endless)).toContain('"next": null');
  expect([exampleJsonOfSchema(undefined), exampleJsonOfSchema({})]).toEqual(["", ""]);
});
