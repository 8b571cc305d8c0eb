import { expect, test } from "vitest";
import { parseRetryRange, retryRangeNameOf } from "#core/model/stored-retry";
import { stub } from "../../stub.ts";

const WATCHED = { watchedUntilMs: 5 };
const FAILING = { ...WATCHED, awaitsSuccess: true };

test.each([
  ["due", {}, true, {}],
  ["down", { ...WATCHED, skipped: {} }, false, { waits: true, skips: true }],
  ["pinned", { skipped: {} }, true, { waits: true, skips: true, isPinned: true }],
  ["watched", WATCHED, false, { waits: true }],
  ["watched-pinned", WATCHED, true, { waits: true, isPinned: true }],
  ["watched-failing-pinned", FAILING, true, { isPinned: true }],
])("the range %s keeps its stored name and its meaning", (kind, retry, isPinned, traits) => {
  for (const deploymentId of [undefined, "dp_1"]) {
    const name = retryRangeNameOf("a/b", stub({ ...retry, deploymentId }), isPinned);

    expect(parseRetryRange(name)).toEqual({
      name: `${kind}/${deploymentId ?? ""}/a/b`,
      service: "a/b",
      deploymentId,
      waits: false,
      skips: false,
      isPinned: false,
      ...traits,
    });
  }
});
