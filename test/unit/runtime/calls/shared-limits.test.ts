import { expect, test } from "vitest";
import { compileTemplate } from "#core/model/flow/call-template";
import { sharedLimitMatcher } from "#runtime/calls/shared-limits";
import type { SchemaView } from "#runtime/schema/index";

test.each([
  ["openai", ["openai"]],
  ["scope", ["scope"]],
  ["model-{$.name}", ["model-7"]],
  ["{$.tenant}", ["acme", "model-7", "openai", "scope"]],
  ["{scope}", []],
])("other tenants can count under a limit that begins with %s in %j", (text, shared) => {
  const first = compileTemplate(text);
  const schema = {
    serviceNames: () => ["Model"],
    handlerNames: () => ["ask"],
    resolveHandler: () => ({ flow: { limit: first.ok && [first.value] } }),
  } as unknown as SchemaView;

  const isShared = sharedLimitMatcher(schema);

  expect(["acme", "model-7", "openai", "scope"].filter(isShared)).toEqual(shared);
});
