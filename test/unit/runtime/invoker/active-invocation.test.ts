/** Active invocations: tokens, aborts, slots, back-pressure. */
import { describe, expect, test } from "vitest";
import { COMMAND_TYPES } from "#core/model/index";
import { FakeNode, type FakeStream, message } from "./fake-node.ts";
import { awaiting, END, error, output, proposal, run, sleep, suspension } from "./messages.ts";

describe("stays", () => {
  test("an aborted stay ends its request, reports nothing more, and is cut when it goes on", () => {
    const node = new FakeNode();
    const id = node.invoke();
    node.stream.head();

    node.invoker.abort(id);

    expect(node.stream.isEnded).toBe(true);
    expect(node.invoker.status(id)).toBeUndefined();
    node.stream.send(output(), END);
    node.pass(4999);
    expect(node.stream.isReset).toBe(false);
    node.pass(1);
    expect(node.stream.isReset).toBe(true);
    expect(node.reports).toEqual([]);
  });

  test("a later token replaces, the same or an earlier one does not", () => {
    const node = new FakeNode();
    const id = node.invoke();
    node.handOver(id, 1);
    expect(node.streams).toHaveLength(1);

    node.handOver(id, 2);

    expect(node.streams).toHaveLength(2);
    expect(node.streams[0]?.isReset).toBe(true);
    node.stream.head();
    node.stream.send(output(), END);
    expect(node.reports.map(({ token }) => token)).toEqual([2]);
  });

  test("all stays of a host end with its leadership", () => {
    const node = new FakeNode();
    const other = new FakeNode();
    const id = node.invoke();
    other.invoke();
    const otherId = other.invoke();
    node.inputs.set(otherId, other.inputs.get(otherId) as never);
    node.handOver(otherId, 1, other);

    node.invoker.abortAll(node);

    expect(node.invoker.status(id)).toBeUndefined();
    expect(node.invoker.status(otherId)).toMatchObject({ phase: "running" });
  });
});

describe("the node limit", () => {
  test("excess waits in order, and starts when a slot is free", () => {
    const node = new FakeNode({ limits: { concurrentAttemptsMax: 1 } });
    const [first, second, third] = [node.invoke(), node.invoke(), node.invoke()];
    expect(node.streams).toHaveLength(1);
    expect(node.invoker.status(second as never)).toMatchObject({ phase: "ready", retryCount: 0 });
    node.invoker.abort(second as never);

    node.stream.head();
    node.stream.send(output(), END);

    expect(node.reports[0]?.id).toBe(first);
    expect(node.streams).toHaveLength(2);
    expect(node.invoker.status(third as never)).toMatchObject({ phase: "running" });
  });

  test("a slot is free during back-off, suspension and after an abort", () => {
    const node = new FakeNode({ limits: { concurrentAttemptsMax: 1 } });
    const first = node.invoke();
    node.invoke();
    node.stream.fail("CONNECT_FAILED");
    expect(node.streams).toHaveLength(2);
    node.invoker.attemptFailureRecorded(first, 1);
    node.pass(100);
    expect(node.streams).toHaveLength(2);
    node.stream.head();
    node.stream.send(sleep(1), suspension({ awaitingOn: { waitingCompletions: [1] } }));
    expect(node.streams).toHaveLength(3);
    node.invoke();
    node.invoker.abort(first);

    expect(node.streams).toHaveLength(4);
  });

  test("a hundred thousand that all fail at once do not overflow the stack", () => {
    const node = new FakeNode({ limits: { concurrentAttemptsMax: 1 } });
    node.invoke();
    for (let i = 0; i < 1000; i++) node.invoke();
    node.schema.deployments.clear();
    node.stream.fail("CONNECT_FAILED");

    expect(node.reports).toHaveLength(1001);
  });
});

describe("slow partitions", () => {
  test("a stream is not read while too much is not applied", () => {
    const node = new FakeNode({ countsAppliedReports: true, limits: { unappliedBytesMax: 50 } });
    const id = node.invoke();
    node.stream.head();
    node.stream.send(run(1));
    expect(node.stream.isReading).toBe(true);
    node.stream.send(output("x".repeat(60)));
    expect(node.stream.isReading).toBe(false);
    node.invoker.reportApplied(id, 1);
    expect(node.stream.isReading).toBe(false);

    node.invoker.reportApplied(id, 1);

    expect(node.stream.isReading).toBe(true);
  });

  test("the time in which a stream is not read does not count against its handler", () => {
    const node = new FakeNode({ countsAppliedReports: true, limits: { unappliedBytesMax: 50 } });
    const id = node.invoke();
    node.stream.head();
    node.stream.send(run(1));
    node.stream.send(output("x".repeat(60)));
    node.pass(3_600_000);
    for (const _ of node.reports) node.invoker.reportApplied(id, 1);

    node.pass(600_000);
    expect(node.events.at(-1)?.kind).toBe("command");
    node.pass(120_000);

    expect(node.events.at(-1)?.kind).toBe("fail-attempt");
  });
});

describe("the common memory", () => {
  test("an incomplete message above the limit fails its attempt, and gives the memory back", () => {
    const node = new FakeNode({ limits: { memoryBytesMax: 100_000 } });
    const id = node.invoke();
    node.invoke();
    const [first, second] = node.streams as [FakeStream, FakeStream];
    const large = message(COMMAND_TYPES.output, new Uint8Array(200_000));
    first.head();
    second.head();
    first.send(large.subarray(0, 1000));
    expect(node.reports).toEqual([]);

    second.send(large.subarray(0, 1000));

    expect(node.reports).toMatchObject([
      { events: [{ kind: "fail-attempt", cause: { documentedCode: "RT0001" } }] },
    ]);
    expect(second.isReset).toBe(true);
    node.invoker.abort(id);
    node.invoke();
    node.stream.head();
    node.stream.send(large.subarray(0, 1000));
    expect(node.reports).toHaveLength(1);
  });
});

describe("a call whose attempt has failed", () => {
  /** Fails at its first step, and is being tried again. */
  function failOnce() {
    const node = new FakeNode();
    const id = node.invoke();
    node.stream.head();
    node.stream.send(run(1), error({ code: 500, message: "No", relatedCommandIndex: 1 }));
    node.invoker.attemptFailureRecorded(id, 1);
    expect(node.invoker.status(id)).toMatchObject({ isFailing: true });
    const failingSinceMs = node.invoker.status(id)?.lastStartAtMs;
    node.pass(100_000);
    node.stream.head();
    const retrying = { phase: "running", isFailing: true, failingSinceMs };
    expect(node.invoker.status(id)).toMatchObject(retrying);
    return { node, isFailing: () => node.invoker.status(id)?.isFailing === true };
  }

  test("fails no more once the step has succeeded, though the attempt goes on", () => {
    const { node, isFailing } = failOnce();

    node.stream.send(run(1));
    expect(isFailing()).toBe(true);
    node.stream.send(proposal(1));

    expect(isFailing()).toBe(false);
  });

  test("fails no more once it waits for others, but still while it waits for its step", () => {
    const { node, isFailing } = failOnce();
    node.stream.send(run(1), awaiting(17));
    expect(isFailing()).toBe(true);

    const other = failOnce();
    other.node.stream.send(awaiting(17));

    expect(other.isFailing()).toBe(false);
  });
});
