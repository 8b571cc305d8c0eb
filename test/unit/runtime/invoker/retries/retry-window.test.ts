// Method: an invoker with a hand-driven clock. After an outage, its deployment sends each response
// head only with the result.
import { expect, test } from "vitest";
import type { FakeStream } from "../fake-node.ts";
import { END, output } from "../messages.ts";
import { answer, Outage } from "../outage.ts";

const UNPARKED_MAX = 10;
/** The initial window, and the invocations that were never parked. */
const INITIAL = 1_024 + UNPARKED_MAX;
const STEP_MS = 100;

/** Returns how long the response to the request with this number takes. */
type DurationOf = (number: number, nowMs: number) => number;
type Respond = (stream: FakeStream, number: number) => void;

/** Ends an outage after which all retries are due within a second. */
function recover(calls: number, forMs: number, durationOf: DurationOf, respond: Respond = answer) {
  const outage = new Outage(0, 10, { limits: { unparkedMax: UNPARKED_MAX } });
  const { node } = outage;
  for (let count = 0; count < calls; count++) node.invoke();
  outage.stayDown(1);
  node.schema.version++;
  return serve(outage, forMs, durationOf, respond);
}

/** Returns the most requests that were open at once, and how many had started. */
function serve(outage: Outage, forMs: number, durationOf: DurationOf, respond: Respond) {
  const { node } = outage;
  let open: { stream: FakeStream; number: number; dueMs: number }[] = [];
  let [started, openMax] = [0, 0];
  for (let nowMs = 0; nowMs < forMs; nowMs += STEP_MS) {
    node.pass(STEP_MS);
    for (const stream of outage.take()) {
      open.push({ stream, number: started, dueMs: nowMs + durationOf(started++, nowMs) });
    }
    openMax = Math.max(openMax, open.length);
    for (const { stream, number, dueMs } of open) if (dueMs <= nowMs) respond(stream, number);
    open = open.filter(({ dueMs }) => dueMs > nowMs);
  }
  return { started, openMax };
}

/** Models a deployment that serves one request at a time. */
function queueOf(eachMs: number): DurationOf {
  let freeAtMs = 0;
  return (_, nowMs) => {
    freeAtMs = Math.max(freeAtMs, nowMs) + eachMs;
    return freeAtMs - nowMs;
  };
}

const failEverySecond: Respond = (stream, number) =>
  number % 2 === 0 ? answer(stream) : stream.answer(500);

test("6,000 calls of 20 s have all started soon after the first have succeeded", () => {
  expect(recover(6_000, 25_000, () => 20_000).started).toBe(6_000);
});

test("calls of very different lengths widen the window too", () => {
  const durationOf = (number: number) => 1_000 + ((number * 7_919) % 39_000);
  expect(recover(3_000, 10_000, durationOf).started).toBe(3_000);
});

test("a deployment that queues its requests gets hardly more of them at once", () => {
  const { started, openMax } = recover(3_000, 15_000, queueOf(10));
  expect(started).toBeGreaterThan(2_000);
  expect(openMax).toBeLessThan(1.5 * INITIAL);
});

test("a deployment that fails every second call gets no more of them at once", () => {
  const { started, openMax } = recover(3_000, 25_000, () => 20_000, failEverySecond);
  expect(started).toBeGreaterThan(INITIAL);
  expect(openMax).toBeLessThan(1.5 * INITIAL);
});

/**
 * Ends an outage of 3,000 calls with the default limits. Of their retries, 500 are due within a
 * second, and the others after a minute.
 */
function recoverEarly(durationOf: DurationOf, respond: Respond = answer) {
  const outage = new Outage(0);
  const { node } = outage;
  for (const [calls, initialIntervalMs] of [
    [2_500, 60_000],
    [500, 1_000],
  ] as const) {
    const { options } = node.schema;
    const retryPolicy = { ...options.retryPolicy, initialIntervalMs, maxIntervalMs: 60_000 };
    node.schema.options = { ...options, retryPolicy };
    for (let count = 0; count < calls; count++) node.invoke();
    outage.stayDown(1);
  }
  node.schema.version++;
  return serve(outage, 25_000, durationOf, respond);
}

test("calls of 20 s do not wait for their backoff once the first have succeeded", () => {
  // As over a real connection, many heads arrive before the first body.
  const responding: FakeStream[] = [];
  const respond: Respond = (stream) => {
    stream.head();
    if (responding.push(stream) < 250) return;
    for (const each of responding.splice(0)) {
      each.send(output("done"), END);
      each.end();
    }
  };

  expect(recoverEarly(() => 20_000, respond).started).toBe(3_000);
});

test("early retries do not lengthen the queue of a deployment", () => {
  const { started, openMax } = recoverEarly(queueOf(10));
  expect(started).toBeGreaterThan(2_000);
  expect(openMax).toBeLessThanOrEqual(500 + 128);
});

test("early retries stay few while every second call fails", () => {
  const { started } = recoverEarly(() => 20_000, failEverySecond);
  expect(started).toBeGreaterThan(500);
  expect(started).toBeLessThan(500 + 1.5 * 128);
});
