import { expect, test } from "vitest";
import { buildLogCommand } from "#runtime/partition/rpc/build-command";
import { stub } from "../../../stub.ts";

test.each([
  [undefined, "of the router"],
  ["k", '["k","m",{"kind":"open"}]'],
])(
  "a level's change with the key %s is deduplicated by %s",
  async (idempotencyKey, deduplicationId) => {
    const change = { kind: "change-level", path: "m", change: { kind: "open" } } as const;

    const build = (await buildLogCommand({ ...change, idempotencyKey }, stub({}))) as (
      origin: object,
    ) => object;

    expect(build({ deduplicationId: "of the router" })).toEqual({ ...change, deduplicationId });
  },
);

test.each([
  ["runs", true, { kind: "invoked" }, true],
  ["is suspended, and may wake", true, { kind: "suspended" }, false],
  ["has a queued retry", true, { kind: "invoked", retry: { isQueued: true } }, false],
  ["waits in the store for a slot", undefined, { kind: "invoked" }, false],
])("the pause of a call that %s waits for steps: %s", async (_, afterStep, status, isInInvoker) => {
  const context = { format: 8, read: async () => status, isInInvoker: () => isInInvoker };

  const build = await buildLogCommand(stub({ kind: "pause-invocation" }), stub(context));

  expect(typeof build === "function" && build(stub({}))).toMatchObject({ afterStep });
});
