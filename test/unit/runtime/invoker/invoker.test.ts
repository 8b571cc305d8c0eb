// These tests show that the invoker connects its parts. Each part has tests of its own.
import { expect, test, vi } from "vitest";
import { parseRetryRange, type StoredRetry, serviceInstanceKeyOf } from "#core/model/index";
import type {
  InvocationHandover,
  InvokerHost,
  InvokerOptions,
  RetrySource,
} from "#runtime/invoker/index";
import { stub } from "../../stub.ts";
import { DEPLOYMENT, FakeNode, OBJECT, SERVICE } from "./fake-node.ts";
import { awaiting, call, error, run, sleep, suspension } from "./messages.ts";
import { kindsOf } from "./observations.ts";
import { answer } from "./outage.ts";
import { GRANT, ID, OTHER_ID } from "./parts.ts";

const OTHER_HOST = stub<InvokerHost>({ partitionId: 1 });
const LONG_DELAY = error({ code: 500, message: "later", nextRetryDelay: 5_000 });

function start(options: Partial<InvokerOptions> = {}) {
  const observer = {
    onLeft: vi.fn(),
    onPartitionLeft: vi.fn(),
    onEnqueued: vi.fn(),
    onStepsCutOff: vi.fn(),
  };
  const node = Object.assign(new FakeNode({ observer, ...options }), {
    storesRetries: (): boolean => false,
  });
  const { invoker } = node;
  const invoke = (fields: Partial<InvocationHandover> = {}) => {
    node.handOver = (invocationId, token) =>
      invoker.invoke(node, { invocationId, token, target: SERVICE, ...fields });
    return node.invoke(fields.target);
  };
  /** Starts a call whose handler sends these messages. */
  const respond = (...messages: Uint8Array[]) => {
    const id = invoke();
    node.stream.head();
    node.stream.send(...messages);
    return id;
  };
  const retryIn = (delayMs: number, fields: Partial<StoredRetry> = {}) =>
    stub<StoredRetry>({
      attemptCount: 1,
      lastStartAtMs: node.nowMs,
      dueAtMs: node.nowMs + delayMs,
      deploymentId: DEPLOYMENT,
      ...fields,
    });
  const offer = (kind: string, delayMs: number) => {
    const range = parseRetryRange(`${kind}/${DEPLOYMENT}/Svc`);
    const calls = {
      renew: vi.fn<RetrySource["renew"]>(() => new Promise(() => {})),
      renewDestroyed: vi.fn(),
    };
    invoker.retries.offer({
      range,
      count: 1_000,
      nextMs: node.nowMs + delayMs,
      pageMax: 256,
      ...calls,
    });
    return { range, ...calls };
  };
  return { node, invoker, invoke, respond, retryIn, offer, ...observer };
}

test.each([
  [false, 1, []],
  [true, 0, ["ask-limits"]],
])("a new leader waits out a stored back-off (under a limit: %s)", (mustAsk, streams, events) => {
  const { node, invoker, invoke, retryIn } = start();
  invoke({ retry: retryIn(500), mustAsk });
  node.pass(499);
  expect([node.streams, node.events, invoker.nextRetryAtMs()]).toEqual([[], [], node.nowMs + 1]);

  node.pass(1);

  expect([node.streams.length, kindsOf(node.events), invoker.nextRetryAtMs()]).toEqual([
    streams,
    events,
    Infinity,
  ]);
});

// The clock of the earlier leader may have been past the end of the back-off.
test.each([0, 500])("a new leader may lack a step, with %d ms of a back-off left", (delayMs) => {
  const { node, invoker, invoke, retryIn } = start();
  const id = invoke({ retry: retryIn(delayMs), mustAsk: true });
  node.pass(delayMs);
  invoker.grantLimits(id, 1, { ...GRANT, askNumber: 0 });
  node.stream.head();
  node.stream.send(error({ code: 500, message: "again" }));
  invoker.attemptFailureRecorded(id, 1);

  invoker.retryNow(id);

  const requests = node.events.filter(({ kind }) => kind === "ask-limits");
  expect(requests.map((each) => "mayLackSteps" in each)).toEqual([true, false]);
});

test.each([
  ["a permit", { serviceName: "stet.limits", handlerName: "acquire" }, true],
  ["another service", { serviceName: "Svc", handlerName: "run" }, false],
])(
  "a call that asks for %s and fails at once tells its limits, if it has any",
  (_, target, isTold) => {
    const { node, respond } = start();
    const ids = { invocationIdNotificationIdx: 1, resultCompletionId: 2 };

    respond(call({ ...target, ...ids, parameter: Buffer.from('{"limit":"m"}') }), LONG_DELAY);

    expect(kindsOf(node.events).slice(-2)).toEqual(["command", "fail-attempt"]);
    expect(node.events.some((each) => "limits" in each)).toBe(isTold);
  },
);

