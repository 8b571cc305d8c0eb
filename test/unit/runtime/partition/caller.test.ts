import { expect, test } from "vitest";
import { waitingCallerOfSignal } from "#runtime/partition/caller";

test("a caller that leaves is told to whoever asked last, once", () => {
  const leaving = new AbortController();
  const caller = waitingCallerOfSignal(leaving.signal);
  const told: string[] = [];
  caller.onAbandoned(() => told.push("first try"));
  caller.onAbandoned(() => told.push("second try"));

  leaving.abort();

  expect(told).toEqual(["second try"]);
  caller.onAbandoned(() => told.push("late"));
  expect(told).toEqual(["second try", "late"]);
});
