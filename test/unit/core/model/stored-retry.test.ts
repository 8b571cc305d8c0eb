import { expect, test } from "vitest";
import { parseRetryRange, retryRangeNameOf } from "#core/model/stored-retry";
import { stub } from "../../stub.ts";

const WATCHED = { watchedUntilMs: 5 };
const FAILING = { ...WATCHED, awaitsSuccess: true };

test.each([
  ["due", {}, true, {}],
  ["down", { ...WATCHED, skipped: {} }, false, { isDown: true }],
  ["pinned", { skipped: {} }, true, { isDown: true, isPinned: true }],
  ["watched", WATCHED, false, { isWatched: true }],
  [
    "watched-failing-pinned",
    FAILING,
    true,
    { isWatched: true, awaitsSuccess: true, isPinned: true },
  ],
])("the range %s keeps its stored name and its meaning", (kind, retry, isPinned, traits) => {
  for (const deploymentId of [undefined, "dp_1"]) {
    const name = retryRangeNameOf("a/b", stub({ ...retry, deploymentId }), isPinned);

    expect(parseRetryRange(name)).toEqual({
      name: `${kind}/${deploymentId ?? ""}/a/b`,
      service: "a/b",
      deploymentId,
      isDown: false,
      isWatched: false,
      awaitsSuccess: false,
      isPinned: false,
      ...traits,
    });
  }
});