test.each(["abort", "retryNow"] as const)("a back-off takes room in memory until %s", (method) => {
  const { invoker, invoke, retryIn } = start({ limits: { waitingMax: 1 } });
  const id = invoke({ retry: retryIn(500) });
  expect(invoker.has(invoke())).toBe(false);

  invoker[method](id);

  expect(invoker.has(invoke())).toBe(true);
});

test.each(["grant", "abort"])(
  "a retry that asks its limits takes room until its %s",
  async (end) => {
    const { invoker, invoke } = start({ limits: { waitingMax: 1 } });
    const id = invoke({ mustAsk: true });
    invoker.grantLimits(id, 1, { ...GRANT, askNumber: 9 });
    expect([invoker.has(invoke({ waitsForLimits: true })), (await invoker.work()).size]).toEqual([
      false,
      0,
    ]);

    if (end === "abort") invoker.abort(id);
    else invoker.grantLimits(id, 1, { ...GRANT, askNumber: 0 });

    expect(invoker.has(invoke({ waitsForLimits: true }))).toBe(true);
  },
);

test("stored retries count, have the next time, and are renewed when a key is destroyed", () => {
  const { node, invoker, invoke, offer } = start();
  const { renewDestroyed } = offer("due", 500);
  expect(invoker.nextDeadlineMs()).toBe(node.clock.monotonicMs() + 500);
  invoke();
  expect([invoker.statistics().invocations, invoker.nextRetryAtMs()]).toEqual([
    1_001,
    node.nowMs + 500,
  ]);

  node.pass(600);
  invoker.forgetContents(() => false);

  expect([invoker.nextDeadlineMs(), renewDestroyed.mock.calls.length]).toEqual([
    node.clock.monotonicMs(),
    1,
  ]);
});

test("a renewed retry is no new call, and takes a place in its range's window", () => {
  const { node, invoke, offer, onEnqueued } = start();
  const { range, renew } = offer("down", 0);

  for (const fields of [{}, {}, { renewedFrom: range.name }]) invoke(fields);
  node.pass(0);

  expect([onEnqueued.mock.calls.length, renew.mock.calls]).toEqual([2, [[127, false]]]);
});

test.each([
  ["a command", "watched", sleep(1), 1],
  ["a wait", "watched", awaiting(17), 1],
  ["a suspension", "watched", suspension({ awaitingOn: { waitingSignals: [17] } }), 1],
  ["an error", "watched", LONG_DELAY, 1],
  ["a command", "due", sleep(1), 0],
])(
  "%s of a handler starts the retries of a %s range only if they wait for its deployment",
  (_, kind, sent, count) => {
    const { node, respond, offer } = start();
    const { renew } = offer(kind, 60_000);

    respond(sent);
    node.pass(0);

    expect(renew).toHaveBeenCalledTimes(count);
  },
);

test("a retry in the store has not left, unlike a call that ends or is aborted", () => {
  const { node, invoker, invoke, respond, onLeft } = start();
  node.storesRetries = () => true;
  const [stored, ended] = [respond(LONG_DELAY), invoke()];

  answer(node.stream);
  invoker.abort(ID);

  expect([invoker.has(stored), onLeft.mock.calls]).toEqual([false, [[ended], [ID]]]);
});

test("a long back-off leaves the memory once its own partition can store it", () => {
  const { node, invoker, invoke, respond } = start();
  const ids = [respond(LONG_DELAY), invoke()];
  for (const id of ids) invoker.attemptFailureRecorded(id, 1);
  node.storesRetries = () => true;
  invoker.review(OTHER_HOST);
  expect(node.events).toHaveLength(1);

  invoker.review(node);

  expect(ids.map((id) => invoker.status(id)?.phase)).toEqual([undefined, "running"]);
  expect(node.events.at(-1)).toMatchObject({ retry: { isQueued: true }, isOwnEvent: false });
});

test.each([true, false])(
  "after a change of rules, a waiting handler may be preempted if limited: %s",
  (isLimited) => {
    const { node, invoker, respond } = start();
    const findInTheWay = vi.spyOn(node, "findInTheWay");
    respond(awaiting(17));
    node.isLimited = () => isLimited;

    invoker.review(node);
    node.pass(5_000);

    expect(findInTheWay.mock.calls.length > 0).toBe(isLimited);
  },
);

