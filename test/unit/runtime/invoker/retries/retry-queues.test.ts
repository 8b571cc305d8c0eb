// These tests also cover `retry-queue.ts`. The test plays the partitions that renew retries.
import { expect, test } from "vitest";
import { parseRetryRange } from "#core/model/index";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import type { RetrySource } from "#runtime/invoker/index";
import { RetryQueues } from "#runtime/invoker/retries/retry-queues";
import { stub } from "../../../stub.ts";
import { DEPLOYMENT, OBJECT, OTHER_DEPLOYMENT } from "../fake-node.ts";
import { activeWith, fakeTime, MONOTONIC_MS, NOW_MS, type Some } from "../parts.ts";

const DOWN = { skipped: {} };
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
  const hold = (fields: Some<ActiveInvocation> = {}) => {
    const active = call({ phase: "backing-off", ...fields });
    queues.hold(active);
    return active;
  };
  const confirm = (isApplied = true) => {
    renewals.shift()?.(isApplied);
    return time.passSlowly(0);
  };
  return { ...time, queues, started, offer, hold, confirm };
}

test.each([
  ["due", 1_000, 2_000, "256 of 1000 at 2000"],
  ["due", 3, -5, "3 of 3 at 0"],
  ["watched", 1_000, 2_000, "128 of 1000 at 2000"],
  ["down", 1_000, 50, "128 of 1000 at 50"],
  ["down", 1_000, 2_000, "1 of 1000 early at 100"],
  ["down", 99, 2_000, "1 of 99 early at 600"],
  ["down", 3, 2_000, "1 of 3 early at 1000"],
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

  for (const active of calls.slice(0, 2)) active.phase = "over";
  if (responds) queues.noteReached(call());
  pass(100);

  expect(started).toEqual([`2 of 1000 at ${atMs}`]);
});

test("probes keep their interval, wait for their failure's record, and end with a response", () => {
  const { queues, offer, hold, pass, started } = start();
  const [first, second] = [
    hold({ ...DOWN, phase: "recording" }),
    hold(DOWN),
    hold(DOWN),
    hold(DOWN),
  ] as const;
  offer("down", 95);
  pass(600);
  first.phase = "backing-off";
  pass(1_300);

  second.stream = stub({ hasHead: true });
  queues.wake();
  pass(0);

  expect(started).toEqual([
    "1 of 95 early at 600",
    "held at 1200",
    "held at 1807",
    "held at 1900",
    "held at 1900",
  ]);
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

  expect([queues.all(), deadlines.size, queues.reviewWatched(() => stub({}))]).toEqual([[], 0, []]);
});

type Act = (started: ReturnType<typeof start>) => unknown;

test.each<[string, Act, boolean]>([
  ["stored retries", ({ offer }) => offer("due"), true],
  ["probes in memory", ({ hold }) => hold(DOWN), true],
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
const OLD = { startedAtMs: MONOTONIC_MS - 1 };
const REPAIRED = { awaitsSuccess: true };
type Note = "noteReached" | "noteAnswer" | "noteEnded" | "noteBroken" | "noteUnreachable";
type Step = [note: Note, fields?: Some<ActiveInvocation>, from?: string];

test.each<[Step[], string[]]>([
  [[["noteReached"]], ["down", "pinned"]],
  [[["noteAnswer", OLD]], ["down", "pinned"]],
  [[["noteAnswer", ELSEWHERE, "down"]], ["down"]],
  [[["noteUnreachable"], ["noteAnswer", OLD]], []],
  [
    [["noteUnreachable"], ["noteAnswer"], ["noteUnreachable", ELSEWHERE]],
    ["down", "pinned", "watched"],
  ],
  [[["noteAnswer"], ["noteUnreachable", {}, "due"]], []],
  [
    [["noteAnswer"], ["noteUnreachable", {}, "pinned"]],
    ["down", "watched"],
  ],
  [[["noteEnded"]], []],
  [[["noteEnded", REPAIRED]], ["watched-failing"]],
  [
    [["noteReached"], ["noteEnded", REPAIRED], ["noteBroken"]],
    ["down", "pinned"],
  ],
])("the events %j start the ranges %j", (notes, kinds) => {
  const { queues, offer, pass, started } = start();
  for (const [index, kind] of KINDS.entries()) offer(kind, index + 1);

  for (const [note, fields, from = ""] of notes)
    queues[note](call({ ...fields, retriedFrom: queues.all()[KINDS.indexOf(from)] }));
  pass(0);

  expect(started.sort().map((text) => KINDS[Number.parseInt(text, 10) - 1])).toEqual(kinds);
});

test("a range probes or watches until its deployment is back", () => {
  const { queues, offer } = start();
  for (const kind of ["due", "down", "watched"]) offer(kind);
  const states = () =>
    queues.all().map((it) => `${it.isProbing ? "probes" : ""}${it.isWatching ? "watches" : ""}`);
  expect(states()).toEqual(["", "probes", "watches"]);

  queues.noteAnswer(call());

  expect([states(), queues.reviewWatched(() => stub({ handlerNames: () => [] }))]).toEqual([
    ["", "", ""],
    [],
  ]);
});

test.each([
  ["due", 98, "gateway", false],
  ["watched-pinned", 99, "gateway", true],
  ["down", 99, "gateway", true],
  ["pinned", 99, "gateway", false],
  ["pinned", 99, "unreachable", true],
] as const)(
  "one held retry and a %s range of %i are a large outage of the kind %s: %s",
  (kind, count, down, is) => {
    const { queues, offer, hold } = start();
    offer(kind, count);
    for (const fields of [{}, ELSEWHERE]) hold(fields);

    expect([queues.isOutageLarge(call(), down), queues.countHeld("Svc")]).toEqual([is, 2]);
  },
);

test.each([
  ["watched", ["moved"], 1, []],
  ["watched", ["moved", "same"], 0, [DEPLOYMENT]],
  ["watched", ["split"], 0, [DEPLOYMENT]],
  ["watched-pinned", ["moved"], 0, [DEPLOYMENT]],
  ["watched-failing", ["same"], 0, []],
])(
  "a %s range with the handlers %j has %i renewals, and has %j probed",
  (kind, handlers: string[], count, probed) => {
    const { queues, offer, pass, started } = start();
    for (const each of [kind, "watched-failing-pinned"]) offer(each);
    queues.remove(offer(kind === "watched" ? "watched-pinned" : "watched"));
    const schema: object = {
      handlerNames: () => handlers,
      splitOf: (_: string, name: string) => (name === "split" ? {} : undefined),
      resolveHandler: (_: string, name: string) => ({
        deploymentId: name === "same" ? DEPLOYMENT : OTHER_DEPLOYMENT,
      }),
    };

    const found = queues.reviewWatched(() => stub(schema));
    pass(0);

    expect([started.length, found]).toEqual([count, probed]);
  },
);

test.each([
  [{}, 0],
  [DOWN, NOW_MS],
  [{ target: OBJECT }, NOW_MS],
])("a response to a call with %j is remembered only beside retries", (fields, atMs) => {
  const { queues, hold } = start();
  queues.release(hold());
  hold({ target: OBJECT });

  queues.noteReached(call(fields));

  expect(queues.reachedAtMsOf(call(fields))).toBe(atMs);
});
