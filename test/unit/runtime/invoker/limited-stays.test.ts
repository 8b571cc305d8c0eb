// Method: an invoker with a hand-driven clock, whose limits grant each retry at once.
import { expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { FakeNode } from "./fake-node.ts";
import { error } from "./messages.ts";

/** Fails attempts with these messages, and returns what the limits are told of each. */
function notesOf(messages: readonly string[]) {
  const node = new FakeNode();
  const id = node.invoke();
  const grant = (askNumber: number | undefined) => {
    const granted = { index: 1, atMs: node.nowMs, owesReport: false, backOffOn: ["429"] };
    node.invoker.grantLimits(id, 1, { ...granted, askNumber });
  };
  const lastEvent = () => node.reports.at(-1)?.events.at(-1);
  grant(undefined);
  return messages.map((message) => {
    node.stream.head();
    node.stream.send(error({ code: 500, message }));
    const failed = lastEvent();
    node.invoker.attemptFailureRecorded(id, 1);
    node.pass(100_000);
    const asked = lastEvent();
    expect(asked?.kind).toBe("ask-limits");
    grant(asked?.kind === "ask-limits" ? asked.number : undefined);
    return failed?.kind === "fail-attempt" ? failed.limits : undefined;
  });
}

test("only the whole word is a rejection, and its text may name the delay", () => {
  expect(notesOf(["id a429b", "HTTP 429, Retry-After: 1.5"])).toEqual([
    { freesSlots: false, neverStarted: false },
    { freesSlots: true, neverStarted: false, word: "429", delayMs: 1_500 },
  ]);
});

test("a call that is always rejected stops closing its limit, with its retries unused", () => {
  const notes = notesOf(Array(21).fill("order 429 not found"));
  expect(notes.filter((note) => note?.word === "429")).toHaveLength(20);
  expect(notes.at(-1)).toEqual({ freesSlots: false, neverStarted: false });
});

test.each([10, 1_000])("in an outage, a long back-off frees its slots (%i unparked)", (max) => {
  const node = new FakeNode({ limits: { unparkedMax: max } });
  const delays = { maxAttempts: 70, initialIntervalMs: 500, maxIntervalMs: 60_000 };
  const retryPolicy = { ...node.schema.options.retryPolicy, ...delays };
  node.schema.options = { ...node.schema.options, retryPolicy };
  const holders = new Set<InvocationId>();
  const grant = (id: InvocationId, askNumber?: number) => {
    holders.add(id);
    const granted = { index: 1, atMs: node.nowMs, owesReport: false, backOffOn: [] };
    node.invoker.grantLimits(id, 1, { ...granted, askNumber });
  };
  for (let i = 0; i < 150; i++) grant(node.invoke());

  for (let passedMs = 0; passedMs < 3_000; passedMs += 10) {
    for (const stream of node.streams.splice(0)) stream.fail("CONNECT_FAILED");
    for (const { id, events } of node.reports.splice(0)) {
      const event = events.at(-1);
      if (event?.kind === "ask-limits") grant(id, event.number);
      if (event?.kind !== "fail-attempt") continue;
      if (event.limits?.freesSlots === true) holders.delete(id);
      node.invoker.attemptFailureRecorded(id, 1);
    }
    node.pass(10);
  }

  expect(holders.size).toBe(0);
});