test.each([true, undefined])(
  "at the end of a leadership (carries: %s), only running attempts can stay",
  (carries) => {
    const { node, invoker, invoke, respond, onPartitionLeft } = start({
      limits: { concurrentAttemptsMax: 1 },
    });
    const ids = [respond(run(1)), invoke()];
    invoker.abortAll(OTHER_HOST);

    invoker.abortAll(node, carries);

    const [kept, busy] = carries ? [ids.slice(0, 1), []] : [[], ids.slice(0, 1)];
    expect([
      ids.filter((id) => invoker.has(id)),
      invoker.carried.of(0),
      invoker.busyHandlers(0),
    ]).toEqual([kept, kept, busy]);
    expect(onPartitionLeft.mock.calls).toEqual([[1], [0]]);
  },
);

test("a carried attempt that fails leaves its retry to the leader", () => {
  const { node, invoker, respond, onStepsCutOff } = start();
  const id = respond(run(1));
  invoker.abortAll(node, true);

  node.stream.fail("CONNECTION_LOST");

  expect([invoker.has(id), invoker.carried.count, onStepsCutOff.mock.calls]).toEqual([
    false,
    0,
    [[1, "connection"]],
  ]);
  expect(node.events.at(-1)).toMatchObject({ retry: { attemptCount: 1, lostCount: 1 } });
});

test("a handler is busy for its own partition, unless it waits", () => {
  const { invoker, respond } = start();

  const [busy] = [respond(run(1)), respond(awaiting(17))];

  expect([invoker.busyHandlers(0), invoker.busyHandlers(1)]).toEqual([[busy], []]);
});

test("attempts on other nodes are listed once, and hold their keys", () => {
  const { node, invoker, invoke } = start();
  const own = invoke();
  invoker.carried.setElsewhere(0, {
    attempts: new Map([[own, undefined]]),
    locks: [[serviceInstanceKeyOf(OBJECT), ID]],
  });
  invoker.carried.setElsewhere(1, { attempts: new Map([[OTHER_ID, undefined]]), locks: [] });

  const held = invoke({ target: OBJECT });

  const lists = [undefined, 1].map((id) =>
    Array.from(invoker.attempts(id), (it) => it.invocationId),
  );
  expect(lists).toEqual([[own, held, OTHER_ID], [OTHER_ID]]);
  expect([node.streams.length, invoker.status(OTHER_ID)?.phase]).toEqual([1, "running"]);
});

test.each([
  ["succeeded", 2],
  ["failed", 1],
])("late in a stop, a handler that has %s quickly has %i attempts", (has, count) => {
  const { node, invoker, invoke } = start();
  invoke();
  if (has === "failed") node.stream.answer(500);
  else answer(node.stream);
  void invoker.windDown(100);
  node.pass(51);

  invoke();

  expect(node.streams).toHaveLength(count);
});

test("a stop gives a freed slot to no slow handler", async () => {
  const { node, invoker, invoke, respond } = start({ limits: { concurrentAttemptsMax: 1 } });
  const [first] = [respond(run(1)), invoke()];
  node.pass(2_000);
  await invoker.windDown(0);

  invoker.stopping.cutOffSteps();

  expect([invoker.has(first), node.streams.length, (await invoker.work()).size]).toEqual([
    false,
    1,
    0,
  ]);
});

test("a call whose messages have crashed the node is paused without an attempt", () => {
  const { node, invoke } = start({
    suspects: stub({ shouldWait: () => false, takeGuilty: () => 3 }),
  });

  invoke();

  const failure = { message: expect.stringMatching(/ended 3 times .* resume it/) };
  expect([node.streams, node.events]).toMatchObject([[], [{ kind: "pause", cause: { failure } }]]);
});

test("the watchdog sees all queues", () => {
  const names = start().invoker.queues.map(([name]) => name);

  expect(names).toEqual(["slots", "retries", "large-messages", "short-replays", "long-replays"]);
});

test("a closed invoker logs the failures that it has only counted", async () => {
  const warn = vi.fn();
  const { node, invoker, invoke, retryIn } = start({
    logger: stub({ warn, info() {}, debug() {} }),
  });
  for (let count = 0; count < 30; count++) {
    invoke({ retry: retryIn(0, { budgetUsed: 0 }) });
    node.stream.fail("CONNECT_FAILED");
  }

  invoker.close();
  await new Promise(setImmediate);

  expect(warn).toHaveBeenLastCalledWith("Attempts keep failing", expect.anything());
  expect(invoker.nextDeadlineMs()).toBeUndefined();
});

test.each([
  ["asks its limits", 0, true],
  ["has yet to settle an earlier leader's attempt", 500, undefined],
])("the pause of a call that %s says whether to refund", (_, delayMs, neverStarted) => {
  const { node, invoker, invoke, retryIn } = start();
  const id = invoke({ retry: retryIn(delayMs), mustAsk: true });
  node.pass(1);

  invoker.endAfterStep(id, 1);

  expect(node.events.at(-1)).toEqual({ kind: "pause", isAskedFor: true, neverStarted });
});
