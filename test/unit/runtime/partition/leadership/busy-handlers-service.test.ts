import { expect, test, vi } from "vitest";
import { ClusterError } from "#cluster";
import { serveBusyHandlers } from "#runtime/partition/leadership/busy-handlers";
import { stub } from "../../../stub.ts";

const NONE = { ids: [], carried: [], locks: [], isLeading: false };
const CARRYING = { carried: ["c"], withSteps: ["c"], deployments: { c: "dp" } };

test.each([
  [1, { ...NONE, carried: ["c"] }],
  [2, { ...CARRYING, ids: ["b"], locks: ["l"], isLeading: true }],
])("node 1 learns from node %i what it does not know itself", async (node, answer) => {
  const register = vi.fn();
  const call = (_: object, payload: Uint8Array) => register.mock.lastCall?.[1](payload);
  const invoker = {
    busyHandlers: () => ["b"],
    status: () => ({ lastAttemptDeploymentId: "dp" }),
    carried: { locksOf: () => ["l"] },
  };
  const ask = serveBusyHandlers(
    { nodeId: 1, calls: stub({ register, call }) },
    stub(invoker),
    () => ({ isLeader: true, carried: stub({ ids: () => ["c"], idsWithSteps: () => ["c"] }) }),
  );

  expect(await ask(node, 0)).toEqual(answer);
});

test.each([
  ["SERVICE_UNKNOWN", NONE],
  ["NOT_LEADER", undefined],
] as const)(
  "only a node that is starting counts as idle after an error (%s)",
  async (code, answer) => {
    const calls = { register: vi.fn(), call: () => Promise.reject(new ClusterError(code, "no")) };

    expect(
      await serveBusyHandlers({ nodeId: 1, calls: stub(calls) }, stub({}), vi.fn())(2, 0),
    ).toEqual(answer);
  },
);
