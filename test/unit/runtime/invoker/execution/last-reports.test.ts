/** What an invocation shows between the end of its attempt and the record that says so. */
import { expect, test } from "vitest";
import { FakeNode, SERVICE } from "../fake-node.ts";
import { awaiting, END, error, output, run, suspension } from "../messages.ts";

const SIGNAL = 17;
const SUSPENSION = suspension({ awaitingOn: { waitingSignals: [SIGNAL] } });

function running() {
  const node = new FakeNode({ countsAppliedReports: true });
  const id = node.invoke(SERVICE);
  node.stream.head();
  const shown = () => [...node.invoker.attempts()].map((attempt) => attempt.status());
  return { node, id, shown };
}

test("a handler that waits shows the same until its suspension is applied", () => {
  const { node, id, shown } = running();
  node.stream.send(awaiting(SIGNAL));
  const waiting = node.invoker.status(id);
  expect(waiting).toMatchObject({ phase: "running", lastAwaitingOn: expect.anything() });

  node.stream.send(SUSPENSION);

  expect([node.invoker.status(id), ...shown()]).toEqual([waiting, waiting]);
  expect(node.invoker.statistics().invocations).toBe(0);
  for (const _ of node.reports) node.invoker.reportApplied(id, 1);
  expect([node.invoker.status(id), ...shown()]).toEqual([undefined]);
});

test("a handler that has ended runs until the last of its reports is applied", () => {
  const { node, id } = running();
  node.stream.send(run(1));
  node.invoker.reportApplied(id, 1);
  node.stream.send(output());
  node.stream.send(END);

  const phases = node.reports.slice(1).map(() => {
    node.invoker.reportApplied(id, 1);
    return node.invoker.status(id)?.phase;
  });

  expect(phases).toEqual(["running", undefined]);
});

test("one that is paused between two attempts fails until the pause is applied", () => {
  const { node, id, shown } = running();
  node.stream.send(error({ code: 500 }));
  node.invoker.attemptFailureRecorded(id, 1);
  node.invoker.reportApplied(id, 1);

  node.invoker.endAfterStep(id, 1);

  expect(shown()).toMatchObject([{ phase: "backing-off", isFailing: true }]);
  node.invoker.reportApplied(id, 1);
  expect(shown()).toEqual([]);
});

test("one that is resumed at once shows its new attempt alone", () => {
  const { node, id, shown } = running();
  node.stream.send(awaiting(SIGNAL), SUSPENSION);

  node.handOver(id, 2);

  expect(shown().map(({ lastAwaitingOn }) => lastAwaitingOn)).toEqual([undefined]);
  node.invoker.reportApplied(id, 1);
  expect(shown()).toHaveLength(1);
});

test("nothing is left of a partition that has lost its leadership", () => {
  const { node, shown } = running();
  node.stream.send(output(), END);

  node.invoker.abortAll(node);

  expect(shown()).toEqual([]);
});
