// Requests that a peer did not take, against a transport that does what the test says.
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ResendingTransport } from "#runtime/invoker/transport/resending-transport";
import {
  type RequestStream,
  type StreamHandlers,
  type Transport,
  TransportError,
  type TransportErrorCode,
} from "#runtime/invoker/transport/transport";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

class FakeStream implements RequestStream {
  readonly handlers: StreamHandlers;
  readonly calls: string[] = [];
  readonly bufferedBytes = 0;
  readonly noteOutcome = vi.fn();
  isFlowing = true;

  constructor(handlers: StreamHandlers) {
    this.handlers = handlers;
  }
  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    const chunks = data instanceof Uint8Array ? [data] : data;
    this.calls.push(...chunks.map((chunk) => Buffer.from(chunk).toString()));
    return this.isFlowing;
  }
  end(): void {
    this.calls.push("(end)");
  }
  reset(): void {
    this.calls.push("(reset)");
  }
  pauseReading(): void {
    this.calls.push("(pause)");
  }
  resumeReading(): void {
    this.calls.push("(resume)");
  }
}

function start() {
  const tries: FakeStream[] = [];
  const inner: Transport = {
    open: (_, handlers) => {
      const stream = new FakeStream(handlers);
      tries.push(stream);
      return stream;
    },
    close: () => Promise.resolve(),
    stats: () => ({
      connections: 0,
      connecting: 0,
      streamsActive: 0,
      streamsQueued: 0,
      connectionsOpenedTotal: 0,
    }),
  };
  const heard: string[] = [];
  const onError = vi.fn(({ code }: TransportError) => heard.push(code));
  const transport = new ResendingTransport(inner);
  const stream = transport.open(
    { method: "POST", path: "/", headers: [] },
    {
      onHead: (status) => heard.push(`${status}`),
      onData: () => heard.push("data"),
      onEnd: () => heard.push("end"),
      onError,
      onDrain: () => heard.push("drain"),
      onLeaving: () => heard.push("leaving"),
    },
  );
  const refuse = (code: TransportErrorCode = "STREAM_REFUSED", retrySafe = true): void => {
    tries.at(-1)?.handlers.onError(new TransportError(code, "refused", { retrySafe }));
  };
  return { onError, transport, stream, tries, heard, refuse };
}

const text = (value: string): Uint8Array => Buffer.from(value);

test("a refused request is sent again whole, with what was written meanwhile", () => {
  const { stream, tries, heard, refuse } = start();
  stream.write([text("a"), text("b")]);

  refuse();
  stream.write(text("c"));
  stream.end();
  vi.runAllTimers();
  tries[1]?.handlers.onHead(200, new Map());
  tries[1]?.handlers.onEnd();

  expect(tries.map(({ calls }) => calls)).toEqual([
    ["a", "b"],
    ["a", "b", "c", "(end)"],
  ]);
  expect(heard).toEqual(["200", "end"]);
});

test("whoever waited for room hears of it on the next stream", () => {
  const { stream, tries, heard, refuse } = start();
  (tries[0] as FakeStream).isFlowing = false;
  stream.write(text("a"));

  refuse("GOAWAY");
  vi.runAllTimers();

  expect(heard).toEqual(["drain"]);
});

test.each([
  ["after an answer has begun", "GOAWAY", true, true],
  ["when the request may have been looked at", "CONNECTION_LOST", false, false],
  ["when nobody is there", "CONNECT_FAILED", true, false],
] as const)("nothing is sent again %s", (_, code, retrySafe, hasHead) => {
  const { tries, heard, refuse } = start();
  if (hasHead) tries[0]?.handlers.onHead(200, new Map());

  refuse(code, retrySafe);
  vi.runAllTimers();

  expect(tries).toHaveLength(1);
  expect(heard.at(-1)).toBe(code);
});

test("a peer that refuses again and again is left alone in the end", () => {
  const { tries, heard, refuse } = start();

  for (let i = 0; i < 100; i++) {
    refuse();
    vi.runAllTimers();
    if (heard.length > 0) break;
  }

  expect(heard).toEqual(["STREAM_REFUSED"]);
  expect(tries).toHaveLength(21);
});

test("a request that was reset in a pause is over, one that pauses at the end fails", async () => {
  const reset = start();
  const closed = start();

  reset.refuse();
  reset.stream.reset();
  closed.refuse();
  await closed.transport.close();
  vi.runAllTimers();

  expect([reset.heard, reset.tries.length]).toEqual([[], 1]);
  expect([closed.heard, closed.tries.length]).toEqual([["TRANSPORT_CLOSED"], 1]);
});

test("only the worker that has taken a request is reported as leaving", () => {
  const [taken, refused] = [start(), start()];
  for (const { tries } of [taken, refused]) tries[0]?.handlers.onLeaving?.();

  refused.refuse("GOAWAY");
  vi.runAllTimers();
  for (const { tries } of [taken, refused]) tries.at(-1)?.handlers.onHead(200, new Map());

  expect([taken.heard, refused.heard]).toEqual([["200", "leaving"], ["200"]]);
});

test.each([
  ["STREAM_REFUSED", [["refused"]]],
  ["GOAWAY", []],
] as const)("%s counts against the worker as %j", (code, outcomes) => {
  const { tries, refuse } = start();

  refuse(code);

  expect(tries[0]?.noteOutcome.mock.calls).toEqual(outcomes);
});

test("a request that was reset hears nothing of a leaving worker", () => {
  const { stream, tries, heard } = start();
  tries[0]?.handlers.onLeaving?.();

  stream.reset();
  tries[0]?.handlers.onHead(200, new Map());

  expect(heard).not.toContain("leaving");
});

test.each([
  ["CONNECTION_LOST", false],
  ["STREAM_REFUSED", true],
] as const)("after %s, a refused connection proves that nothing ran: %s", (first, retrySafe) => {
  const { tries, onError } = start();

  tries[0]?.handlers.onError(new TransportError(first, "first", { retrySafe: true }));
  vi.advanceTimersByTime(1);
  tries[1]?.handlers.onError(new TransportError("CONNECT_FAILED", "second", { retrySafe: true }));

  expect(onError.mock.calls).toMatchObject([[{ code: "CONNECT_FAILED", retrySafe }]]);
});
