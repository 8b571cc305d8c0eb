// The inactivity timeout is one minute, the abort timeout ten, and the grace period five seconds.
import { expect, test, vi } from "vitest";
import type { AttemptStream } from "#runtime/invoker/execution/attempt-stream";
import type { InvokerOptions } from "#runtime/invoker/index";
import { FakeNode, message } from "../fake-node.ts";
import { END, error, output, proposal, run, sleep } from "../messages.ts";

const MEBIBYTE = 1024 * 1024;
const LARGE_START = message(0x0401, new Uint8Array(MEBIBYTE)).subarray(0, 100);
const SLOW_LOG = { countsAppliedReports: true, limits: { unappliedBytesMax: 1 } };

function start(options: Partial<InvokerOptions> = {}) {
  const node = new FakeNode(options);
  const id = node.invoke();
  const { invoker, stream: peer } = node;
  peer.head();
  return { node, invoker, id, peer, stream: invoker.streamOf(id) as AttemptStream };
}

test.each([
  ["a result", false, [output(), END], undefined],
  ["an error", false, [error({ code: 500, message: "secret" })], "secret"],
  ["an error", true, [error({ code: 500, message: "secret" })], "RT0007 in ID"],
])("the transport learns of %s (messages hidden: %s)", (_, hides, messages, outcome) => {
  const { peer, id } = start(hides ? { hidesMessages: true } : {});

  peer.send(...messages);

  expect(peer.outcomes).toEqual([outcome?.replace("ID", id)]);
});

test("the observer hears of the head and of all bytes, and open steps have names", () => {
  const observer = { onResponseHead: vi.fn(), onBytesReceived: vi.fn() };
  const { peer, stream } = start({ observer });

  peer.send(run(1, "pay"));

  expect(observer.onResponseHead.mock.calls).toEqual([[200, "bidi-stream"]]);
  expect(observer.onBytesReceived.mock.calls).toEqual([[15, "bidi-stream"]]);
  expect(stream.stepNames).toEqual(["pay"]);
});

type Act = (started: ReturnType<typeof start>) => unknown;

test.each<[string, Act, endMs: number, resetMs: number]>([
  ["a second request", ({ stream }) => stream.askToSuspend(), 640_000, 645_000],
  ["a message to the handler", ({ stream }) => stream.acknowledgeCommand(1), 640_000, 645_000],
  ["a message from the handler", ({ peer }) => peer.send(sleep(2)), 650_000, 655_000],
  ["a sign of life", ({ stream }) => stream.noteSignOfLife(), 660_000, 665_000],
])("a step that was asked to suspend keeps its time, also after %s", (_, act, endMs, resetMs) => {
  const started = start();
  const { node, peer, stream } = started;
  peer.send(run(1));
  node.pass(10_000);
  stream.askToSuspend();
  node.pass(10_000);

  act(started);

  const states = [endMs - 1, 1, resetMs - endMs - 1, 1].map((durationMs) => {
    node.pass(durationMs);
    return peer.isReset ? "reset" : peer.isEnded ? "ended" : "open";
  });
  expect([states, stream.mayStillRun]).toEqual([["open", "ended", "ended", "reset"], false]);
});

test("silence counts from the request, each message to the handler, and the half-close", () => {
  const node = new FakeNode();
  const stream = node.invoker.streamOf(node.invoke()) as AttemptStream;
  const acts = [
    () => stream.stopWithholding(),
    () => stream.acknowledgeCommand(1),
    () => stream.onTimeout("overdue"),
  ];

  const silences = acts.map((act) => {
    node.pass(7);
    act();
    return stream.silentMs;
  });

  expect(silences).toEqual([7, 0, 0]);
});

test("reading pauses once, and resumes with a new timeout when all reports are applied", () => {
  const { node, invoker, id, peer, stream } = start(SLOW_LOG);
  const pauseReading = vi.spyOn(peer.side, "pauseReading");
  for (const number of [1, 2]) peer.send(sleep(number));
  node.pass(7);

  const states = [1, 2].map(() => {
    invoker.reportApplied(id, 1);
    return [peer.isReading, invoker.statistics().heldBytes, stream.silentMs];
  });

  expect(states).toEqual([
    [false, 2, 7],
    [true, 0, 0],
  ]);
  expect(pauseReading).toHaveBeenCalledOnce();
});

test.each<[string, Act, isReading: boolean]>([
  ["abandoned", ({ stream }) => stream.abandon(), true],
  ["closed", ({ stream }) => stream.close(), false],
])(
  "a paused stream that is %s frees its memory, and takes no sign of life",
  (_, act, isReading) => {
    const started = start(SLOW_LOG);
    const { invoker, peer, stream } = started;
    peer.send(sleep(1), LARGE_START);

    act(started);

    expect([invoker.statistics().heldBytes, peer.isReading, stream.noteSignOfLife()]).toEqual([
      0,
      isReading,
      "ended",
    ]);
  },
);

test("a handler does not time out while its large message waits for memory", () => {
  const { node, invoker, peer } = start();
  invoker.holdReports(1_024 * MEBIBYTE);
  peer.send(LARGE_START);
  node.pass(90_000);
  expect([peer.isReading, peer.isEnded]).toEqual([false, false]);

  invoker.releaseReports(1_024 * MEBIBYTE);
  node.pass(60_000);

  expect([peer.isReading, peer.isEnded]).toEqual([true, true]);
});

test("what follows the end of an attempt waits for no memory", () => {
  const { invoker, peer } = start();
  invoker.holdReports(1_024 * MEBIBYTE);

  peer.send(output(), END, LARGE_START);

  expect(peer.isReading).toBe(true);
});

test.each(["before", "after"])(
  "a worker that leaves %s the end of a stream leaves no timer",
  (when) => {
    const { node, invoker, peer, stream } = start();
    // The timer of the preemption runs out first.
    node.pass(100);
    if (when === "before") peer.leave();

    peer.send(run(1), proposal(1), output(), END);
    peer.end();
    peer.leave();
    stream.onReplayProgress();

    expect(invoker.nextDeadlineMs()).toBeUndefined();
  },
);

test("late progress of a replay does not extend the grace period of an abandoned stream", () => {
  const { node, peer, stream } = start();
  stream.abandon();

  stream.onReplayProgress();
  node.pass(5_000);

  expect(peer.isReset).toBe(true);
});
