import { expect, test, vi } from "vitest";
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
  [true, "latest", 1],
  [true, "keep", 0],
  [undefined, "latest", 0],
])("a resume (pausing: %s) on the deployment %s waits %d times", async (isPausing, kind, waits) => {
  const status = { kind: "invoked", isPausing, metadata: { target: { service: "Svc" } } };
  const awaitStepOrEnd = vi.fn(async () => {});
  const schema = { resolveHandler: () => ({}), latestRevision: () => undefined };

  const request = { kind: "resume-invocation", deployment: { kind } };
  await buildLogCommand(stub(request), stub({ read: () => status, schema, awaitStepOrEnd }));

  expect(awaitStepOrEnd).toHaveBeenCalledTimes(waits);
});

test.each([
  [{ kind: "invoked" }, true],
  [{ kind: "invoked", pin: {} }, false],
  [{ kind: "paused" }, false],
])("beside hidden steps, the move of a call that is %j is refused: %s", async (later, is) => {
  const metadata = { target: { service: "Svc" } };
  const read = vi.fn().mockReturnValueOnce({ kind: "invoked", isPausing: true, metadata });
  const schema = { resolveHandler: () => ({ deploymentId: "dp" }), deployment: () => ({}) };
  const context = { read: read.mockReturnValue(later), schema, awaitStepOrEnd: async () => true };

  const request = { kind: "resume-invocation", deployment: { kind: "latest" } };
  const built = await buildLogCommand(stub(request), stub(context));

  expect("reply" in built).toBe(is);
});
