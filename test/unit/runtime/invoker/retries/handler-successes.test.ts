import { expect, test } from "vitest";
import { HandlerSuccesses } from "#runtime/invoker/retries/handler-successes";
import { stub } from "../../../stub.ts";
import { SERVICE } from "../fake-node.ts";
import { activeWith } from "../parts.ts";

test("a success shows a repair once, and only of failures that began after the one before", () => {
  const successes = new HandlerSuccesses();
  const fails = (failingSinceMs: number) => successes.noteFailure(activeWith({ failingSinceMs }));
  const succeeds = () => successes.noteSuccess(activeWith(), 10);

  expect([succeeds(), fails(0), succeeds(), fails(10), succeeds()]).toEqual([
    false,
    true,
    true,
    false,
    false,
  ]);
  expect([fails(11), fails(10), succeeds()]).toEqual([true, false, true]);
});

test.each([
  [9_999, true],
  [10_000, false],
])("after failures of %i other services, one is remembered: %s", (count, is) => {
  const successes = new HandlerSuccesses();
  successes.noteFailure(activeWith());

  for (let index = 0; index < count; index++)
    successes.noteFailure(stub({ target: { ...SERVICE, service: `${index}` } }));

  expect(successes.noteSuccess(activeWith(), 0)).toBe(is);
});
