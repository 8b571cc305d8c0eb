// Method: an invoker with a hand-driven clock. After an outage, its deployment sends each response
// head only with the result.
import { expect, test } from "vitest";
import type { FakeStream } from "../fake-node.ts";
import { answer, Outage } from "../outage.ts";

const UNPARKED_MAX = 10;
/** The initial window, and the invocations that were never parked. */
const INITIAL = 1_024 + UNPARKED_MAX;
const STEP_MS = 100;

/**
 * Ends an outage, and returns the most requests that were open at once, and how many had started.
 * @param durationOf the time of the response to the request with this number
 */
function recover(
  calls: number,
  forMs: number,
  durationOf: (number: number, nowMs: number) => number,
  respond: (stream: FakeStream, number: number) => void = answer,
) {
  const outage = new Outage(0, 10, { limits: { unparkedMax: UNPARKED_MAX } });
  const { node } = outage;
  for (let count = 0; count < calls; count++) node.invoke();
  outage.stayDown(1);
  node.schema.version++;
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

test("6,000 calls of 20 s have all started soon after the first have succeeded", () => {
  expect(recover(6_000, 25_000, () => 20_000).started).toBe(6_000);
});

test("calls of very different lengths widen the window too", () => {
  const durationOf = (number: number) => 1_000 + ((number * 7_919) % 39_000);
  expect(recover(3_000, 10_000, durationOf).started).toBe(3_000);
});

test("a deployment that queues its requests gets hardly more of them at once", () => {
  let freeAtMs = 0;
  const { started, openMax } = recover(3_000, 15_000, (_, nowMs) => {
    freeAtMs = Math.max(freeAtMs, nowMs) + 10;
    return freeAtMs - nowMs;
  });
  expect(started).toBeGreaterThan(2_000);
  expect(openMax).toBeLessThan(1.5 * INITIAL);
});

test("a deployment that fails every second call gets no more of them at once", () => {
  const respond = (stream: FakeStream, number: number) =>
    number % 2 === 0 ? answer(stream) : stream.answer(500);
  const { started, openMax } = recover(3_000, 25_000, () => 20_000, respond);
  expect(started).toBeGreaterThan(INITIAL);
  expect(openMax).toBeLessThan(1.5 * INITIAL);
});
