import { expect, test } from "vitest";
import { hasDeclaredSchedules } from "#runtime/schema/service-schedules";
import { stub } from "../../stub.ts";

test.each([
  [{ "stet.schedule": "" }, true],
  [undefined, false],
])("a handler with the metadata %j declares a schedule: %s", (metadata, expected) => {
  expect(hasDeclaredSchedules([stub({ services: [{ handlers: [{ metadata }] }] })])).toBe(expected);
});
