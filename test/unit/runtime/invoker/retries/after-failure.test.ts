// By default, the second attempt fails, and the default policy asks for a delay of two seconds.
import { expect, test, vi } from "vitest";
import type { AttemptEvent } from "#core/model/index";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import { attemptFailureOf } from "#runtime/invoker/attempt/failure-cause";
import {
  concludeFailedAttempt,
  type FailedAttempt,
  lateRetryReportOf,
} from "#runtime/invoker/retries/after-failure";
import { DEFAULT_RETRY_POLICY } from "#runtime/invoker/retries/retry-policy";
import { stub } from "../../../stub.ts";
import { activeWith, fakeTime, GRANT, NOW_MS, type Some } from "../parts.ts";

interface Given extends Some<ActiveInvocation> {
  elsewhere?: "yes" | "maybe" | "no";
  isLarge?: boolean;
  isLimited?: boolean;
  heldCount?: number;
  /** Other calls of the handler, or the node's probes, fail too. */
  isShared?: boolean;
}

const ERROR: FailedAttempt = {
  cause: attemptFailureOf("RT0007", "429"),
  retryDelayMs: undefined,
  neverStarted: false,
};
const LOST: FailedAttempt = { ...ERROR, cause: attemptFailureOf("RT0010", "lost"), path: "broken" };
const FAILURES = {
  error: ERROR,
  delayed: { ...ERROR, retryDelayMs: 3_000 },
  slowed: { ...ERROR, cause: attemptFailureOf("RT0007", "429 retry-after: 9") },
  unstarted: { ...ERROR, neverStarted: true },
  lost: LOST,
  refused: { ...LOST, neverStarted: true, path: "refused", down: "unreachable" },
  denied: { ...ERROR, neverStarted: true, down: "unreachable", retryDelayMs: 3_000 },
  gateway: { ...ERROR, path: "broken", down: "gateway" },
} satisfies Record<string, FailedAttempt>;
const LIMITED = {
  isLimited: true,
  limits: { isMetered: true, grant: { ...GRANT, backOffOn: ["429"] } },
};
const [SHORT, LAST] = [{ budgetUsed: 1 }, { budgetUsed: 69 }];
const policy = (fields: object) => ({ retryPolicy: { ...DEFAULT_RETRY_POLICY, ...fields } });
const skipping = (count: number, forMs = 5_000) => ({
  skipped: { count, sinceMs: NOW_MS, untilMs: NOW_MS + forMs },
});
const watched = (forMs: number) => ({ watchedUntilMs: NOW_MS + forMs });
const [UNSKIPPED, UNWATCHED] = [
  { skipped: undefined },
  { watchedUntilMs: undefined, awaitsSuccess: false },
];

function fail(failed: FailedAttempt, given: Given) {
  const { elsewhere, isLarge = false, isLimited = false, heldCount = 0, isShared = false } = given;
  const active = activeWith({
    attemptCount: 2,
    budgetUsed: 2,
    failuresSinceEntry: 2,
    isFailing: true,
    host: { storesRetries: () => true },
    ...given,
  });
  const told: string[] = [];
  const tell = (what: string) => () => void told.push(what);
  const [note, onAttemptFinished] = [vi.fn(), vi.fn()];
  const reach = {
    noteFailure: tell("failure"),
    watch: tell("watch"),
    isReachedElsewhere: () => elsewhere,
    wasDownAt: () => isShared,
  };
  const retries = {
    countHeld: () => heldCount,
    isOutageLarge: () => isLarge,
    reachedAtMsOf: () => NOW_MS,
    successes: { noteFailure: () => isShared },
    noteBroken: tell("broken"),
    noteUnreachable: tell("down"),
  };
  const options = {
    ...fakeTime(),
    random: { nextBelow: () => 0 },
    reach,
    observer: { onAttemptFinished },
  };
  const events: AttemptEvent[] = [];
  const next = concludeFailedAttempt(
    active,
    events,
    failed,
    stub({ options, retries, log: { note }, heldRetriesMax: 5, isLimited }),
  );
  const [logged, observed] = [note.mock.lastCall?.[0].next, onAttemptFinished.mock.lastCall?.[1]];
  const report = events[0]?.kind === "fail-attempt" ? events[0].limits : undefined;
  return {
    ...active,
    next,
    events,
    report,
    told,
    logged,
    observed,
    delayMs: (active.nextRetryAtMs ?? 0) - NOW_MS,
  };
}

