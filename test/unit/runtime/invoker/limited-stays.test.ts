// Method: an invoker with a hand-driven clock, whose limits grant each retry at once.
import { expect, test } from "vitest";
import { error } from "./messages.ts";
import { FakeNode } from "./fake-node.ts";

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
