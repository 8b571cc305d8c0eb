import { expect, test } from "vitest";
import { local } from "#fixtures/partition-commands";
import { readStoredAttempt } from "#runtime/partition/leadership/stored-attempt";
import { oneCall } from "../../../core/state-machine/flow-control/one-call.ts";

test.each([
  [{ status: { kind: "paused" } }, undefined],
  [{ status: { retry: { isQueued: true } } }, undefined],
  [{ metadata: { hasClaims: undefined }, claims: { awaited: 1 } }, {}],
  [{ claims: { awaited: 1 } }, { waitsForLimits: true }],
  [{ claims: { goIndex: 5 } }, { grant: expect.objectContaining({ index: 5, atMs: 0 }) }],
  [{ claims: { goIndex: 5, owesStart: true } }, {}],
  [{ claims: { goIndex: 4 } }, {}],
  [{ claims: { goIndex: 6 } }, {}],
])("a call with %j starts under a grant only if that is its own and unused", (rows, expected) => {
  const { turn, status } = oneCall({ status: { token: 5 }, ...(rows as object) });

  expect(readStoredAttempt(turn.state, local("a"), (index) => index !== 6)).toEqual(
    expected && { status, ...expected },
  );
});
