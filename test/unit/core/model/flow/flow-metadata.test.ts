import { expect, test } from "vitest";
import { findPermitUnitProblem } from "#core/model/flow/flow-metadata";

test("permits may list calls and any unit of a cost", () => {
  expect(["calls", "tokens", "two words"].filter(findPermitUnitProblem)).toEqual(["two words"]);
});
