import { expect, test } from "vitest";
import { describeUnfitness } from "../../../../cluster/fitness/describe-unfitness.ts";
import { stub } from "../../stub.ts";

test.each([
  [{ cause: "disk-hung", figure: 4_400 }, /^its disk .* for 4 s\. Check or replace its volume$/],
  [{ cause: "disk-slow", figure: 300, othersFigure: 2 }, /takes 300 ms .* up to 2 ms\. Check/],
  [{ cause: "link", figure: 9, othersFigure: 1 }, /in 9 of the last 20 seconds, .* in 1\. Check/],
  [{ cause: "clock", figure: 59_600 }, /by 60 s\. Set its clock$/],
  [{ cause: "deployment", deployment: "dp_1" }, /cannot reach deployment dp_1, .* firewall/],
  [{ cause: "heat" }, /the cause "heat"\. See its own health$/],
  [{ cause: "clock", figure: 60_000, isRecovering: true }, /^it has recovered.* by 60 s$/],
])("the verdict %j reads %s", (unfitness, text) => {
  expect(describeUnfitness(stub(unfitness))).toMatch(text);
});
