/** The word for users, and that of the original, for all that an invocation can be. */
import { describe, expect, test } from "vitest";
import { displayStateOf, restateStatusOf } from "#core/journal/index";
import { failureOf, type InvocationResult, type InvocationStatus } from "#core/model/index";

type Attempt = Parameters<typeof displayStateOf>[1];

const RUNS: Attempt = { phase: "running", retryCount: 1 };
const NO_PIN = { pin: undefined };

/** Only what the words depend on. */
function statusOf(facts: object): InvocationStatus {
  return facts as InvocationStatus;
}

describe("an invocation that is under way", () => {
  test.each<[state: string, original: string, facts: object, attempt?: Attempt, isIdle?: boolean]>([
    ["scheduled", "scheduled", { kind: "scheduled" }],
    ["queued", "pending", { kind: "inboxed" }],
    ["queued", "pending", { kind: "invoked", ...NO_PIN }],
    ["queued", "pending", { kind: "invoked", ...NO_PIN }, { phase: "ready", retryCount: 0 }],
    ["queued", "ready", { kind: "invoked", pin: {} }, { phase: "ready", retryCount: 0 }],
    ["running", "running", { kind: "invoked", ...NO_PIN }, RUNS],
    ["waiting", "running", { kind: "invoked", pin: {} }, RUNS, true],
    ["failing", "running", { kind: "invoked", pin: {} }, { ...RUNS, isFailing: true }],
    ["failing", "backing-off", { kind: "invoked" }, { phase: "backing-off", retryCount: 2 }],
    ["waiting", "suspended", { kind: "suspended" }],
    ["paused", "paused", { kind: "paused" }],
  ])("is %s, and %s in SQL", (state, original, facts, attempt = undefined, isIdle = false) => {
    expect(displayStateOf(statusOf(facts), attempt, { isIdle })).toBe(state);
    expect(restateStatusOf(statusOf(facts), attempt)).toBe(original);
  });
});

describe("an invocation that has ended", () => {
  const failed = (code: number, message: string): InvocationResult => ({
    kind: "failure",
    failure: failureOf(code, message),
  });

  test.each<[state: string, result: InvocationResult, wasCancelled?: boolean]>([
    ["succeeded", { kind: "success", value: new Uint8Array() }],
    ["killed", failed(409, "killed")],
    ["cancelled", failed(409, "Cancelled")],
    ["cancelled", failed(500, "rolled back"), true],
    ["failed", failed(409, "cancelled"), false],
    ["failed", failed(409, "conflict")],
    ["failed", failed(500, "killed")],
  ])("has %s: %o", (state, result, wasCancelled = undefined) => {
    const status = statusOf({ kind: "completed", result, wasCancelled });

    expect(displayStateOf(status, undefined, { isIdle: false })).toBe(state);
    expect(restateStatusOf(status, undefined)).toBe("completed");
  });
});
