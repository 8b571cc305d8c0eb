import { expect, test } from "vitest";
import { describeEventRuleTriggers } from "#console/model/event-rule";

test.each([
  ["Cart", ["completed", "failed"], "Cart/* has succeeded or has failed"],
  ["Cart", ["paused", "promoted"], "Cart/* is paused, or a release of Cart is promoted"],
  ["*", ["promoted", "rolled-back"], "a release is promoted or is rolled back"],
])("a rule for %s on %j", (service, on, text) => {
  const rule = { name: "r", destination: "d", service, handler: "*", on, include_result: true };

  expect(describeEventRuleTriggers(rule)).toBe(text);
});