function table(title: string, rows: [keyof typeof FAILURES, Given, object][]): void {
  test.each(rows)(`${title}: %s with %j`, (name, given, expected) => {
    expect(fail(FAILURES[name], given)).toMatchObject(expected);
  });
}

table("a long or crowded back-off waits in the store, and frees the slots of its limits", [
  [
    "error",
    {},
    {
      next: "queued",
      delayMs: 2_000,
      budgetUsed: 3,
      hasUnstoredRetry: false,
      report: undefined,
      told: [],
    },
  ],
  [
    "error",
    SHORT,
    { hasUnstoredRetry: false, logged: { retryInMs: 1_000 }, observed: { isTransient: true } },
  ],
  [
    "error",
    { ...SHORT, heldCount: 4, isLimited: true },
    { next: "held", report: { freesSlots: false } },
  ],
  [
    "error",
    { ...SHORT, heldCount: 5, isLimited: true },
    { next: "queued", report: { freesSlots: true } },
  ],
  [
    "error",
    { host: {}, isLimited: true },
    { next: "held", hasUnstoredRetry: true, report: { freesSlots: true } },
  ],
]);

table("the first twenty back-off errors of a series count as no retries", [
  [
    "error",
    LIMITED,
    { delayMs: 0, budgetUsed: 2, failuresSinceEntry: 1, report: { freesSlots: true } },
  ],
  ["error", { ...LIMITED, failuresSinceEntry: 0 }, { failuresSinceEntry: 0 }],
  [
    "error",
    { isFailing: false, rejectionCount: 20, lastStartAtMs: 7 },
    { rejectionCount: 0, failingSinceMs: 7 },
  ],
  [
    "slowed",
    { ...LIMITED, rejectionCount: 20, isShared: true },
    { delayMs: 9_000, budgetUsed: 3, ...UNWATCHED },
  ],
]);

table("the last attempt is refunded if it was metered and not billed", [
  ["unstarted", LAST, { next: "exhausted", events: [{ kind: "pause" }], logged: "pause" }],
  ["lost", { ...LAST, ...LIMITED }, { report: undefined, observed: { isTransient: false } }],
  ["refused", { ...LAST, ...LIMITED }, { report: { neverStarted: true, freesSlots: false } }],
]);

test("a last attempt that ends in a journal mismatch is refunded", () => {
  expect(fail({ ...ERROR, idle: "mismatch" }, { ...LAST, ...LIMITED }).report).toMatchObject({
    word: "",
  });
});

table("a call that has not started waits for a node that reaches its deployment", [
  ["refused", { elsewhere: "yes" }, { delayMs: 10_000, budgetUsed: 2, ...skipping(0, 10_000) }],
  ["refused", { elsewhere: "maybe", ...LAST }, { delayMs: 10_000 }],
  ["refused", { elsewhere: "maybe" }, { budgetUsed: 3, ...skipping(0, 2_000) }],
  ["refused", { elsewhere: "maybe", ...SHORT }, UNSKIPPED],
  ["refused", { elsewhere: "yes", lastDeploymentId: undefined }, { told: [], ...UNWATCHED }],
  ["lost", { elsewhere: "yes" }, { delayMs: 2_000, told: ["failure", "watch"], ...UNWATCHED }],
  ["denied", { elsewhere: "yes" }, { delayMs: 3_000, told: ["failure"] }],
  ["refused", { elsewhere: "no", ...skipping(0) }, { ...UNSKIPPED, ...watched(5_000) }],
  ["refused", { elsewhere: "no", isLarge: true, ...skipping(0) }, skipping(0)],
  ["refused", { elsewhere: "maybe", ...skipping(0) }, skipping(0)],
]);

