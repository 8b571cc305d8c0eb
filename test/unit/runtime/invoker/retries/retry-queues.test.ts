// These tests also cover `retry-queue.ts`. The test plays the partitions that renew retries.
import { expect, test } from "vitest";
import { parseRetryRange } from "#core/model/index";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import type { RetrySource } from "#runtime/invoker/index";
import { RetryQueues } from "#runtime/invoker/retries/retry-queues";
import { stub } from "../../../stub.ts";
import { DEPLOYMENT, OBJECT, OTHER_DEPLOYMENT } from "../fake-node.ts";
import { activeWith, fakeTime, MONOTONIC_MS, NOW_MS, type Some } from "../parts.ts";

const DOWN = { skipped: { count: 1, sinceMs: 0, untilMs: 1 } };
const ELSEWHERE = { lastDeploymentId: OTHER_DEPLOYMENT };
const call = (fields: Some<ActiveInvocation> = {}) =>
  activeWith({ startedAtMs: MONOTONIC_MS, ...fields });

function start() {
  const time = fakeTime();
  const started: string[] = [];
  const renewals: ((isApplied: boolean) => void)[] = [];
  const retry = (active: ActiveInvocation) => {
    started.push(`held at ${time.elapsedMs()}`);
    active.phase = "ready";
    queues.release(active);
  };
  const queues: RetryQueues = new RetryQueues({ ...time, retry });
  const offer = (kind: string, count = 1_000, dueInMs = 60_000) => {
    const renew = (taken: number, isEarly: boolean) => {
      started.push(`${taken} of ${count}${isEarly ? " early" : ""} at ${time.elapsedMs()}`);
      return new Promise<boolean>((resolve) => renewals.push(resolve));
    };
    const range = parseRetryRange(`${kind}/${DEPLOYMENT}/Svc`);
    const source = stub<RetrySource>({
      range,
      count,
      nextMs: NOW_MS + dueInMs,
      pageMax: 256,
      renew,
    });
    queues.offer(source);
    return source;
  };
  const hold = (fields: Some<ActiveInvocation> = {}, retry = {}) => {
    const active = call({ phase: "backing-off", ...fields });
    active.noteFailure({ ...active.retryOfAttempt(), ...retry });
    queues.hold(active);
    return active;
  };
  const confirm = (isApplied = true) => {
    renewals.shift()?.(isApplied);
    return time.passSlowly(0);
  };
  const comeBack = (id = DEPLOYMENT) => queues.outages.noteUp(id, MONOTONIC_MS, "probe");
  return { ...time, comeBack, queues, started, offer, hold, confirm };
}

test.each([
  ["due", 1_000, 2_000, "256 of 1000 at 2000"],
  ["due", 3, -5, "3 of 3 at 0"],
  ["watched", 1_000, 2_000, "128 of 1000 at 2000"],
  ["down", 1_000, 50, "128 of 1000 at 50"],
])(
  "a %s range with %i retries that are due in %i ms renews %s",
  (kind, count, dueInMs, renewal) => {
    const { offer, pass, started } = start();

    offer(kind, count, dueInMs);
    pass(3_000);

    expect(started).toEqual([renewal]);
  },
);

test("each partition is renewed at its time, within the room that the others leave", () => {
  const { queues, offer, pass, started } = start();
  for (const dueInMs of [20, 10, 30, 40]) offer("due", 200, dueInMs);
  offer("watched", 1);
  expect([queues.storedCount, queues.nextStoredMs, queues.isRenewing]).toEqual([
    801,
    NOW_MS + 10,
    false,
  ]);

  pass(500);

  expect([started, queues.isRenewing]).toEqual([
    ["200 of 200 at 10", "200 of 200 at 20", "112 of 200 at 30"],
    true,
  ]);
});

test.each([
  ["applied", 0],
  ["refused", 50],
  ["removed", 0],
])("after a renewal that is %s, the next partition has its turn at %i", async (end, atMs) => {
  const { queues, offer, pass, confirm, started } = start();
  const [first] = [offer("down", 200, 0), offer("down", 300, 0)] as const;
  pass(0);

  if (end === "removed") queues.remove(first);
  else await confirm(end === "applied");
  pass(500);

  expect(started).toEqual(["128 of 200 at 0", `128 of 300 at ${atMs}`]);
});

test.each([
  [true, 0],
  [false, 50],
])("a full window is checked at the next response (%s), or at %i", (responds, atMs) => {
  const { queues, offer, pass, started } = start();
  const { range } = offer("watched", 1_000, 0);
  const calls = Array.from({ length: 128 }, () => call({ answeredAtMs: 1 }));
  for (const active of calls) queues.track(active, range.name);
  pass(0);

  for (const active of calls.slice(0, 9)) active.phase = "over";
  if (responds) queues.noteAnswer(calls[0] as ActiveInvocation);
  pass(100);

  expect(started).toEqual([`9 of 1000 at ${atMs}`]);
});

