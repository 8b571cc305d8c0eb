import { expect, test } from "vitest";
import { previewLevelChange } from "#runtime/partition/limit-usage/budget-queries";
import { stub } from "../../../stub.ts";

test("a dry run of a level's change is refused before the upgrade, as the change is", () => {
  const request = { kind: "change-level", path: "m", change: { kind: "open" } } as const;

  expect(() => previewLevelChange(stub({}), request, 6)).toThrow("finish-upgrade");
});
