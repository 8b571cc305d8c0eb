import { expect, test } from "vitest";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { resolveHandler } from "#runtime/schema/resolve";
import { stub } from "../../stub.ts";

test.each([
  ["2", "2"],
  ["", undefined],
  ["x".repeat(17), "x".repeat(16)],
])("a handler that declares the order %j has %j", (declared, order) => {
  const handler = { options: {}, metadata: { "library.order": declared } };

  expect(
    resolveHandler(
      stub({ deployment: {}, service: { options: {} }, handler }),
      STANDARD_SCHEMA_DEFAULTS,
    ).libraryOrder,
  ).toBe(order);
});
