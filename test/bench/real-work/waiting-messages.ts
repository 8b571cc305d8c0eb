/** Measures how a node grows while its messages wait for a partition without a leader. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "#fixtures/node-process";
import type { ClusterNode, TestCluster } from "../../faults/failover/cluster.ts";
import { until } from "../../faults/harness.ts";
import type { Mailing } from "../deployment/real-work.ts";
import type { Options } from "../options.ts";
import { peakBytes, residentBytes } from "../process-usage.ts";
import { locateObject } from "../stored-state.ts";
import { RealWorkBench } from "./rounds.ts";

const CALLS = 200;
const MESSAGES_PER_CALL = 20;
const MESSAGE_BYTES = 104_000;
const REST_MS = 3_000;
const SENDING_NODE = 0;
const RECEIVING_NODE = 2;
const KEYS_MAX = 1_000;

/** Reports the figures. Throws unless all messages arrive in the end, intact and in order. */
export async function measureWaitingMessages(
  { portBase, scaleDivisor }: Options,
  report: (what: string, value: string) => void,
): Promise<void> {
  const total = Math.ceil(CALLS / scaleDivisor) * MESSAGES_PER_CALL;
  await using bench = await RealWorkBench.start(portBase);
  const cluster = await bench.add("stet", { target: "stet", nodeCount: 3, isUnreplicated: true });
  const { process: node } = cluster.nodes[SENDING_NODE] as ClusterNode;
  const from = await findKeyLedBy(cluster, SENDING_NODE);
  const to = await findKeyLedBy(cluster, RECEIVING_NODE);
  const mailing = { to, first: 0, count: 0, bytes: MESSAGE_BYTES };
  await cluster.kill(RECEIVING_NODE);
  await post(node, from, mailing);

  const startBytes = residentBytes(node.pid);
  const reportBytes = (what: string, bytes: number) =>
    report(`${megabytes(total * MESSAGE_BYTES)} of messages wait: ${what}`, megabytes(bytes));
  reportBytes("resident before", startBytes);
  for (let first = 0; first < total; first += MESSAGES_PER_CALL) {
    await post(node, from, { ...mailing, first, count: MESSAGES_PER_CALL });
  }
  await sleep(REST_MS);
  reportBytes("growth at the peak", peakBytes(node.pid) - startBytes);
  reportBytes("growth at rest", residentBytes(node.pid) - startBytes);

  await cluster.kill(SENDING_NODE);
  cluster.startNode(SENDING_NODE);
  await node.whenSaid("Node is ready");
  await post(node, from, mailing);
  await sleep(REST_MS);
  reportBytes("growth after a restart", residentBytes(node.pid) - startBytes);

  const arrivals = async () => (await bench.deployment.readArrivals()).count;
  if ((await arrivals()) > 0) throw new Error("The messages have not waited");
  cluster.startNode(RECEIVING_NODE);
  await until(async () => {
    const count = await arrivals();
    return count < total && `only ${count} of ${total} messages have arrived intact and in order`;
  });
}

async function findKeyLedBy(cluster: TestCluster, node: number): Promise<string> {
  const leaders = await cluster.leaders();
  for (let key = 0; key < KEYS_MAX; key++) {
    const { partitionId } = locateObject("Mailbox", String(key), cluster.partitionCount);
    if (leaders.get(partitionId) === node) return String(key);
  }
  throw new Error(`Node ${node} leads no partition`);
}

async function post({ ingress }: NodeProcess, from: string, mailing: Mailing): Promise<void> {
  const answer = await fetch(`${ingress}/Mailbox/${from}/post`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(mailing),
  });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`The mailbox failed: ${text}`);
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(0)} MB`;
}
