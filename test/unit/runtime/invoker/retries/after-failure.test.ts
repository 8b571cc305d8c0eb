// Each table is a row of "After a failed attempt" in the manual. By default the third attempt
// fails, and the default policy asks for a delay of two seconds.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { attemptFailureOf } from "#runtime/invoker/attempt/failure-cause";
import { decideAfterFailure, type FailureFacts } from "#runtime/invoker/retries/after-failure";
import { DEFAULT_RETRY_POLICY } from "#runtime/invoker/retries/retry-policy";
import { stub } from "../../../stub.ts";
import type { Some } from "../parts.ts";

type Given = Some<FailureFacts>;

const [NOW_MS, HOUR] = [100_000_000, 3_600_000];
const DOWN = { deployment: { downForMs: 0 } };
const REFUSED: Given = { ...DOWN, failed: { origin: "connect", neverStarted: true } };
const PROXIED: Given = { ...DOWN, failed: { origin: "path", cut: "at-proxy" } };
const LOST: Given = { failed: { origin: "path", cut: "after-response", durationMs: 400 } };
const [SHORT, LAST] = [{ retry: { budgetUsed: 1 } }, { retry: { budgetUsed: 69 } }];
const CROWD = { isCrowded: true, policy: { maxAttempts: 5 } };
const CHOSEN = { policy: { maxIntervalMs: 59_000 } };
const FREE = { budgetUsed: 2, failuresSinceEntry: 2 };
const skipping = (agoMs: number, leftMs: number) => ({
  retry: { skipped: { count: 67, sinceMs: NOW_MS - agoMs, untilMs: NOW_MS + leftMs } },
});
const lost = (losses: number) => ({
  retry: { suspicion: { losses, lifetimeMs: 400, lostAtMs: NOW_MS - 5_000 } },
  random: 0.5,
});

function decide(givens: readonly Given[]) {
  const part = (name: keyof Given, usual: object) =>
    Object.freeze(Object.assign(usual, ...givens.map((given) => given[name])));
  const { retry, ...decision } = decideAfterFailure(
    stub({
      ...Object.assign({ nowMs: NOW_MS, random: 0 }, ...givens),
      retry: part("retry", { ...FREE, attemptCount: 3, rejectionCount: 0 }),
      failed: part("failed", { origin: "handler", cause: attemptFailureOf("RT0010", "No") }),
      policy: part("policy", { ...DEFAULT_RETRY_POLICY }),
      verdict: part("verdict", {}),
      deployment: part("deployment", { sinceResponseMs: 5_000, sinceContactMs: 5_000 }),
    }),
  );
  return { ...retry, ...decision, code: retry.cause.documentedCode };
}

const titles: string[] = [];

function table(title: string, rows: [Given[], action: string, delayMs: number, more?: object][]) {
  titles.push(title);
  test.for(rows)(`${title}: %j`, ([givens, action, delayMs, more]) => {
    expect(decide(givens)).toMatchObject({ action, delayMs, ...more });
  });
}

table("a read of the node's store has failed", [
  [[{ failed: { origin: "node" } }], "retry", 2_000, FREE],
  [[{ failed: { origin: "node" }, policy: { maxAttempts: 1 } }], "retry", 2_000],
]);

table("the handler, `Retry-After` or a limit sets the delay", [
  [[LAST, { failed: { retryDelayMs: 7 } }], "retry", 7, { budgetUsed: 69, failuresSinceEntry: 3 }],
  [[PROXIED, CROWD, { failed: { retryDelayMs: HOUR } }], "retry", HOUR],
  [[{ failed: { retryDelayMs: 7 }, verdict: { delayMs: 9 } }], "retry", 9],
  [
    [{ verdict: { isFree: true, isCounted: true, delayMs: 9 } }],
    "retry",
    9,
    { ...FREE, rejectionCount: 1 },
  ],
  [[PROXIED, { verdict: { delayMs: 9_000 } }], "retry", 9_000, { budgetUsed: 3 }],
]);

