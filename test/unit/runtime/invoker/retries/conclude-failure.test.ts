// By default, the third attempt fails, and the default policy asks for a delay of two seconds.
import { expect, test, vi } from "vitest";
import type { AttemptEvent } from "#core/model/index";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import { attemptFailureOf, ENDED_EARLY } from "#runtime/invoker/attempt/failure-cause";
import {
  concludeFailedAttempt,
  lateRetryReportOf,
} from "#runtime/invoker/retries/conclude-failure";
import { examineFailure, type FailedAttempt } from "#runtime/invoker/retries/examine-failure";
import { stub } from "../../../stub.ts";
import { activeWith, fakeTime, GRANT, type Some } from "../parts.ts";

interface Given extends Some<ActiveInvocation> {
  budgetUsed?: number;
  elsewhere?: "yes";
  isLimited?: boolean;
  heldCount?: number;
  deployment?: object;
}

const ERROR: FailedAttempt = {
  origin: "handler",
  cause: attemptFailureOf("RT0007", "429"),
  neverStarted: false,
};
const BROKEN = { ...ERROR, origin: "path", cause: attemptFailureOf("RT0010", "lost") } as const;
const FAILURES = {
  error: ERROR,
  mismatch: { ...ERROR, idle: "mismatch" },
  unstarted: { ...ERROR, neverStarted: true },
  delayed: { ...ERROR, origin: "path", retryDelayMs: 3_000 },
  lost: { ...BROKEN, cut: "after-response", mayLackSteps: true },
  "cut off after 429 s": examineFailure(stub({}), stub({ cause: ENDED_EARLY }), 429_000),
  refused: { ...BROKEN, origin: "connect", neverStarted: true },
} satisfies Record<string, FailedAttempt>;
const LIMITED = {
  isLimited: true,
  limits: { isMetered: true, grant: { ...GRANT, backOffOn: ["429"] } },
};
const [SHORT, LAST] = [{ budgetUsed: 1 }, { budgetUsed: 69 }];

function fail(failed: FailedAttempt, given: Given) {
  const { budgetUsed = 2, elsewhere, isLimited = false, heldCount = 0, deployment } = given;
  const active = activeWith({ attemptCount: 3, host: { storesRetries: () => true }, ...given });
  active.noteFailure({ ...active.retry, budgetUsed });
  const told: string[] = [];
  const tell = (what: string) => () => void told.push(what);
  const [note, onAttemptFinished] = [vi.fn(), vi.fn()];
  const reach = {
    noteFailure: tell("compare"),
    watch: tell("probe"),
    isReachedElsewhere: () => elsewhere,
  };
  const retries = {
    countHeld: () => heldCount,
    isCrowded: () => false,
    noteWaiting: tell("wait"),
    outages: { noteDown: tell("down"), stateOf: () => ({}) },
  };
  const options = {
    ...fakeTime(),
    random: { nextBelow: () => 0 },
    schema: () => ({ deployment: () => deployment }),
    reach,
    observer: { onAttemptFinished },
  };
  const context: object = { options, retries, log: { note }, heldRetriesMax: 5, isLimited };
  const events: AttemptEvent[] = [];
  const next = concludeFailedAttempt(active, events, failed, stub(context));
  const [logged, observed] = [note.mock.lastCall?.[0].next, onAttemptFinished.mock.lastCall?.[1]];
  const report = events[0]?.kind === "fail-attempt" ? events[0].limits : undefined;
  return { ...active, ...active.retry, next, events, report, told, logged, observed };
}

function table(title: string, rows: [keyof typeof FAILURES, Given, object][]): void {
  test.each(rows)(`${title}: %s with %j`, (name, given, expected) => {
    expect(fail(FAILURES[name], given)).toMatchObject(expected);
  });
}

table("a long or crowded back-off waits in the store, and frees the slots of its limits", [
  ["error", {}, { next: "queued", hasUnstoredRetry: false, report: undefined, told: [] }],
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
  ["error", LIMITED, { next: "held", budgetUsed: 2, report: { freesSlots: true } }],
]);

table("an attempt without a word from its handler counts, and may have started a step", [
  ["lost", LIMITED, { report: { mayLackSteps: true } }],
  ["cut off after 429 s", LIMITED, { budgetUsed: 3 }],
]);

table("the last attempt is refunded if it was metered and not billed", [
  ["unstarted", LAST, { next: "over", events: [{ kind: "pause" }], logged: "pause" }],
  ["lost", { ...LAST, ...LIMITED }, { report: undefined, observed: { isTransient: false } }],
  ["refused", { ...LAST, ...LIMITED }, { report: { neverStarted: true, freesSlots: false } }],
  ["mismatch", { ...LAST, ...LIMITED }, { report: { word: "" } }],
]);

table("the node learns of a failure to reach the deployment", [
  ["refused", { elsewhere: "yes" }, { told: ["down", "probe", "wait"] }],
  ["refused", { elsewhere: "yes", lastDeploymentId: undefined }, { told: [] }],
  ["lost", { elsewhere: "yes", attemptCount: 2 }, { told: ["probe"] }],
  ["lost", { attemptCount: 1 }, { told: ["compare"] }],
  ["unstarted", { elsewhere: "yes" }, { told: [] }],
  ["delayed", {}, { told: [] }],
]);

table("only a call that shares its process can lose its worker", [
  ["lost", { deployment: {} }, { suspicion: { losses: 1 } }],
  ["lost", { deployment: { lambda: {} } }, { suspicion: undefined }],
  ["lost", { deployment: { isBuiltIn: true } }, { suspicion: undefined }],
]);

test.each<[Some<ActiveInvocation>, object, string?]>([
  [{}, {}, "fail-attempt"],
  [{ hasUnstoredRetry: false }, {}, "none"],
  [{ phase: "recording" }, {}, "none"],
  [{ host: {} }, {}, "none"],
  [{}, { dueAtMs: undefined }, "none"],
  [{}, { cause: undefined }, "none"],
])("the late report of a back-off with %o and %o is: %s", (fields, retry, kind) => {
  const host = { storesRetries: () => true };
  const active = activeWith({ hasUnstoredRetry: true, phase: "backing-off", host, ...fields });
  active.noteFailure({ ...active.retry, dueAtMs: 1, cause: ERROR.cause, ...retry });

  expect(lateRetryReportOf(active)?.kind ?? "none").toBe(kind);
});
