/**
 * Counts the bytes that three nodes spend together on each byte of a large payload. A budget may be
 * lowered, but never raised. `call-budgets.test.ts` has the budgets of small calls.
 */
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { type Call, Chat, documentCall } from "#fixtures/real-work/calls";
import { jsonPayloads, PAYLOAD_BYTES } from "#fixtures/real-work/payloads";
import { readWrittenBytes } from "../../bench/counts.ts";
import { Deployment } from "../../bench/helpers.ts";
import { watchPeerBytes } from "../../bench/peer-bytes.ts";
import { TestCluster } from "../../faults/failover/cluster.ts";
import { until } from "../../faults/harness.ts";

/** `store` is what the nodes hand to RocksDB, without its own log and its compactions. */
const BUDGETS = {
  chat: { buffers: 17, peers: 2, log: 2.9, store: 4.3 },
  document: { buffers: 10.5, peers: 0.9, log: 1.35, store: 1.35 },
};
const CHATS = 12;
const DOCUMENTS = 3;
/**
 * One good round counts. A node that is busier than its peers forwards a document, which adds a
 * sixth to `peers`. A node may also write its code cache or start a log segment meanwhile.
 */
const ROUNDS_MAX = 4;
/** A node stores the rows of its last calls within this time. */
const FLUSH_MS = 600;
const BUFFER_COUNTER = new URL("../../fixtures/buffer-counter.js", import.meta.url);

type Costs = typeof BUDGETS.chat;

const payloads = jsonPayloads(1);
const chats = Array.from({ length: CHATS }, (_, key) => new Chat(payloads, String(key)));
const opened = new AsyncDisposableStack();
let cluster: TestCluster;

beforeAll(async () => {
  const environment = { NODE_OPTIONS: `--import=${BUFFER_COUNTER}` };
  cluster = opened.use(await TestCluster.ofThree({ partitionCount: 3, environment }));
  const [port] = await findFreePorts(1);
  opened.adopt(await Deployment.start("real-work", port as number), (each) => each.stop());
  await cluster.spreadLeaders();
  await cluster.register(`http://127.0.0.1:${port}`);
  // The count starts early, since a sweep that is already running would make it too low.
  await takeBufferBytes();
  // The first calls load the histories, and allocate the buffers that a node keeps.
  await run([...chatTurns(), ...documents()]);
});

afterAll(() => opened.disposeAsync());

/** Each chat has one turn, so that the time of a flush cannot merge two writes. */
function chatTurns(): Call[] {
  return chats.map((chat) => chat.nextCall());
}

function documents(): Call[] {
  return Array.from({ length: DOCUMENTS }, () => documentCall(payloads));
}

/** Sends one call at a time to the nodes in turn, and waits until they have stored everything. */
async function run(calls: readonly Call[]): Promise<void> {
  const headers = { "content-type": payloads.contentType };
  for (const [index, { path, body, findError }] of calls.entries()) {
    const ingress = cluster.nodes[index % cluster.nodes.length]?.process.ingress;
    const answer = await fetch(`${ingress}${path}`, { method: "POST", headers, body });
    const result = await answer.text();
    expect(answer.status, result).toBe(200);
    expect(findError(result)).toBeUndefined();
  }
  let stored = Number.NaN;
  const findWrites = async () => {
    const before = stored;
    stored = (await writtenBytes()).store;
    return stored !== before && "the nodes still write to their stores";
  };
  await until(findWrites, { pauseMs: FLUSH_MS });
}

function writtenBytes() {
  return readWrittenBytes(cluster.nodes.map(({ addresses }) => addresses.node));
}

/** Returns the bytes of the buffers that the nodes have allocated since the last call. */
async function takeBufferBytes(): Promise<number> {
  let bytes = 0;
  for (const { process } of cluster.nodes) {
    bytes += Number(await text(connect(join(process.folder, `buffers-${process.pid}.sock`))));
  }
  return bytes;
}

async function costsOf(calls: readonly Call[], bytesPerCall: number): Promise<Costs> {
  const before = await writtenBytes();
  const peerBytes = watchPeerBytes(cluster);
  await takeBufferBytes();
  await run(calls);
  const buffers = await takeBufferBytes();
  const after = await writtenBytes();
  const perByte = (bytes: number) => Number((bytes / calls.length / bytesPerCall).toFixed(2));
  return {
    buffers: perByte(buffers),
    peers: perByte(peerBytes()),
    log: perByte(after.log - before.log),
    store: perByte(after.store - before.store),
  };
}

async function expectWithin(budgets: Costs, measure: () => Promise<Costs>): Promise<void> {
  const names = Object.keys(budgets) as (keyof Costs)[];
  let costs = await measure();
  const isOver = () => names.some((name) => costs[name] > budgets[name]);
  for (let round = 1; round < ROUNDS_MAX && isOver(); round++) costs = await measure();
  for (const name of names) {
    const message = `${name} of ${JSON.stringify(costs)}`;
    expect.soft(costs[name], message).toBeLessThanOrEqual(budgets[name]);
    // No codec leaves so little of these payloads, so the count would have missed them.
    expect.soft(costs[name], message).toBeGreaterThan(0.1);
  }
}

test("a chat keeps to its budgets for each byte of question, reply and history", async () => {
  const { question, reply, history } = PAYLOAD_BYTES;
  await expectWithin(BUDGETS.chat, () => costsOf(chatTurns(), question + reply + history));
});

test("a document keeps to its budgets for each byte of its input and its step", async () => {
  await expectWithin(BUDGETS.document, () => costsOf(documents(), 2 * PAYLOAD_BYTES.document));
});
