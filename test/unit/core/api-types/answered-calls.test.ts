import { expect, test } from "vitest";
import { findAnsweredCalls } from "#core/api-types/answered-calls";

test("a call counts as answered only if its run is selected too", async () => {
  const views = new Map([
    ["run", {}],
    ["member", { answered_by: "run" }],
    ["stranger", { answered_by: "another run" }],
  ]);

  const answered = await findAnsweredCalls(async (id) => views.get(id), [...views.keys(), "gone"]);

  expect([...answered]).toEqual(["member"]);
});
