import { expect, test } from "vitest";
import type { ManifestHandler, ManifestService } from "#core/model/index";
import { register } from "#fixtures/release-registry";
import { deleteDeployments } from "#runtime/schema/deployment-changes";
import { EMPTY_SCHEMA_DOCUMENT, type SchemaDocument } from "#runtime/schema/schema-document";
import { modifyService } from "#runtime/schema/service-changes";
import { toolCatalogueOf } from "#runtime/schema/tools";

const JSON_INPUT = { contentType: "application/json", jsonSchema: { type: "object" } };

function shop(name: string, change: Partial<ManifestHandler> = {}): ManifestService {
  const own = { metadata: { "stet.tool": "refund" }, input: JSON_INPUT, options: {}, ...change };
  return {
    name,
    type: "service",
    options: {},
    handlers: [{ name: "pay", type: undefined, ...own }],
  };
}

const add = (document: SchemaDocument, host: string, ...services: ManifestService[]) =>
  register(document, host, { services });

function offered(document: SchemaDocument) {
  const { tools, problems } = toolCatalogueOf(document);
  const names = [...tools].map(([name, { service }]) => `${name} of ${service.name}`);
  return [...names, ...problems.map(({ text }) => text)];
}

test.each<[Partial<ManifestHandler>, string]>([
  [{ metadata: { "stet.tool": "a b" } }, "Use 1 to 64 letters"],
  [{ metadata: { "stet.tool": "wait_for_result" } }, "a built-in tool has that name"],
  [{ metadata: { "stet.tool.once": "true" } }, "it has no name. Add stet.tool"],
  [{ metadata: { "stet.tool": "a", "stet.tool.once": "yes" } }, 'Write "true" or "false"'],
  [{ options: { public: false } }, "the handler is private. Make it public"],
  [{ input: { ...JSON_INPUT, contentType: "text/plain" } }, "Let it take JSON"],
  [{ input: { contentType: "application/json" } }, "its input has no JSON schema"],
  [{ input: { ...JSON_INPUT, jsonSchema: { "x-mcp-header": "A" } } }, "not support x-mcp-header"],
])("registration refuses the tool %j", (change, text) => {
  expect(() => add(EMPTY_SCHEMA_DOCUMENT, "a", shop("A", change))).toThrow(text);
});

test("registration refuses a service as a tool, and takes a handler without input", () => {
  const service = { ...shop("A", { input: {} }), metadata: { "stet.tool": "all" } };

  expect(() => add(EMPTY_SCHEMA_DOCUMENT, "a", service)).toThrow("only a handler can be a tool");
  const { document } = add(EMPTY_SCHEMA_DOCUMENT, "a", { ...service, metadata: {} });
  expect(offered(document)).toEqual(["refund of A"]);
});

test("a name belongs to one handler, and moves to another within one deployment", () => {
  const first = add(EMPTY_SCHEMA_DOCUMENT, "a", shop("A")).document;

  expect(() => add(first, "b", shop("B"))).toThrow('A/pay also has the name "refund"');
  const moved = add(first, "b", shop("A", { metadata: {} }), shop("B")).document;
  expect(offered(moved)).toEqual(["refund of B"]);
});

test("a name that two handlers get back through a removal calls neither", () => {
  const first = add(EMPTY_SCHEMA_DOCUMENT, "a", shop("A")).document;
  const second = add(first, "b", shop("A", { metadata: {} }));
  const third = add(second.document, "c", shop("B")).document;

  expect(offered(deleteDeployments(third, [second.id], 0))).toEqual([
    expect.stringContaining("B/pay also has the name"),
    expect.stringContaining("A/pay also has the name"),
  ]);
});

test("an operator who makes a service private withdraws its tools, and blocks no registration", () => {
  const first = add(EMPTY_SCHEMA_DOCUMENT, "a", shop("A")).document;

  const hidden = modifyService(first, "A", { public: false });

  const { document } = add(hidden, "b", shop("B", { metadata: { "stet.tool": "other" } }));
  expect(offered(document)).toEqual(["other of B", expect.stringContaining("is private")]);
});
