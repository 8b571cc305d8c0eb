/** Three nodes with the handlers of `services.ts`, and the requests that both parts send. */
import { join } from "node:path";
import { findServerPorts } from "#fixtures/free-ports";
import { padWithNoise } from "#fixtures/noise";
import { totalCpuMs } from "../../bench/process-usage.ts";
import { type Answer, type Question, RetryingClient } from "../crash/retrying-client.ts";
import { TestCluster } from "../failover/cluster.ts";
import { DeploymentProcess } from "../failover/deployment-process.ts";
import { LoopbackNetwork } from "../failover/network.ts";
import type { Order } from "./services.ts";

export const NODE_COUNT = 3;
export const PARTITION_COUNT = 12;
export const MIB = 1024 * 1024;
/** Work that grows with the store counts as hanging after an hour. */
export const LONG = { timeoutMs: 3_600_000 };
const ORDER_CHARACTERS = 900;

export type Settings = Readonly<Record<string, string>>;

export class Site {
  readonly cluster: TestCluster;
  /** The address of the handlers, which answer under any path. */
  readonly uri: string;
  readonly #clients: readonly RetryingClient[];
  #turn = 0;

  private constructor(cluster: TestCluster, uri: string) {
    this.cluster = cluster;
    this.uri = uri;
    this.#clients = cluster.nodes.map(
      ({ process }) => new RetryingClient(Number(new URL(process.ingress).port)),
    );
    for (const client of this.#clients) cluster.onClose(() => client.close());
  }

  /** The network has ports for one more node. The caller disposes of the site. */
  static async start(environment: Settings = {}): Promise<Site> {
    const cluster = await TestCluster.start({
      target: "stet",
      network: new LoopbackNetwork(await findServerPorts(NODE_COUNT + 1)),
      nodeCount: NODE_COUNT,
      partitionCount: PARTITION_COUNT,
      environment: { INGRESS__SHUTDOWN_DELAY: "0s", ...environment },
    });
    const services = join(import.meta.dirname, "services.ts");
    const deployment = await DeploymentProcess.start("127.0.0.1", "0", services);
    cluster.onClose(() => deployment.stop());
    await cluster.register(deployment.uri);
    return new Site(cluster, deployment.uri);
  }

  get pids(): readonly number[] {
    return this.cluster.nodes.flatMap(({ process }) => (process.isRunning ? [process.pid] : []));
  }

  /** The CPU time of all running nodes with their query processes. */
  get cpuMs(): number {
    return totalCpuMs(this.pids);
  }

  adminUrl(): string {
    return `http://${this.cluster.network.addresses(0).admin}`;
  }

  /** Sends one request to the next node, or to the given one. It throws for another status. */
  async call(question: Question, { status = 200, node = this.#turn++ } = {}): Promise<Answer> {
    const answer = await (this.#clients[node % NODE_COUNT] as RetryingClient).askOnce(question);
    if (answer.status === status) return answer;
    throw new Error(`${question.path}: ${answer.status} ${answer.text.slice(0, 300)}`);
  }

  /** Sends a request to the admin API of the first node. */
  admin<Reply>(method: string, path: string, body?: unknown): Promise<Reply> {
    return requestJson(method, `${this.adminUrl()}${path}`, body);
  }

  /** Starts all nodes, which have stopped. */
  async startNodes(): Promise<void> {
    for (const { index } of this.cluster.nodes) this.cluster.startNode(index);
    await this.cluster.waitUntilSettled();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.dispose();
  }
}

/** Throws unless the status says success. */
export async function requestJson<Reply>(method: string, url: string, body?: unknown) {
  const type = body === undefined ? {} : { "content-type": "application/json" };
  const response = await fetch(url, {
    method,
    headers: { accept: "application/json", ...type },
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${url}: ${response.status} ${text.slice(0, 300)}`);
  return (text === "" ? undefined : JSON.parse(text)) as Reply;
}

export function orderOf(id: string, characters = ORDER_CHARACTERS): Order {
  return { id, text: padWithNoise("", characters, id) };
}

/** Runs `work` for each number below `count`, with so many at a time. */
export async function forEachNumber(
  count: number,
  concurrency: number,
  work: (number: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}
