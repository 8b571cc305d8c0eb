// The policy asks for a delay of 50 s, and chance picks the middle of the first window of 8 s.
import { expect, test, vi } from "vitest";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import { planTrial } from "#runtime/invoker/culprits/plan-trial";
import type { FailedAttempt } from "#runtime/invoker/retries/after-failure";
import { DEFAULT_RETRY_POLICY } from "#runtime/invoker/retries/retry-policy";
import { stub } from "../../../stub.ts";
import { activeWith, fakeTime, NOW_MS, type Some } from "../parts.ts";

type Given = Some<ActiveInvocation & FailedAttempt> & { usesBudget?: boolean; delayMs?: number };
const policy = (fields: object) => ({ retryPolicy: { ...DEFAULT_RETRY_POLICY, ...fields } });
const QUICK = {
  delayMs: 6_000,
  watchMs: 11_200,
  trialAtMs: NOW_MS + 6_000,
  windowEndMs: NOW_MS + 10_000,
};
const SLOW = { delayMs: 54_000 };
const KEPT = { delayMs: 50_000, trialAtMs: 0 };

test.each<[Given, object]>([
  [{ failuresSinceEntry: 24, skipped: { count: 0 }, ...policy({ maxAttempts: 60 }) }, QUICK],
  [{ failuresSinceEntry: 25 }, SLOW],
  [policy({ maxAttempts: 59 }), SLOW],
  [policy({ factor: 3 }), SLOW],
  [{ path: undefined }, SLOW],
  [{ usesBudget: false }, SLOW],
  [{ usesBudget: false, skipped: { count: 0 } }, KEPT],
  [{ skipped: { count: 1 } }, KEPT],
  [{ retryDelayMs: 1 }, KEPT],
  [{ suspicion: { losses: 1 } }, { delayMs: 50_000 }],
  [{ usesBudget: false, delayMs: 596_000 }, { watchMs: undefined }],
  [{ lastDeploymentId: undefined }, { watchMs: undefined }],
  [
    { suspicion: { losses: 8, series: { trials: 9, crashes: 1 } } },
    { delayMs: 17_000, watchMs: undefined },
  ],
  [
    { suspicion: { losses: 8, lifetimeMs: 0, series: { trials: 8, crashes: 1 } } },
    { watchMs: 22_000 },
  ],
])("a suspect with %j is retried with %j", (given, expected) => {
  const { usesBudget = true, delayMs = 50_000 } = given;
  const active = activeWith({ suspicion: { losses: 2, lifetimeMs: 100 }, ...given });
  const watch = vi.fn();
  const context = {
    options: { ...fakeTime(), random: { nextBelow: (bound: number) => bound / 2 } },
    incidents: { watch },
  };

  const decision = planTrial(
    active,
    stub({ path: "broken", ...given }),
    { kind: "retry", delayMs, usesBudget },
    stub(context),
  );

  expect({ ...decision, ...active.suspicion, watchMs: watch.mock.lastCall?.[1] }).toMatchObject(
    expected,
  );
});
