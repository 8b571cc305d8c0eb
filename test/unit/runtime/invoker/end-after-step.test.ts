/** An attempt that is to end, for an operator, when its steps have. */
import { expect, test } from "vitest";
import { FakeNode, SERVICE } from "./fake-node.ts";
import { awaiting, error, proposal, run, sleep, suspension } from "./messages.ts";
import { kindsOf } from "./observations.ts";

const ASKED_FOR = { kind: "pause", cause: undefined, isAskedFor: true };

/** A node whose handler has begun a step. */
function atStep() {
  const node = new FakeNode();
  const id = node.invoke(SERVICE);
  const { stream } = node;
  stream.head();
  stream.send(run(1));
  return { node, id, stream };
}

test("delivers the result of the step, and suspends", () => {
  const { node, id, stream } = atStep();
  expect(node.invoker.streamOf(id)?.isInStep).toBe(true);

  node.invoker.endAfterStep(id, 1);
  expect(stream.isEnded).toBe(false);
  stream.send(proposal(1));
  expect([stream.isEnded, stream.isReset]).toEqual([true, false]);
  stream.send(suspension({ awaitingOn: { waitingCompletions: [1] } }));

  expect(kindsOf(node.events)).toEqual(["pin", "command", "run-completion", "suspend"]);
  expect(node.invoker.streamOf(id)).toBeUndefined();
});

test("is cut when the step outlasts the timeouts of the service", () => {
  const { node, id, stream } = atStep();

  node.invoker.endAfterStep(id, 1);
  node.pass(60_000 + 600_000 + 4_999);
  expect(stream.isReset).toBe(false);
  node.pass(1);

  expect(stream.isReset).toBe(true);
  expect(node.events.at(-1)).toMatchObject({ kind: "fail-attempt" });
});

test("is over already if it waits for its next try", () => {
  const { node, id, stream } = atStep();
  stream.send(error({ code: 500 }));
  node.invoker.attemptFailureRecorded(id, 1);

  node.invoker.endAfterStep(id, 1);
  node.pass(100_000);

  expect(node.events.at(-1)).toEqual(ASKED_FOR);
  expect(node.streams).toHaveLength(1);
  expect(node.invoker.status(id)).toBeUndefined();
});

test("is left alone if it is a later one", () => {
  const { node, id, stream } = atStep();

  node.invoker.endAfterStep(id, 0);

  expect(stream.isEnded).toBe(false);
});

/** A node whose handler is outside steps when the operator pauses it. */
function beforeStep() {
  const node = new FakeNode();
  const id = node.invoke(SERVICE);
  const { stream } = node;
  stream.head();
  node.invoker.endAfterStep(id, 1);
  node.pass(4_999);
  expect(node.events).not.toContainEqual(ASKED_FOR);
  return { node, stream };
}

test("waits for a step that starts within five seconds", () => {
  const { node, stream } = beforeStep();

  stream.send(run(1));
  node.pass(30_000);
  stream.send(proposal(1), suspension({ awaitingOn: { waitingCompletions: [1] } }));

  expect(kindsOf(node.events)).toEqual(["pin", "command", "run-completion", "suspend"]);
});

test("is abandoned after five seconds if it hangs outside steps", () => {
  const { node } = beforeStep();

  node.pass(1);

  expect(node.events.at(-1)).toEqual(ASKED_FOR);
});

test("reports nothing more once it has suspended outside steps", () => {
  const { node, stream } = beforeStep();

  stream.send(sleep(1), suspension({ awaitingOn: { waitingCompletions: [1] } }));
  node.pass(30_000);

  expect(node.events.at(-1)).toMatchObject({ kind: "suspend" });
});

test("is at work until it has suspended, though its handler says that it waits", () => {
  const node = new FakeNode();
  const id = node.invoke(SERVICE);
  node.stream.head();
  expect(node.invoker.atWork(false)).toHaveLength(1);
  node.stream.send(awaiting(17));
  expect(node.invoker.atWork(false)).toEqual([]);

  node.invoker.endAfterStep(id, 1);

  expect(node.invoker.atWork(false)).toMatchObject([{ invocationId: id }]);
});
