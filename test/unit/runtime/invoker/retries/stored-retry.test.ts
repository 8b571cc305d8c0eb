import { expect, test } from "vitest";
import type { InvocationStatus, StoredRetry } from "#core/model/index";
import { attemptFailureOf } from "#runtime/invoker/attempt/failure-cause";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import { attemptStatusOf } from "#runtime/invoker/retries/stored-retry";
import { stub } from "../../../stub.ts";
import { OTHER_DEPLOYMENT } from "../fake-node.ts";
import { activeWith, GRANT } from "../parts.ts";

const RETRY: StoredRetry = {
  attemptCount: 5,
  budgetUsed: 4,
  failuresSinceEntry: 3,
  rejectionCount: 1,
  failingSinceMs: 10,
  lastStartAtMs: 20,
  dueAtMs: 101,
  deploymentId: OTHER_DEPLOYMENT,
  server: "sdk",
  cause: attemptFailureOf("RT0007", "broken"),
  skipped: undefined,
  isQueued: true,
};
const FULL = stub<StoredRetry>({
  ...RETRY,
  lostCount: 2,
  ownFailures: 1,
  isPatient: true,
  suspicion: { losses: 1 },
  skipped: { count: 6 },
  watchedUntilMs: 99,
  awaitsSuccess: true,
});

test.each([RETRY, FULL])("stored retry %# survives a handover", (retry) => {
  const active = activeWith();

  const waits = active.restoreRetry(stub({ retry }), 100);

  expect([waits, { ...active.retryOfAttempt(), dueAtMs: active.nextRetryAtMs }]).toEqual([
    true,
    retry,
  ]);
});

test.each([
  [100, {}, true],
  [undefined, {}, false],
  [101, { grant: GRANT }, true],
  [101, { renewedFrom: "range" }, true],
])("at 100, a retry that is due at %s starts with %j", (dueAtMs, fields, isFailing) => {
  const active = activeWith();

  const waits = active.restoreRetry(stub({ retry: { ...RETRY, dueAtMs }, ...fields }), 100);

  expect([waits, active.isFailing, active.nextRetryAtMs]).toEqual([false, isFailing, undefined]);
});

test("a stored retry shows only while it has a time, and no invoker has the call", () => {
  const status = (fields = {}) =>
    stub<InvocationStatus>({ kind: "invoked", retry: RETRY, ...fields });
  const known = stub<InvocationAttemptStatus>({ phase: "running" });

  expect(attemptStatusOf(status(), undefined)).toMatchObject({
    phase: "backing-off",
    retryCount: 5,
    nextRetryAtMs: 101,
    isFailing: true,
    isStored: true,
  });
  expect(attemptStatusOf(status(), known)).toBe(known);
  for (const other of [undefined, status({ kind: "paused" }), status({ retry: {} })])
    expect(attemptStatusOf(other, undefined)).toBeUndefined();
});

test("a failure after a recovery begins a new series", () => {
  const active = activeWith();
  active.restoreRetry(stub({ retry: { ...RETRY, dueAtMs: undefined } }), 100);

  expect(active.retryOfAttempt()).toMatchObject({ rejectionCount: 0, failingSinceMs: 20 });
});
