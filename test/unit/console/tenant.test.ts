import { expect, test } from "vitest";
import { describeTenant } from "#console/model/tenant";

const budget = {
  level: "model/acme",
  unit: "tokens",
  amount: 9,
  per: "month",
  resets_at: "",
} as const;

test.each([
  [undefined, 1, "acme", "plain"],
  [{ succeeded: 3 }, 1, "acme: no run is in progress.", "plain"],
  [{ scheduled: 1 }, 1, "acme: no run is in progress.", "plain"],
  [{ waiting: 1, failing: 2 }, 1, "acme: 2 runs are failing, 1 waiting.", "failing"],
  [{ queued: 1 }, 0, "acme has spent its tokens for this month. 1 run is queued.", "failed"],
])("the sentence of a tenant with the runs %j and %i tokens", (states, left, text, expected) => {
  const { strong, rest, tone } = describeTenant("acme", states, [{ ...budget, left }]);
  expect([strong + rest, tone]).toEqual([text, expected]);
});
