import { expect, test } from "vitest";
import { closingCallOf, withoutClosingCall } from "#runtime/partition/limit-usage/level-use";
import { stub } from "../../../stub.ts";

test("a back-off names the call that has closed its level, if it knows one", () => {
  expect(closingCallOf(stub({ closedBy: { invocationId: "a", path: "m", scope: "s" } }))).toEqual({
    id: "a",
    path: "m",
  });
  expect(closingCallOf(stub({}))).toBeUndefined();
});

test.each([
  [null, null],
  [{ since: "noon", closed_by: {} }, { since: "noon" }],
])("a restricted token sees the back-off %j as %j", (given, shown) => {
  expect(withoutClosingCall(stub({ back_off: given }))).toEqual({ back_off: shown });
});
