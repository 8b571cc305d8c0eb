import { expect, test, vi } from "vitest";
import { assignReleaseSide } from "#runtime/invoker/execution/release-trial";
import { stub } from "../../../stub.ts";
import { DEPLOYMENT, OTHER_DEPLOYMENT, SERVICE } from "../fake-node.ts";
import { activeWith } from "../parts.ts";

test.each([
  [{ attemptCount: 1 }, 1, { isFirst: true, isRetry: false }],
  [{ attemptCount: 1 }, 2, { isFirst: false, isRetry: false }],
  [{ attemptCount: 2, lastFailure: {} }, 1, { isFirst: false, isRetry: true }],
])("an attempt with %j and %i entries counts for a release as %j", (fields, length, expected) => {
  const begin = vi.fn();
  const release = { deploymentId: DEPLOYMENT, history: [{ atMs: 0 }] };
  const split: object = { release, oldId: OTHER_DEPLOYMENT };
  const side = { release: "dp_1a@0", isNew: true, draw: { step: 0 } };
  const entries = Array(length).fill({});
  const input: object = { target: SERVICE, entries, invokedBy: { kind: "service", side } };

  assignReleaseSide(stub({ ...activeWith(), ...fields }), stub(input), stub(split), { begin });

  expect(begin.mock.calls).toMatchObject([[expected]]);
});