table("a call that waited starts early, and cannot connect", [
  [
    [REFUSED, skipping(9, 5)],
    "wait",
    5,
    { ...FREE, ...skipping(9, 5).retry, watchedUntilMs: undefined },
  ],
  [[REFUSED, LAST, { retry: { watchedUntilMs: NOW_MS + 5 } }], "wait", 5],
  [[REFUSED, { retry: { watchedUntilMs: NOW_MS } }], "wait", 2_000, { budgetUsed: 3 }],
  [[PROXIED, skipping(9, 5)], "wait", 2_000, { budgetUsed: 3, skipped: undefined }],
  [[DOWN, skipping(9, 5), { failed: { neverStarted: true } }], "retry", 2_000],
]);

table("only this machine cannot reach the deployment", [
  [[REFUSED, { elsewhere: "yes" }], "wait", 10_000, FREE],
  [[REFUSED, LAST, { elsewhere: "maybe" }], "wait", 10_000],
  [[REFUSED, LAST, { elsewhere: "maybe", policy: { onMaxAttempts: "kill" } }], "wait", 10_000],
  [[REFUSED, { elsewhere: "maybe", policy: { initialIntervalMs: 2_501 } }], "wait", 10_000, FREE],
  [[REFUSED, { elsewhere: "maybe", policy: { initialIntervalMs: 2_500 } }], "retry", 10_000],
  [[REFUSED, { elsewhere: "maybe" }], "wait", 2_000],
  [[REFUSED, LAST, { elsewhere: "no" }], "pause", 0],
]);

table("it was the policy's last attempt", [
  [[LAST], "pause", 0],
  [[{ retry: { budgetUsed: 68 } }], "retry", 60_000],
  [[LAST, { policy: { maxAttempts: undefined } }], "retry", 60_000],
  [[LOST, lost(9), { policy: { maxAttempts: 3, onMaxAttempts: "kill" } }], "kill", 0],
  [[REFUSED, skipping(HOUR, 0), { deployment: { downForMs: HOUR } }], "pause", 0],
  [
    [REFUSED, skipping(HOUR, 0), { deployment: { downForMs: HOUR / 2 } }],
    "wait",
    60_000,
    { budgetUsed: 36 },
  ],
  [[REFUSED, skipping(2 * HOUR, -HOUR), { deployment: { downForMs: 5_000 } }], "wait", 2_000],
  [[PROXIED, skipping(HOUR, 1), { deployment: { downForMs: 9 * HOUR } }], "wait", 60_000],
  [[skipping(HOUR, 0), { deployment: { downForMs: HOUR } }], "retry", 2_000],
]);

const TOO_LARGE = { failed: { isLast: true } };

table("a library's result exceeds the size limit", [
  [[TOO_LARGE], "pause", 0],
  [[TOO_LARGE, { policy: { maxAttempts: undefined } }], "pause", 0],
  [[TOO_LARGE, { policy: { onMaxAttempts: "kill" } }], "kill", 0],
]);

const UP = { deployment: { downForMs: undefined } };
const MUTE: Given = { failed: { cut: "before-response" } };

table("the call has lost its worker twice or more, without progress", [
  [
    [LOST, { random: 0.5 }],
    "retry",
    2_300,
    { suspicion: { losses: 1, lostAtMs: NOW_MS }, cause: { failure: { message: "No" } } },
  ],
  [
    [LOST, lost(1)],
    "retry",
    6_300,
    {
      losses: 2,
      cause: { failure: { message: expect.stringMatching(/^No\. .*different times$/) } },
    },
  ],
  [[LOST, lost(2), DOWN], "retry", 17_300, { losses: 3, budgetUsed: 3 }],
  [[LOST, lost(3)], "retry", 32_300, { code: "RT0010" }],
  [[LOST, lost(4)], "retry", 62_300, { code: "CRASHES_WORKER" }],
  [[LOST, lost(9)], "retry", 1_802_300],
  [[LOST, lost(3), { failed: { durationMs: 1_500 } }], "retry", 32_300],
  [
    [LOST, lost(3), { failed: { durationMs: 1_501 } }],
    "retry",
    6_300,
    { suspicion: { losses: 3, lifetimeMs: 1_501 } },
  ],
  [
    [LOST, lost(3), { failed: { durationMs: 9 } }],
    "retry",
    32_300,
    { suspicion: { lifetimeMs: 400 } },
  ],
  [
    [LOST, lost(1), { failed: { durationMs: 9 } }],
    "retry",
    6_300,
    { suspicion: { lifetimeMs: 9 } },
  ],
  [[LOST, lost(1), { failed: { durationMs: 9_000 } }], "retry", 6_300, { losses: 2 }],
  [
    [LOST, lost(9), { failed: { hasProgress: true } }],
    "retry",
    2_300,
    { suspicion: { losses: 1 } },
  ],
  [[lost(9)], "retry", 2_300, { suspicion: undefined }],
  [[REFUSED, CROWD, lost(9)], "retry", 2_300, { losses: undefined, suspicion: { losses: 9 } }],
  [[LOST, MUTE, lost(1)], "retry", 2_300],
  [[LOST, MUTE, lost(1), { deployment: { sinceContactMs: 4_999 } }], "retry", 6_300],
  [[PROXIED, UP, lost(1), { deployment: { sinceContactMs: 0 } }], "retry", 2_300],
  [[PROXIED, UP, lost(1), { deployment: { sinceResponseMs: 0 } }], "retry", 6_300],
  [[PROXIED, lost(1), { deployment: { sinceResponseMs: 0 } }], "wait", 2_300],
]);

