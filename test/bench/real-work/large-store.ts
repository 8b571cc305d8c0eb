/** Measures a chat on a node with a large store, beside a node whose store starts empty. */
import { join } from "node:path";
import type { NodeProcess } from "#fixtures/node-process";
import { type ChatAnswer, PAYLOAD_BYTES, RANDOM_PAYLOADS } from "#fixtures/real-work/payloads";
import type { ClusterNode } from "../../faults/failover/cluster.ts";
import type { Options } from "../options.ts";
import { directoryBytes } from "../process-usage.ts";
import { locateObject, type Row, writeRows } from "../stored-state.ts";
import { figuresOf, formatFigure, type Measurement } from "./figures.ts";
import { RealWorkBench } from "./rounds.ts";

const STORE_BYTES = 10e9;
/** A compressed history has about this size. */
const VALUE_BYTES = 45_000;
const NOISE_BYTES = 8_000_000;
const SERVICE = `${RANDOM_PAYLOADS.prefix}Chat`;
const CHECKED_CHATS = 20;
const TURN_SECONDS = 10;
const WARM_UP_SECONDS = 15;

/** Reports the figures. Throws if an answer is wrong. */
export async function measureLargeStore(
  options: Options,
  report: (what: string, value: string) => void,
): Promise<void> {
  const scaled = (amount: number) => Math.ceil(amount / options.scaleDivisor);
  await using bench = await RealWorkBench.start(options.portBase);
  const cluster = await bench.add("large", { target: "stet", nodeCount: 1 });
  const { process: node } = cluster.nodes[0] as ClusterNode;
  const database = join(node.dataFolder, "db");
  const histories = createHistories(scaled(STORE_BYTES / VALUE_BYTES));
  await node.end();
  console.error(`Writing ${histories.length} idle chats`);
  await writeRows(database, rowsOf(histories, cluster.partitionCount));
  report("large store: on disk", `${formatFigure(directoryBytes(database) / 1e9)} GB`);
  cluster.startNode(0);
  await cluster.waitUntilSettled();
  await bench.add("empty", { target: "stet", nodeCount: 1 });

  const [large, empty] = (await bench.measure({
    ...options,
    workload: "chat",
    seconds: scaled(TURN_SECONDS),
    warmUpSeconds: scaled(WARM_UP_SECONDS),
  })) as [Measurement, Measurement];
  for (const name of ["calls/s", "CPU ms/call", "disk kB/call", "peak MB"] as const) {
    const [ours, usual] = [figuresOf(large)[name], figuresOf(empty)[name]];
    const value = `${formatFigure(ours)} / ${formatFigure(usual)} = ${formatFigure(ours / usual)}`;
    report(`chat, large store / empty store: ${name}`, value);
  }
  if (bench.errors.length > 0) throw new Error(bench.errors.join("; "));
  await requireHistories(node, histories);
}

/** The histories are views of one buffer of random bytes. */
function createHistories(count: number): readonly Uint8Array[] {
  const noise = RANDOM_PAYLOADS.next(NOISE_BYTES + VALUE_BYTES);
  return Array.from({ length: count }, (_, chat) => {
    const start = (chat * (VALUE_BYTES + 1)) % NOISE_BYTES;
    return noise.subarray(start, start + VALUE_BYTES);
  });
}

/**
 * A store orders objects by the hash of their key, so these rows lie between those of the busy
 * chats. They are sorted, which spares the fill most compactions.
 */
function rowsOf(histories: readonly Uint8Array[], partitionCount: number): readonly Row[] {
  const rows = histories.flatMap((history, chat): Row[] => {
    const { instanceRow, rowKeyOf } = locateObject(SERVICE, `idle-${chat}`, partitionCount);
    return [instanceRow, [rowKeyOf("history"), history]];
  });
  return rows.sort(([a], [b]) => Buffer.compare(a, b));
}

async function requireHistories({ ingress }: NodeProcess, histories: readonly Uint8Array[]) {
  const { contentType, next, checksum } = RANDOM_PAYLOADS;
  const stride = Math.ceil(histories.length / CHECKED_CHATS);
  for (let chat = 0; chat < histories.length; chat += stride) {
    const answer = await fetch(`${ingress}/${SERVICE}/idle-${chat}/answer`, {
      method: "POST",
      headers: { "content-type": contentType },
      body: next(PAYLOAD_BYTES.question),
    });
    if (!answer.ok) throw new Error(`Idle chat ${chat} failed: ${await answer.text()}`);
    const { read } = (await answer.json()) as ChatAnswer;
    if (read !== checksum(histories[chat] as Uint8Array)) {
      throw new Error(`Idle chat ${chat} has lost its history`);
    }
  }
}
