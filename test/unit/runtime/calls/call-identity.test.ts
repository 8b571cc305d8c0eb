import { expect, test, vi } from "vitest";
import { local, objectTarget, target, workflowTarget } from "#fixtures/partition-commands";
import { identifyCall } from "#runtime/calls/call-identity";
import { FAKE_CLOCK, FakeRandom } from "../../api/ingress/support.ts";
import { stub } from "../../stub.ts";

function identify(details: object, near?: number[]) {
  const partitions = { localBuckets: vi.fn(), bucketsBeside: vi.fn(() => near) };
  const sources = { clock: FAKE_CLOCK, random: new FakeRandom(), partitions };
  return {
    ...identifyCall(
      stub({ target: target(), mayMissOutcome: true, ...details }),
      undefined,
      sources,
    ),
    ...partitions,
  };
}

const shared = workflowTarget("k", "shared");

test.each([
  ["a given key", { idempotencyKey: "k", keyPrefix: "ada:" }, "ada:k"],
  ["no key", {}, expect.stringMatching(/^\w{26}$/)],
  ["a sure outcome", { mayMissOutcome: false }, undefined],
  ["a workflow's run", { target: workflowTarget(), idempotencyKey: "k" }, undefined],
  ["a workflow's handler", { target: shared }, undefined],
  [
    "a workflow's handler and a user",
    { target: shared, keyPrefix: "ada:" },
    expect.stringMatching(/^ada:\w{26}$/),
  ],
])("a call with %s stores a key only if it needs one", (_, details, key) => {
  expect(identify(details).idempotencyKey).toEqual(key);
});

const beside = local("caller");

test.each([
  [{}, [3], 0, 1],
  [{ beside }, [3], 1, 0],
  [{ beside }, undefined, 1, 1],
  [{ beside, target: objectTarget() }, undefined, 0, 0],
])(
  "a free call prefers its caller's partition, and then its node's (%#)",
  (details, near, ...counts) => {
    const { bucketsBeside, localBuckets } = identify(details, near);

    expect([bucketsBeside.mock.calls.length, localBuckets.mock.calls.length]).toEqual(counts);
  },
);
