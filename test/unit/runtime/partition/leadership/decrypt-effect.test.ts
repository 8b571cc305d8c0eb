import { expect, test } from "vitest";
import { decryptEffect } from "#runtime/partition/leadership/decrypt-effect";
import { stub } from "../../../stub.ts";

test.each([
  ["stored", "plain"],
  [undefined, undefined],
])("a start with the retry %s gets %s", (retry, shown) => {
  expect(decryptEffect(stub({ kind: "invoke", retry }), stub({ retry: () => "plain" }))).toEqual({
    kind: "invoke",
    retry: shown,
  });
});