table("the deployment is down, and a hundred calls of the service retry there", [
  [
    [REFUSED, CROWD],
    "wait",
    6_600,
    { skipped: { count: 1, sinceMs: NOW_MS, untilMs: NOW_MS + 6_600 } },
  ],
  [[PROXIED, CROWD, { isLimited: true, retry: { failuresSinceEntry: 0 } }], "wait", 6_600],
  [[PROXIED, CROWD, { policy: { maxIntervalMs: 60_001 } }], "retry", 2_000],
  [[PROXIED, CROWD, { policy: { factor: 1 } }], "wait", 1_075],
  [[REFUSED, CROWD, { policy: { maxIntervalMs: 60_001 } }], "wait", 6_600],
  [[REFUSED, CROWD, SHORT], "wait", 7_900],
  [[REFUSED, CROWD, SHORT, { isLimited: true }], "retry", 1_000],
  [[REFUSED, CROWD, CHOSEN, { retry: { failuresSinceEntry: 1 } }], "wait", 6_600],
  [[REFUSED, CROWD, CHOSEN, { retry: { failuresSinceEntry: 0 } }], "retry", 2_000],
  [[REFUSED, CROWD, CHOSEN, { policy: { maxAttempts: 4 } }], "retry", 2_000],
]);

table("the deployment is down, and the policy has the default delays", [
  [[REFUSED], "wait", 2_000, { watchedUntilMs: NOW_MS + 2_000, skipped: undefined }],
  [[REFUSED, SHORT], "retry", 1_000],
  [[REFUSED, CHOSEN], "retry", 2_000],
  [[PROXIED, UP], "retry", 2_000],
]);

table("anything else", [
  [
    [DOWN, CROWD],
    "retry",
    2_000,
    { budgetUsed: 3, failuresSinceEntry: 3, dueAtMs: NOW_MS + 2_000 },
  ],
  [[{ failed: { origin: "start" } }], "retry", 2_000, { budgetUsed: 3, failuresSinceEntry: 2 }],
  [
    [{ retry: { ownFailures: 1, budgetUsed: 31 }, failed: { retryDelayMs: 900 } }],
    "retry",
    900,
    { ownFailures: 2 },
  ],
  [
    [{ retry: { ownFailures: 1 }, failed: { origin: "path", retryDelayMs: 900 } }],
    "retry",
    900,
    { ownFailures: 1 },
  ],
  [[{ retry: { lostCount: 2 }, failed: { hasLostStep: true } }], "retry", 2_000, { lostCount: 3 }],
  [
    [{ retry: { lostCount: 2 }, failed: { hasProgress: true } }],
    "retry",
    2_000,
    { lostCount: undefined, failuresSinceEntry: 1 },
  ],
  [
    [{ retry: { awaitsSuccess: true, watchedUntilMs: 1 } }],
    "retry",
    2_000,
    { awaitsSuccess: undefined, watchedUntilMs: undefined },
  ],
]);

test("the manual prints these rows, in this order", () => {
  const page = readFileSync(new URL("../../../../../docs/reference/retries.md", import.meta.url));
  const section = /^## After a failed attempt$(.*?)^## /ms.exec(`${page}`)?.[1] ?? "";

  expect([...section.matchAll(/^\| (.*?) \|/gm)].slice(1).map(([, it]) => it)).toEqual(titles);
});
