/** No attempt starts while the one before it may still run. */
import { setImmediate as turn } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { type InvocationTarget, serviceInstanceKeyOf } from "#core/model/index";
import type { TransportErrorCode } from "#runtime/invoker/transport/transport";
import { FakeNode, OBJECT, SERVICE } from "../fake-node.ts";
import { awaiting, error, proposal, run, sleep, suspension } from "../messages.ts";
import { kindsOf } from "../observations.ts";

/** A node on which a handler runs. */
function running(target: InvocationTarget = SERVICE) {
  const node = new FakeNode();
  const id = node.invoke(target);
  node.stream.head();
  return { node, id, first: node.stream };
}

describe("an invocation that is handed over again", () => {
  test("starts when the response of the attempt before it has ended", () => {
    const { node, id, first } = running();
    node.invoker.abort(id);
    node.handOver(id, 2);
    node.pass(1000);
    expect(node.streams).toHaveLength(1);
    expect(node.invoker.status(id)).toMatchObject({ phase: "ready" });

    first.end();

    expect(node.streams).toHaveLength(2);
  });

  test("starts after the time that is left to a handler", () => {
    const { node, id, first } = running();
    node.handOver(id, 2);
    node.pass(4999);
    expect(node.streams).toHaveLength(1);

    node.pass(1);

    expect(first.isReset).toBe(true);
    expect(node.streams).toHaveLength(2);
  });

  test("starts at once if the handler was never reached", () => {
    const node = new FakeNode();
    const id = node.invoke();
    node.invoker.abort(id);

    node.handOver(id, 2);

    expect(node.streams[0]?.isReset).toBe(true);
    expect(node.streams).toHaveLength(2);
  });

  test("does not start if it was ended while it waited", () => {
    const { node, id, first } = running();
    node.handOver(id, 2);
    node.invoker.abort(id);

    first.end();

    expect(node.streams).toHaveLength(1);
  });
});

describe("the next invocation of a key", () => {
  test("starts when the handler of an ended one is gone", () => {
    const { node, id, first } = running(OBJECT);
    node.invoker.abort(id);
    node.invoke(OBJECT);
    expect(node.streams).toHaveLength(1);

    first.end();

    expect(node.streams).toHaveLength(2);
  });

  test.each<[string, InvocationTarget]>([
    ["another key", { ...OBJECT, key: "other" }],
    ["a shared handler", { ...OBJECT, handlerType: "shared" }],
  ])("%s does not wait", (_name, target) => {
    const { node, id } = running(OBJECT);
    expect(serviceInstanceKeyOf(OBJECT)).toContain("k/1");
    node.invoker.abort(id);

    node.invoke(target);

    expect(node.streams).toHaveLength(2);
  });
});

describe("after a lost connection", () => {
  /** Streams that were opened until a moment after the failure. */
  function streamsAfter(
    { code, isBroken = false }: { code: TransportErrorCode; isBroken?: boolean },
    { waitMs, messages }: { waitMs: number; messages: Uint8Array[] },
  ): number {
    const { node, id, first } = running();
    first.send(...messages);
    first.fail(code, isBroken ? new Error("read ECONNRESET") : undefined);
    node.invoker.attemptFailureRecorded(id, 1);
    node.pass(waitMs);
    return node.streams.length;
  }

  test("a handler that was at a step gets the time to end it", () => {
    const broken = { code: "CONNECTION_LOST", isBroken: true } as const;
    const silent = { code: "KEEP_ALIVE_TIMEOUT" } as const;
    const messages = [run(1)];

    expect(streamsAfter(broken, { waitMs: 4999, messages })).toBe(1);
    expect(streamsAfter(broken, { waitMs: 5000, messages })).toBe(2);
    expect(streamsAfter(silent, { waitMs: 4999, messages })).toBe(1);
  });

  test.each([
    ["the step was over", { code: "CONNECTION_LOST", isBroken: true }, [run(1), proposal(1)]],
    ["there was no step", { code: "CONNECTION_LOST", isBroken: true }, [sleep(1)]],
    ["the peer has closed the connection", { code: "CONNECTION_LOST" }, [run(1)]],
    ["the peer has reset the stream", { code: "STREAM_RESET" }, [run(1)]],
  ] as const)("the retry is as usual if %s", (_name, failure, messages) => {
    expect(streamsAfter(failure, { waitMs: 100, messages: [...messages] })).toBe(2);
  });

  test("a handler that reports its own failure is over", () => {
    const { node, id, first } = running();
    first.send(run(1), error({ code: 500 }));
    node.invoker.attemptFailureRecorded(id, 1);

    node.pass(100);

    expect(node.streams).toHaveLength(2);
  });
});

