// Method: an invoker with a hand-driven clock. After an outage, its deployment sends each response
// head only with the result.
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { parseRetryRange } from "#core/model/index";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import { DEFAULT_RETRY_POLICY } from "#runtime/invoker/retries/retry-policy";
import { RetryWindow } from "#runtime/invoker/retries/retry-window";
import { DEPLOYMENT, FakeNode, type FakeStream, SERVICE } from "../fake-node.ts";
import { answer, Outage } from "../outage.ts";
import { activeWith, type Some } from "../parts.ts";

const STEP_MS = 50;
const PROBE_MS = 1_000;
const INITIAL = 128;

/** Returns how long the response to the request with this number takes. */
type DurationOf = (number: number, nowMs: number) => number;
type Respond = (stream: FakeStream, number: number) => void;

/** Ends an outage. Returns the most requests that were open at once, and how many had started. */
function recover(calls: number, forMs: number, durationOf: DurationOf, respond: Respond = answer) {
  const outage = new Outage(0);
  const { node } = outage;
  node.schema.options = { ...node.schema.options, retryPolicy: DEFAULT_RETRY_POLICY };
  for (let count = 0; count < calls; count++) node.invoke();
  outage.stayDown(3_600);
  let open: { stream: FakeStream; number: number; dueMs: number }[] = [];
  let [started, openMax] = [0, 0];
  for (let nowMs = 0; nowMs < forMs; nowMs += STEP_MS) {
    node.pass(STEP_MS);
    if (nowMs === PROBE_MS)
      node.invoker.retries.outages.noteUp(DEPLOYMENT, node.clock.monotonicMs(), "probe");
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

test("half of 6,000 calls of 20 s start long before the first has succeeded", () => {
  expect(recover(6_000, 5_000, () => 20_000).started).toBeGreaterThan(3_000);
});

test("a deployment that says nothing gets its calls gradually", () => {
  expect(recover(6_000, 2_500, () => 20_000).started).toBeLessThan(1_500);
});

test("calls of very different lengths widen the window too", () => {
  const durationOf = (number: number) => 1_000 + ((number * 7_919) % 39_000);
  expect(recover(3_000, 10_000, durationOf).started).toBe(3_000);
});

test("a deployment that queues its requests gets hardly more of them at once", () => {
  const { started, openMax } = recover(3_000, 25_000, queueOf(10));
  expect(started).toBeGreaterThan(2_000);
  expect(openMax).toBeLessThan(3 * INITIAL);
});

test("a deployment that fails every second call gets no more of them at once", () => {
  const respond: Respond = (stream, number) => (number % 2 ? stream.answer(500) : answer(stream));
  const { started, openMax } = recover(3_000, 5_000, () => 500, respond);
  expect(started).toBeGreaterThan(4 * INITIAL);
  expect(openMax).toBeLessThan(3 * INITIAL);
});

test("slow stored calls that ask their limit start gradually too, and keep starting", async () => {
  const node = new FakeNode();
  const range = parseRetryRange(`down/${DEPLOYMENT}/${SERVICE.service}`);
  // The partition renews retries and grants their limits, each a little later.
  let applies: (() => void)[] = [];
  const renew = (count: number) =>
    new Promise<boolean>((resolve) => {
      applies.push(() => {
        for (let index = 0; index < count; index++) node.invoke();
        resolve(true);
      });
    });
  node.handOver = (invocationId, token) => {
    const renewal = { renewedFrom: range.name, mustAsk: true };
    node.invoker.invoke(node, { invocationId, token, target: SERVICE, ...renewal });
  };
  const rows = { range, count: 6_000, nextMs: 0, pageMax: 256 };
  node.invoker.retries.offer({ ...rows, renew, renewDestroyed: async () => undefined });
  const startedBy = new Map<number, number>();
  for (let nowMs = 0; nowMs <= 3_000; nowMs += STEP_MS) {
    const due = applies;
    applies = node.reports.splice(0).map(({ id, token, events: [ask] }) => () => {
      if (ask?.kind !== "ask-limits") return;
      const grant = { index: 2, atMs: node.nowMs, owesReport: false, backOffOn: [] };
      node.invoker.grantLimits(id, token, { ...grant, askNumber: ask.number });
    });
    for (const apply of due) apply();
    await setImmediate();
    node.pass(STEP_MS);
    startedBy.set(nowMs, node.streams.length);
  }

  expect(startedBy.get(1_000)).toBeLessThan(1_500);
  expect(startedBy.get(3_000)).toBeGreaterThan(3_000);
});

const RETRIES = {
  unsent: {},
  sent: { stream: {} },
  begun: { stream: { hasHead: true } },
  answered: { answeredAtMs: 1 },
  failed: { phase: "recording" },
  asking: { phase: "backing-off", limits: { isAsking: true } },
} satisfies Record<string, Some<ActiveInvocation>>;
type Counts = Partial<Record<keyof typeof RETRIES, number>>;

function fill(window: RetryWindow, counts: Counts): RetryWindow {
  for (const [kind, count] of Object.entries(counts))
    for (let index = 0; index < count; index++)
      window.add(activeWith(RETRIES[kind as keyof Counts]));
  return window;
}

test.each<[Counts, number, number]>([
  [{ sent: 7 }, 500, 1],
  [{ sent: 8 }, 499, 0],
  [{ sent: 8 }, 500, 512],
  [{ sent: 4, unsent: 4 }, 500, 508],
  [{ sent: 3, unsent: 5 }, 500, 0],
  [{ sent: 8, failed: 1 }, 500, 0],
  [{ sent: 8, asking: 1 }, 500, 512],
  [{ answered: 7, failed: 1 }, 0, 56],
  [{ answered: 1, sent: 15 }, 500, 9],
  [{ unsent: 2, answered: 1, sent: 13 }, 500, 510],
  [{ unsent: 2, answered: 1, sent: 14 }, 500, 8],
  [{ begun: 2, answered: 1, sent: 13 }, 500, 11],
  [{ sent: 8, answered: 4, failed: 1 }, 500, 512],
  [{ sent: 8, answered: 3, failed: 1 }, 500, 0],
])(
  "a window of eight with the retries %j has, after %i ms, room for %i",
  (counts, afterMs, room) => {
    const window = new RetryWindow(8);
    expect(window.room(1_000, 8)).toBe(0);

    expect(fill(window, counts).room(1_000 + afterMs)).toBe(room);
  },
);

test("a failure holds the window back for one period", () => {
  const window = fill(new RetryWindow(8), { sent: 8, failed: 1 });

  expect([1_000, 1_500, 1_999, 2_000].map((atMs) => window.room(atMs))).toEqual([0, 0, 0, 512]);
});

test.each([
  [512, 0, 8],
  [513, 49, -505],
  [513, 50, 8],
])("a window with %i retries is checked again after %i ms: room for %i", (begun, afterMs, room) => {
  const window = new RetryWindow(8);
  window.room(1_000, 8);

  expect(fill(window, { begun }).room(1_000 + afterMs)).toBe(room);
});
