import { expect, test, vi } from "vitest";
import { bytes, objectTarget, target } from "#fixtures/partition-commands";
import { withCallGroup } from "#runtime/calls/call-group";
import { stub } from "../../stub.ts";

const [FIXED, BY_KEY] = [["all"], [{ kind: "key" }]];

function flowOf(mode: string, name: unknown, call: object) {
  const source = {
    flow: { group: { policy: { mode }, name } },
    allowsWaits: () => true,
    reportUnreadable: vi.fn(),
  };
  return withCallGroup(
    stub({ flow: { cost: [] } }),
    stub(source),
    stub({ headers: [], payload: bytes("[]"), ...call }),
  ).flow;
}

test.each([
  ["a service's debounce", false, "debounce", undefined, target()],
  ["a service's batch", false, "batch", undefined, target()],
  ["a singleton that refuses", true, "refuse", undefined, target()],
  ["an object's debounce", true, "debounce", undefined, objectTarget()],
  ["a debounce across objects", false, "debounce", FIXED, objectTarget()],
  ["a singleton that is named by its key", true, "replace", BY_KEY, objectTarget()],
  ["a shared handler's batch", true, "batch", FIXED, objectTarget("k", "shared")],
])("two users share %s: %s", (_, isShared, mode, name, target) => {
  const [ada, bob, backend] = ["ada", "bob", undefined].map((user) =>
    flowOf(mode, name, { target, user }),
  );

  expect(new Set([ada, bob, backend].map((flow) => flow?.group?.id)).size).toBe(isShared ? 1 : 3);
  expect([ada?.user, backend?.user, ada?.group?.mode]).toEqual([
    isShared ? undefined : "ada",
    undefined,
    mode,
  ]);
});

test("a handler that calls for a user joins the group of that user's keys", () => {
  const call = (more: object) => flowOf("debounce", FIXED, { target: objectTarget(), ...more });
  const own = call({ user: "ada", tokenLimits: { keys: ["k"] } });

  expect(own.user).toMatch(/^ada./);
  expect(call({ user: own.user })).toEqual(own);
});

test.each([
  ["debounce", 2],
  ["batch", 1],
])("backends with different keys have, for a %s, %i groups", (mode, count) => {
  const idOf = (key: string) =>
    flowOf(mode, FIXED, { target: objectTarget("k", "shared"), tokenLimits: { keys: [key] } }).group
      ?.id;

  expect(new Set(["k", "k*"].map(idOf)).size).toBe(count);
});

test("the batches of two limit keys are apart", () => {
  const idOf = (limitKey: string) =>
    flowOf("batch", undefined, { target: target(), limitKey }).group?.id;

  expect(idOf("a")).not.toBe(idOf("b"));
});

test("a call without its group's name runs alone, and stays its user's", () => {
  expect(flowOf("debounce", [{ kind: "scope" }], { target: target(), user: "ada" })).toEqual({
    cost: [],
    user: "ada",
  });
});