table("in a large outage, a call waits until the time of its last attempt", [
  [
    "refused",
    { isLarge: true, attemptCount: 1, ...policy({ maxAttempts: 5, maxIntervalMs: 60_001 }) },
    skipping(1, 6_600),
  ],
  [
    "refused",
    { isLarge: true, isLimited: true, ...policy({ maxAttempts: 4 }) },
    skipping(0, 2_000),
  ],
  ["refused", { isLarge: true, isLimited: true, ...SHORT }, UNSKIPPED],
  [
    "gateway",
    { isLarge: true, ...SHORT, ...policy({ maxAttempts: 4 }) },
    { delayMs: 3_300, ...skipping(1, 3_300) },
  ],
  ["gateway", { isLarge: true, ...policy({ maxAttempts: 4 }) }, UNSKIPPED],
  ["gateway", { isLarge: true, attemptCount: 1 }, UNSKIPPED],
  ["gateway", { isLarge: true, ...policy({ maxIntervalMs: 60_001 }) }, UNSKIPPED],
  ["denied", { isLarge: true }, UNSKIPPED],
  ["error", { isLarge: true }, UNSKIPPED],
]);

table("a probe counts as an attempt only if its handler may have run", [
  [
    "refused",
    { elsewhere: "no", ...skipping(3) },
    { delayMs: 5_000, budgetUsed: 2, failuresSinceEntry: 1, ...skipping(3) },
  ],
  [
    "gateway",
    { isLarge: true, ...skipping(3) },
    { budgetUsed: 3, failuresSinceEntry: 2, ...skipping(2) },
  ],
  ["gateway", { isLarge: true, ...skipping(1) }, { delayMs: 5_000, ...UNSKIPPED }],
  ["gateway", skipping(3), { delayMs: 2_000, ...UNSKIPPED }],
  ["error", { isLarge: true, ...skipping(3) }, { delayMs: 2_000, ...UNSKIPPED }],
  ["refused", skipping(3, 0), { budgetUsed: 3, ...UNSKIPPED }],
]);

table("a default back-off ends early only if the call is not its cause", [
  ["refused", {}, { ...watched(2_000), awaitsSuccess: false, told: ["failure", "watch", "down"] }],
  ["lost", { isShared: true, attemptCount: 1 }, { ...watched(2_000), told: ["failure", "down"] }],
  ["error", { isShared: true }, { ...watched(2_000), awaitsSuccess: true, told: ["broken"] }],
  ["delayed", { isShared: true }, UNWATCHED],
  ["refused", SHORT, UNWATCHED],
  ["refused", policy({ factor: 3 }), UNWATCHED],
  ["refused", policy({ initialIntervalMs: 501 }), UNWATCHED],
  ["refused", policy({ maxIntervalMs: 9_000 }), UNWATCHED],
]);

table("such a back-off goes on if its early attempt reaches no handler", [
  [
    "refused",
    watched(5_000),
    { delayMs: 5_000, budgetUsed: 2, failuresSinceEntry: 1, ...watched(5_000) },
  ],
  ["refused", watched(0), { budgetUsed: 3 }],
  ["lost", watched(5_000), { budgetUsed: 3 }],
  ["unstarted", { ...watched(5_000), awaitsSuccess: true }, { budgetUsed: 3, ...UNWATCHED }],
]);

const SUSPECT = { suspicion: { losses: 9, series: { trials: 9, crashes: 0 } } };

table("a suspect gets no shorter delay than one that it already has", [
  ["refused", SUSPECT, UNWATCHED],
  ["refused", { ...SUSPECT, ...watched(5_000) }, { delayMs: 5_000 }],
  ["refused", { ...SUSPECT, ...skipping(0) }, { delayMs: 5_000 }],
  ["refused", { ...SUSPECT, elsewhere: "yes" }, { delayMs: 10_000 }],
]);

test.each<Some<ActiveInvocation>>([
  { hasUnstoredRetry: false },
  { phase: "recording" },
  { host: {} },
  { nextRetryAtMs: undefined },
  { lastFailure: undefined },
])("a back-off with %o is not stored late", (fields) => {
  const host = { storesRetries: () => true };
  const waiting = {
    hasUnstoredRetry: true,
    phase: "backing-off",
    nextRetryAtMs: 1,
    lastFailure: ERROR.cause,
    host,
  } as const;

  const reports = [waiting, { ...waiting, ...fields }].map(
    (it) => lateRetryReportOf(activeWith(it))?.kind,
  );

  expect(reports).toEqual(["fail-attempt", undefined]);
});
