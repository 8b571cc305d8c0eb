/** Handlers that only wait make room for others. */
import { describe, expect, test } from "vitest";
import { encodeSignal, NOTIFICATION_TYPES } from "#core/model/index";
import { entryOf, FakeNode, type FakeStream, SERVICE } from "../fake-node.ts";
import { awaiting, run, sleep, suspension } from "../messages.ts";

const SUSPENSION = suspension({ awaitingOn: { waitingSignals: [17] } });

/** A node with `count` handlers that say that they wait, each 10 ms longer than the next. */
function waitingNode(count: number, slotCount = count): FakeNode {
  const node = new FakeNode({ limits: { concurrentAttemptsMax: slotCount } });
  for (let i = 0; i < count; i++) {
    node.invoke();
    node.stream.head();
    node.stream.send(awaiting(17));
    node.pass(10);
  }
  return node;
}

function askedOf(node: FakeNode): number[] {
  return node.streams.flatMap(({ isEnded }, index) => (isEnded ? [index] : []));
}

describe("when somebody waits for a slot", () => {
  test("the handler that waits for longest is asked to suspend, and no other", () => {
    const node = waitingNode(5);
    node.pass(100);

    node.invoke();
    expect(askedOf(node)).toEqual([0]);
    node.pass(500);
    expect(askedOf(node)).toEqual([0]);
    (node.streams[0] as FakeStream).send(SUSPENSION);

    expect(node.streams).toHaveLength(6);
  });

  test("one that has only just begun to wait is left alone for a moment", () => {
    const node = waitingNode(1);
    node.invoke();
    expect(askedOf(node)).toEqual([]);

    node.pass(100);

    expect(askedOf(node)).toEqual([0]);
  });

  test("handlers that work are left alone", () => {
    const node = new FakeNode({ limits: { concurrentAttemptsMax: 3 } });
    for (const messages of [[run(1)], [awaiting(17), sleep(1)], [run(1), awaiting(17)]]) {
      node.invoke();
      node.stream.head();
      node.stream.send(...messages);
    }

    node.invoke();
    node.pass(1500);

    expect(askedOf(node)).toEqual([]);
  });

  test("one that was sent something counts as working", () => {
    const node = new FakeNode({ limits: { concurrentAttemptsMax: 1 } });
    const id = node.invoke();
    node.stream.head();
    node.stream.send(awaiting(17));
    node.pass(1000);
    const signal = encodeSignal(17, { kind: "void" });
    node.invoker.notify(id, 1, 1, entryOf(NOTIFICATION_TYPES.signal, signal, 1));

    node.invoke();
    node.pass(1500);

    expect(askedOf(node)).toEqual([]);
  });

  test("silence counts as waiting after a while, since not every SDK says so", () => {
    const node = new FakeNode({ limits: { concurrentAttemptsMax: 1 } });
    node.invoke();
    node.stream.head();
    node.stream.send(sleep(1));
    node.invoke();

    node.pass(2100);

    expect(askedOf(node)).toEqual([0]);
  });

  test("one that does not suspend keeps the whole time that it has", () => {
    const node = new FakeNode({ limits: { concurrentAttemptsMax: 1 } });
    const { inactivityTimeoutMs, abortTimeoutMs } = node.schema.options;
    node.invoke();
    node.stream.head();
    node.stream.send(awaiting(17));
    node.pass(1000);
    node.invoke();
    expect(askedOf(node)).toEqual([0]);

    node.pass(inactivityTimeoutMs + abortTimeoutMs - 1000);
    expect(node.stream.isReset).toBe(false);
    node.pass(5000);

    expect(node.streams[0]?.isReset).toBe(true);
  });
});

test("of many slots some are kept free before anybody waits for one", () => {
  const node = waitingNode(80);
  node.pass(100);

  expect(askedOf(node)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
});

test("streams that wait for a connection make others suspend, though there are slots", () => {
  const node = waitingNode(5, 100);
  node.pass(200);
  node.streamsQueued = 2;
  node.invoke();
  node.pass(100);

  expect(askedOf(node)).toEqual([0, 1]);
});

test("streams that wait beside free slots of a connection make others suspend only late", () => {
  const node = waitingNode(5, 100);
  node.streamsQueued = 1;
  node.hasFreeSlots = true;
  node.invoke();

  node.pass(1_500);
  expect(askedOf(node)).toEqual([]);
  node.pass(1_000);
  expect(askedOf(node)).toEqual([0]);
});

describe("a handler under a limit", () => {
  /** It waits for longest. One other handler waits too, and six are in a step. */
  function limitedNode(slotCount: number): FakeNode {
    const node = new FakeNode({ limits: { concurrentAttemptsMax: slotCount } });
    const invocationId = node.invoke();
    node.streams.length = 0;
    const grant = { index: 1, atMs: 0, askNumber: undefined, owesReport: false, backOffOn: [] };
    node.invoker.invoke(node, { invocationId, token: 2, target: SERVICE, grant });
    for (let i = 0; i < 8; i++) {
      if (i > 0) node.invoke();
      node.stream.head();
      node.stream.send(i < 2 ? awaiting(17) : run(1));
    }
    node.pass(200);
    return node;
  }

  test("suspends after the others, and only for an invocation that waits for a slot", () => {
    const node = limitedNode(8);
    node.invoke();
    expect(askedOf(node)).toEqual([1]);

    node.invoke();
    node.pass(100);

    expect(askedOf(node)).toEqual([0, 1]);
  });

  test("suspends for streams without a connection only after a long time", () => {
    const node = limitedNode(100);
    node.streamsQueued = 2;
    node.invoke();

    node.pass(4_000);
    expect(askedOf(node)).toEqual([1]);
    node.pass(2_000);
    expect(askedOf(node)).toEqual([0, 1]);
  });
});