test("an attempt that was cut after its timeouts has had its time", () => {
  const { node, id, first } = running();
  node.schema.options = { ...node.schema.options, inactivityTimeoutMs: 100, abortTimeoutMs: 100 };
  first.end();
  node.invoker.attemptFailureRecorded(id, 1);
  node.pass(100);
  node.stream.head();
  node.stream.send(run(1));
  node.pass(100 + 100 + 5000);
  expect(node.stream.isReset).toBe(true);
  node.invoker.attemptFailureRecorded(id, 1);

  node.pass(200);

  expect(node.streams).toHaveLength(3);
});

test("a step that ends in the time that is left to it counts", () => {
  const node = new FakeNode();
  node.schema.options = { ...node.schema.options, inactivityTimeoutMs: 100, abortTimeoutMs: 100 };
  node.invoke();
  node.stream.head();
  node.stream.send(run(1));
  node.pass(1000);

  node.stream.send(proposal(1));

  expect(node.events.at(-1)).toMatchObject({ kind: "run-completion", completionId: 1 });
  expect(node.stream.isReset).toBe(false);
});

describe("before a stop", () => {
  test("handlers at work are asked to suspend, and what they finish is kept", async () => {
    const { node, id, first } = running();
    first.send(run(1));
    const over = node.invoker.windDown();
    expect(first.isEnded).toBe(false);
    expect(node.invoker.busyHandlers(node.partitionId)).toEqual([id]);

    first.send(proposal(1));
    expect(first.isEnded).toBe(true);
    first.send(suspension({ awaitingOn: { waitingCompletions: [1] } }));
    node.pass(10);
    await over;

    expect(kindsOf(node.events)).toEqual(["pin", "command", "run-completion", "suspend"]);
  });

  test("those that wait suspend too, since they could wake and start a step", async () => {
    const { node, first } = running();
    first.send(awaiting(17));
    expect(node.invoker.busyHandlers(node.partitionId)).toEqual([]);

    const over = node.invoker.windDown();
    await turn();
    expect(first.isEnded).toBe(true);
    first.send(suspension({ awaitingOn: { waitingCompletions: [17] } }));
    node.pass(10);
    await over;

    expect(node.events.at(-1)).toMatchObject({ kind: "suspend" });
  });

  test.each([
    ["has never run", undefined, 10_000, true],
    ["has never run, late in the stop", undefined, 40_000, false],
    ["was fast, late in the stop", 10, 40_000, true],
    ["was slow an hour ago", 5_000, 10_000, false],
  ])("a handler that %s", (_, tookMs, afterMs, starts) => {
    const node = new FakeNode();
    if (tookMs !== undefined) {
      node.invoke();
      node.stream.head();
      node.pass(tookMs);
      node.stream.send(suspension({ awaitingOn: { waitingCompletions: [1] } }));
    }
    node.pass(3_600_000);
    const { length } = node.streams;

    void node.invoker.windDown(55_000, () => new Promise(() => undefined));
    node.pass(afterMs);
    node.invoke();

    expect(node.streams.length > length).toBe(starts);
  });

  test("a handler that goes on is given up after a while", async () => {
    const { node, first } = running();
    const over = node.invoker.windDown();
    for (let i = 0; i < 500; i++) {
      node.pass(10);
      await Promise.resolve();
    }

    await over;

    expect(first.isReset).toBe(false);
  });
});
