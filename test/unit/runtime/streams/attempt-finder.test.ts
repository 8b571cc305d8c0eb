import { expect, test } from "vitest";
import { local } from "#fixtures/partition-commands";
import type { SignOfLife } from "#runtime/invoker/index";
import { AttemptFinder } from "#runtime/streams/attempt-finder";
import { stub } from "../../stub.ts";

/** Node 1 delivers signs. Each node has its state of the call `a`, or is `down`. */
async function deliver(states: readonly (string | undefined)[], names = ["a"]) {
  const services = new Map<number, (payload: Uint8Array) => Promise<Uint8Array>>();
  const asked: number[] = [];
  async function call({ nodeId }: { nodeId: number }, payload: Uint8Array) {
    asked.push(nodeId);
    if (states[nodeId - 1] !== "down") return services.get(nodeId)?.(payload);
    await new Promise((resolve) => setImmediate(resolve));
    throw new Error("down");
  }
  const [first] = states.map(
    (state, at) =>
      new AttemptFinder(
        stub({
          nodeId: at + 1,
          calls: { call, register: (_: string, serve: never) => services.set(at + 1, serve) },
          take: ({ invocationId }: SignOfLife) => (invocationId === local("a") ? state : undefined),
          holdersOf: () => states.map((_, each) => each + 1),
        }),
      ),
  );
  return [
    await first?.deliver(names.map((name) => ({ invocationId: local(name), draftAgeMs: 0 }))),
    asked,
  ];
}

test.each([
  [["running", "down"], "running", []],
  [[undefined, "cancelled", "down"], "cancelled", [2, 3]],
  [[undefined, undefined], "unknown", [2]],
  [[undefined, "down", undefined], "unreachable", [2, 3]],
])("among nodes with %j, an attempt is %s after asking %j", async (states, found, asked) => {
  expect(await deliver(states)).toEqual([[found], asked]);
});

test("signs travel by the thousand, and keep their order", async () => {
  expect(await deliver([undefined, "running"], [...Array(1_000).fill("b"), "a"])).toEqual([
    [...Array(1_000).fill("unknown"), "running"],
    [2, 2],
  ]);
});