test("released retries start once their failure is recorded", () => {
  const { offer, hold, pass, comeBack, started } = start();
  const [first] = [hold({ phase: "recording" }, DOWN), hold({}, DOWN)] as const;
  offer("down", 95);
  pass(600);

  comeBack();
  pass(70);
  first.phase = "backing-off";
  pass(100);

  expect(started).toEqual(["95 of 95 early at 600", "held at 700", "held at 700"]);
});

test("a range closes with its last retry, and leaves no timer", async () => {
  const { queues, deadlines, offer, hold, pass, confirm } = start();
  const [source, held, other] = [offer("due", 1, 0), hold(), offer("watched")] as const;
  queues.release(hold());
  pass(0);
  queues.remove(other);
  queues.release(held);
  expect([queues.all().length, held.heldIn]).toEqual([1, undefined]);

  queues.remove(source);
  queues.release(hold());
  await confirm();

  expect([queues.all(), deadlines.size, queues.reviewWaiting(() => stub({}))]).toEqual([[], 0, []]);
});

type Act = (started: ReturnType<typeof start>) => unknown;

test.each<[string, Act, boolean]>([
  ["stored retries", ({ offer }) => offer("due"), true],
  [
    "released retries",
    ({ hold, comeBack }) => [hold({ phase: "recording" }, DOWN), comeBack()],
    true,
  ],
  ["retries that wait for their deployment", ({ hold }) => hold({}, DOWN), false],
  ["retries with timers of their own", ({ hold }) => hold(), false],
  ["a renewal", ({ offer }) => offer("due", 1, 0), false],
])("a range with %s needs its timer only if nothing else wakes it", (_, act, needsTimer) => {
  const started = start();
  const { queues, deadlines, hold, pass } = started;
  hold({ target: OBJECT });
  act(started);
  pass(0);
  expect([queues.hasLostWakeUp, deadlines.size > 0]).toEqual([false, needsTimer]);

  for (const queue of queues.all()) deadlines.cancel(queue);

  expect(queues.hasLostWakeUp).toBe(needsTimer);
});

/** Each kind of range has as many retries as its position, so that a renewal shows its kind. */
const KINDS = ["due", "down", "pinned", "watched", "watched-failing"];

test.each([
  [DEPLOYMENT, ELSEWHERE, ["down", "pinned", "watched"]],
  [DEPLOYMENT, {}, ["pinned"]],
  [DEPLOYMENT, { pinnedId: DEPLOYMENT }, ["down", "watched"]],
  [OTHER_DEPLOYMENT, ELSEWHERE, []],
])("if %s is back and a call with %j has to wait, the ranges %j start", (id, fields, kinds) => {
  const { queues, offer, pass, comeBack, started } = start();
  for (const [index, kind] of KINDS.entries()) offer(kind, index + 1);

  comeBack(id);
  queues.noteWaiting(call(fields));
  pass(0);

  expect(started.sort().map((text) => KINDS[Number.parseInt(text, 10) - 1])).toEqual(kinds);
});

test.each([
  ["due", 98, false],
  ["watched-pinned", 99, true],
  ["down", 1_000, false],
])("one held retry and a %s range of %i are a crowd: %s", (kind, count, is) => {
  const { queues, offer, hold } = start();
  offer(kind, count);
  for (const fields of [{}, ELSEWHERE]) hold(fields);

  expect([queues.isCrowded(call()), queues.countHeld("Svc")]).toEqual([is, 2]);
});

test.each([
  ["watched", ["moved"], 1, []],
  ["watched", ["moved", "same"], 0, [DEPLOYMENT]],
  ["watched", ["split"], 0, [DEPLOYMENT]],
  ["watched-pinned", ["moved"], 0, [DEPLOYMENT]],
  ["pinned", ["removed"], 1, []],
  ["watched-failing", ["same"], 0, []],
])(
  "a %s range with the handlers %j has %i renewals, and has %j probed",
  (kind, handlers: string[], count, probed) => {
    const { queues, offer, pass, started } = start();
    for (const each of [kind, "watched-failing-pinned"]) offer(each);
    queues.remove(offer(kind === "watched" ? "watched-pinned" : "watched"));
    const schema: object = {
      deployment: () => (handlers.includes("removed") ? undefined : {}),
      handlerNames: () => handlers,
      splitOf: (_: string, name: string) => (name === "split" ? {} : undefined),
      resolveHandler: (_: string, name: string) => ({
        deploymentId: name === "same" ? DEPLOYMENT : OTHER_DEPLOYMENT,
      }),
    };

    const found = queues.reviewWaiting(() => stub(schema));
    pass(0);

    expect([started.length, found]).toEqual([count, probed]);
  },
);
