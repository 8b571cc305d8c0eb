// The invoker replays a journal of any length, and holds only a bounded part of all that it sends.
import { setImmediate as settle } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import {
  COMMAND_TYPES,
  encodeCompletion,
  encodeInput,
  type InvocationId,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import type { AttemptInput, LongJournal } from "#runtime/invoker/index";
import { DEPLOYMENT, entryOf, FakeNode, OTHER_DEPLOYMENT, SERVICE } from "./fake-node.ts";
import { END, output, proposal, run } from "./messages.ts";

const MEBIBYTE = 2 ** 20;
const MINUTE_MS = 60_000;
const FRAME_HEADER_BYTES = 8;

const input = (bytes = 1) =>
  entryOf(COMMAND_TYPES.input, encodeInput([], new Uint8Array(bytes)), 1);
const step = (id: number) => entryOf(COMMAND_TYPES.run, run(id).slice(FRAME_HEADER_BYTES), 1);

function result(id: number, bytes = 1): JournalEntry {
  const success = { kind: "success", value: new Uint8Array(bytes) } as const;
  return entryOf(NOTIFICATION_TYPES.run, encodeCompletion(NOTIFICATION_TYPES.run, id, success), 1);
}

/** Three pieces; the second step has no result. */
const PIECES = [
  [input(), step(1)],
  [result(1), step(2)],
  [step(3), result(3)],
];

function longJournal(overrides: Partial<LongJournal> = {}, deploymentId = DEPLOYMENT) {
  const journal = {
    readCount: 0,
    entries: [],
    pinnedDeploymentId: deploymentId,
    long: {
      length: PIECES.flat().length,
      commandCount: 4,
      output: undefined,
      bytes: 30 * MEBIBYTE,
      lastEntryAtMs: 1,
      async *pieces() {
        for (const piece of PIECES) {
          journal.readCount++;
          yield await Promise.resolve(piece);
        }
      },
      ...overrides,
    },
  } satisfies Partial<AttemptInput> & { readCount: number };
  return journal;
}

function stalledNode(memoryBytesMax = 1536 * MEBIBYTE): FakeNode {
  const node = new FakeNode({ limits: { memoryBytesMax } });
  node.stallsStreams = true;
  return node;
}

async function readAll({ streams }: FakeNode, index: number): Promise<void> {
  for (const _ of PIECES) {
    await settle();
    streams[index]?.drain();
  }
  await settle();
}

const heldBytes = ({ invoker }: FakeNode) => invoker.statistics().heldBytes;

describe("a long journal", () => {
  test("is read as the deployment reads it, and later messages follow it", async () => {
    const node = stalledNode();
    const journal = longJournal();
    const id = node.invoke(SERVICE, journal);
    node.invoker.notify(id, 1, 6, result(9));
    node.invoker.endAfterStep(id, 1);
    await settle();
    expect([journal.readCount, node.stream.sent.length, node.stream.isEnded]).toEqual([
      1,
      3,
      false,
    ]);
    expect(heldBytes(node)).toBe(30 * MEBIBYTE);

    await readAll(node, 0);

    const bodies = [...PIECES.flat(), result(9)].map(({ body }) => Buffer.from(body));
    expect(node.stream.sent.slice(1).map(({ body }) => Buffer.from(body))).toEqual(bodies);
    expect([node.stream.isEnded, heldBytes(node)]).toEqual([true, 0]);
  });

  test("is not replayed in vain to a worker that leaves", async () => {
    const node = stalledNode();
    node.invoke(SERVICE, longJournal());
    await settle();
    node.stream.leave();
    node.pass(10_000);

    await readAll(node, 0);
    node.stream.head();
    node.pass(2_000);

    expect(node.stream.isEnded).toBe(false);
    node.stream.send(proposal(2));
    expect(node.stream.isEnded).toBe(true);
  });

  test("has its unfinished steps once its last piece is written", async () => {
    const node = stalledNode();
    const id = node.invoke(SERVICE, longJournal());
    await settle();
    expect(node.invoker.streamOf(id)?.isInStep).toBe(false);
    await readAll(node, 0);
    expect(node.invoker.streamOf(id)?.isInStep).toBe(true);
  });

  test("starts the inactivity timeout after its last piece", async () => {
    const node = stalledNode();
    node.invoke(SERVICE, longJournal());
    await settle();
    node.pass(5 * MINUTE_MS);
    await readAll(node, 0);

    // The second step has no result, so the request stays open for the abort timeout too.
    node.pass(11 * MINUTE_MS - 1);
    expect([node.stream.isEnded, node.events]).toEqual([false, []]);
    node.pass(1);
    expect(node.stream.isEnded).toBe(true);
  });

  test.each([
    ["the deployment stops reading", "RT0001"],
    ["the disk fails", "RT0006"],
    ["the connection breaks", "RT0010"],
    ["a queue of the node is full", "RT0006"],
    ["its invocation is killed", undefined],
  ])("frees its memory, and is not read further, if %s", async (reason, code) => {
    const node = stalledNode();
    const failing = {
      async *pieces() {
        yield await Promise.reject(new Error("disk"));
      },
    };
    const journal = longJournal(reason === "the disk fails" ? failing : {});
    const id = node.invoke(SERVICE, journal);
    node.stream.head();
    await settle();

    if (reason === "the deployment stops reading") node.pass(11 * MINUTE_MS);
    if (reason === "the connection breaks") node.stream.fail("CONNECTION_LOST");
    if (reason === "a queue of the node is full") node.stream.fail("SEND_QUEUE_FULL");
    if (reason === "its invocation is killed") node.invoker.abort(id);
    await readAll(node, 0);

    expect(node.invoker.status(id)?.lastFailure?.documentedCode).toBe(code);
    expect([heldBytes(node), node.stream.sent.length <= 3]).toEqual([0, true]);
    expect(node.stream.isReset).toBe(!/connection|queue/.test(reason));
  });

  test("waits for others of its deployment; short ones and other deployments do not", async () => {
    const node = stalledNode();
    node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
    const ids = [1, 2, 3, 4].map(() => node.invoke(SERVICE, longJournal()));
    expect(node.streams).toHaveLength(2);
    node.invoke();
    node.invoke(SERVICE, longJournal({ bytes: 900 * MEBIBYTE }, OTHER_DEPLOYMENT));
    expect(node.streams).toHaveLength(4);

    node.invoker.abort(ids[2] ?? node.invoke());
    await readAll(node, 0);

    expect(node.streams).toHaveLength(5);
    expect(node.stream.request.headers.flat()).toContain(ids[3]);
  });
});

describe("short journals", () => {
  test("wait while a deployment leaves too much unread, and other deployments go on", async () => {
    const node = stalledNode(16 * MEBIBYTE);
    for (let count = 0; count < 100; count++) node.invoke(SERVICE, { entries: [input(200_000)] });
    expect(node.streams).toHaveLength(11);
    node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
    node.schema.latest = OTHER_DEPLOYMENT;
    node.invoke();
    expect(node.streams).toHaveLength(12);

    let mostBytes = 0;
    for (const stream of node.streams) {
      stream.drain();
      stream.head();
      stream.send(output(), END);
      await settle();
      mostBytes = Math.max(mostBytes, heldBytes(node));
    }

    expect([node.reports.length, heldBytes(node)]).toEqual([101, 0]);
    expect(mostBytes).toBeLessThan(3 * MEBIBYTE);
  });

  test.each(["short", "long"])(
    "stop counting, like %s ones, once sent in silence",
    async (kind) => {
      const node = stalledNode();
      node.invoke(SERVICE, kind === "long" ? longJournal() : { entries: [input(50_000)] });
      for (const _ of PIECES.slice(1)) {
        await settle();
        if (kind === "long") node.stream.drain();
      }
      node.stream.side.bufferedBytes += 100_000;
      await settle();
      node.pass(1_000);
      expect(heldBytes(node)).toBeGreaterThan(0);

      node.stream.side.bufferedBytes = 0;
      node.pass(100);

      expect(heldBytes(node)).toBe(0);
    },
  );

  test("that wait are not overtaken by later ones", async () => {
    const node = stalledNode(16 * MEBIBYTE);
    Object.assign(node, { isStartCached: () => true });
    const invoke = () => node.invoke(SERVICE, { entries: [input(200_000)] });
    const ids = Array.from({ length: 12 }, invoke);
    for (let index = 0; index < 30; index++) {
      node.streams[index]?.drain();
      await settle();
      ids.push(invoke());
    }

    const started = node.streams.map(({ request }) => request.headers[0]?.[1]);
    expect(started.slice(0, 20)).toEqual(ids.slice(0, 20));
  });

  test("are read from the disk a few at a time", async () => {
    const node = new FakeNode({ limits: { memoryBytesMax: 32 * MEBIBYTE } });
    const reads: (() => void)[] = [];
    node.readInput = (id) =>
      new Promise((resolve) => reads.push(() => resolve(node.inputs.get(id) as AttemptInput)));
    for (let count = 0; count < 100; count++) node.invoke();

    while (reads.length > 0) {
      expect(reads).toHaveLength(4);
      for (const finish of reads.splice(0)) finish();
      await settle();
    }

    expect([node.streams.length, heldBytes(node)]).toEqual([100, 0]);
  });
});

test.each([
  ["short", () => ({ entries: [input(200_000)] })],
  ["long", () => ({ ...longJournal(), pinnedDeploymentId: undefined })],
])("%s journals that one side of a release leaves unread block only that side", async (_, of) => {
  const node = stalledNode(16 * MEBIBYTE);
  node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
  const history = [{ atMs: 0, percent: 50 }];
  const release = { deploymentId: OTHER_DEPLOYMENT, history, services: ["Svc"] };
  Object.assign(node.schema, { splitOf: () => ({ oldId: DEPLOYMENT, release }) });
  const sideOf = ({ request }: FakeNode["stream"]) =>
    node.invoker.status(request.headers[0]?.[1] as InvocationId)?.lastAttemptDeploymentId;

  for (let count = 0; count < 100; count++) node.invoke(SERVICE, of());
  for (const [index, stream] of node.streams.entries()) {
    if (sideOf(stream) === DEPLOYMENT) await readAll(node, index);
  }

  const sides = Map.groupBy(node.streams, sideOf);
  expect(sides.get(DEPLOYMENT)?.length).toBeGreaterThan(35);
  expect(sides.get(OTHER_DEPLOYMENT)?.length).toBeLessThan(12);
});

test("a handler is asked to suspend instead of getting more results than fit", () => {
  const node = stalledNode(16 * MEBIBYTE);
  const id = node.invoke();
  for (let index = 1; index <= 10; index++)
    node.invoker.notify(id, 1, index, result(index, 900_000));

  expect([node.stream.sent.length, node.stream.isEnded, node.events]).toEqual([5, true, []]);
});

test("after a stall, the rest of a long journal waits until the leader is confirmed", async () => {
  let stalls = 0;
  const node = new FakeNode({ countStalls: () => stalls });
  const confirmation = Promise.withResolvers<void>();
  Object.assign(node, { confirm: () => confirmation.promise });
  node.invoke(SERVICE, longJournal());

  stalls++;
  await settle();
  expect(node.stream.sent).toHaveLength(1);
  confirmation.resolve();

  await expect.poll(() => node.stream.sent.length).toBe(1 + PIECES.flat().length);
});
