import { expect, test } from "vitest";
import type { ReleaseTrialInfo } from "#runtime/invoker/index";
import { isStillStuck } from "#runtime/releases/still-stuck";
import { sumTallyCounter } from "#runtime/releases/tally";
import { type FailedCall, ReleaseCallCounter } from "#runtime/releases/trial-counts";
import { DEFAULT_RELEASE_POLICY } from "#runtime/schema/release";
import { stub } from "../../stub.ts";
import { virtualTime } from "../../virtual-time.ts";

const release = { deploymentId: "new", history: [{ atMs: 0 }], policy: DEFAULT_RELEASE_POLICY };
const blocker = { handler: "S/h", blocks: "key" };
const CALL = { release, blocker, deploymentId: "new", step: 0, group: 0, handler: "S/h" };

function open() {
  const time = virtualTime();
  const counter = new ReleaseCallCounter(time);
  const begin = (invocationId: string, fields: Partial<ReleaseTrialInfo> = {}) =>
    counter.begin(stub({ ...CALL, invocationId, ...fields }));
  return {
    begin,
    pass: time.pass,
    pause: (id: string, sinceMs = 0) => begin(id)?.end("failed", { next: "pause", sinceMs }),
    review: (isStuck: (call: FailedCall) => boolean) =>
      counter.review("new@0", async (call) => isStuck(call)),
    /** Returns the number of all stuck calls, and that of the recent ones. */
    stuck: () =>
      counter
        .cohortsOf("new@0")
        .flatMap(({ whole, recent }) => [whole, recent])
        .map((tally) => sumTallyCounter(tally, true, "stuck")),
    blockedSinceMs: () => counter.cohortsOf("new@0")[0]?.progress?.blockedSinceMs,
  };
}

test("a call that is resumed counts once, and only until it ends", async () => {
  const { begin, pause, pass, stuck } = open();
  pause("a");
  pause("a");
  const hanging = begin("a");
  await pass(100_000);
  expect(stuck()).toEqual([1, 1]);

  hanging?.end("completed");

  expect(stuck()).toEqual([0, 0]);
});

test("a call that has failed under another leader counts from its retry to its end", () => {
  const { begin, stuck } = open();
  const retry = begin("a", { isRetry: true });
  expect(stuck()).toEqual([1, 1]);

  retry?.end("completed");

  expect(stuck()).toEqual([0, 0]);
});

test.each([
  [119_999, 1],
  [120_000, 0],
])("%i ms after its first failure, %i call is recently stuck", async (ms, recent) => {
  const { pause, pass, stuck } = open();
  pause("a");
  await pass(ms);

  pause("a");

  expect(stuck()).toEqual([1, recent]);
});

test("a handler is blocked by its latest stuck call, until another call ends", async () => {
  const { begin, pause, pass, review, blockedSinceMs } = open();
  pause("killed", 7);
  pause("a", 5);
  expect(blockedSinceMs()).toBe(7);

  await review(({ invocationId }) => invocationId !== "killed");
  expect(blockedSinceMs()).toBe(5);
  await pass(1);
  begin("b")?.end("completed");

  expect(blockedSinceMs()).toBeUndefined();
});

test("10,000 calls count, and each review reads the next 250", async () => {
  const { pause, review, stuck } = open();
  for (let at = 0; at <= 10_000; at++) pause(`${at}`);

  for (let round = 0; round < 2; round++) await review((call) => Number(call.invocationId) < 300);

  expect(stuck()).toEqual([9_800, 9_800]);
});

test("a call that cannot be read stays stuck", async () => {
  const { pause, review, stuck } = open();
  pause("a");

  await review(() => {
    throw new Error("EIO");
  });

  expect(stuck()).toEqual([1, 1]);
});

test.each([
  [{ kind: "invoked" }, "leader", true],
  [{ kind: "invoked" }, "follower", false],
  [{ kind: "invoked", pin: { deploymentId: "new" } }, "leader", true],
  [{ kind: "invoked", pin: { deploymentId: "old" } }, "leader", false],
  [{ kind: "paused" }, "follower", true],
  [{ kind: "paused" }, "node without a replica", false],
  [{ kind: "inboxed", resumed: {} }, "leader", true],
  [{ kind: "inboxed" }, "leader", false],
  [{ kind: "suspended" }, "leader", false],
  [{ kind: "completed" }, "leader", false],
  [undefined, "leader", false],
])("a failed call with the status %j is stuck for a %s: %s", async (status, role, expected) => {
  const replica = { isLeader: role === "leader", store: { readStored: () => status } };
  const processor = () => (role === "node without a replica" ? undefined : replica);

  expect(await isStillStuck(stub({ processor, partitionOf: () => 0 }), stub(CALL))).toBe(expected);
});
