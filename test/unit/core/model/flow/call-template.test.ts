import { expect, test } from "vitest";
import { readTemplateField } from "#core/model/flow/call-template";
import { bytes } from "#fixtures/partition-commands";
import { stub } from "../../../stub.ts";

const UNSET = "{n} is not set (0 counts only if the contract makes the field optional";
const UNSENT = { problem: `${UNSET}, or the caller's JSON spells it out)` };

test.each([
  [1, "never", "", false, "1"],
  [0, "never", "", true, "0"],
  [0, "never", '{"n":0}', false, { problem: `${UNSET})` }],
  [0, "always", "", false, "0"],
  [0, "if-sent", '{"n":0}', false, "0"],
  [0, "if-sent", undefined, false, "0"],
  [0, "if-sent", "{}", false, UNSENT],
  [0, "if-sent", "", false, UNSENT],
] as const)(
  "a contract's %i, where defaults count %s and the caller sent %j (%#)",
  (n, counts, sent, hasPresence, value) => {
    const contract = { steps: ["n"], field: { type: "number", defaultValue: "0", hasPresence } };
    const call = {
      payload: bytes(`{"n":${n}}`),
      sentJson: sent === undefined ? sent : bytes(sent),
    };

    expect(
      readTemplateField(
        stub({ kind: "path", text: "n", path: ["other"], contract }),
        stub(call),
        counts,
      ),
    ).toEqual(value);
  },
);

test("an empty list is empty, whatever counts as a default", () => {
  const contract = { steps: ["n"], field: { type: "list", defaultValue: "" } };

  expect(
    readTemplateField(
      stub({ kind: "path", text: "n", contract }),
      stub({ payload: bytes('{"n":[]}') }),
      "never",
    ),
  ).toEqual({ problem: "{n} is empty" });
});
