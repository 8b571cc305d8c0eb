/** Real processes that form a cluster, of Stet or of the original server. */
import { execFileSync } from "node:child_process";
import { existsSync, globSync, realpathSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BUILD_FOLDER, copyBuild } from "../../fixtures/build-copy.ts";
import { signalMachine } from "../../fixtures/machine-nodes.ts";
import {
  type Command,
  type NodeProcess,
  type NodeProcessOptions,
  whyMissing,
} from "../../fixtures/node-process.ts";
import { Harness } from "../harness.ts";
import { DeploymentProcess } from "./deployment-process.ts";
import { findLeaders, isSettled, spreadLeaders } from "./leaders.ts";
import { createNetwork, type Network, type NodeAddresses } from "./network.ts";

/** A server that can be compared. */
export type Target = "stet" | "oracle";

/** What a cluster is made of. */
export interface ClusterOptions {
  readonly target: Target;
  readonly network: Network;
  /** The number of server processes. Each counts as a machine. */
  readonly nodeCount: number;
  /** Nodes per machine. Each start takes the next number, in a cycle. The default is one. */
  readonly threads?: readonly number[];
  readonly partitionCount: number;
  /** Gives each partition a single replica, so that it has no leader while that node is down. */
  readonly isUnreplicated?: boolean;
  /** Folder of the built server, inside the repository; the one of `make build` if missing. */
  readonly build?: string;
  /** Extra environment of the nodes, such as NODE_OPTIONS. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Extra environment of the node with this index. */
  readonly environmentOf?: (index: number) => Readonly<Record<string, string>>;
  /** Preloads `faulty.c` into the nodes, so that `harm.ts` can break their disks and clocks. */
  readonly isBreakable?: boolean;
  /** Makes `start` resolve as soon as the processes run. */
  readonly startsUnready?: boolean;
}

/** One node, running or not. */
export interface ClusterNode {
  readonly index: number;
  readonly name: string;
  readonly addresses: NodeAddresses;
  readonly process: NodeProcess;
}

const READY_TIMEOUT_MS = 90_000;
const POLL_MS = 100;
const POLL_MS_MAX = 500;
const LOG_TAIL_CHARACTERS = 2_000;
/** Copies that are durable before a call counts, where there are enough nodes. */
const REPLICATION = 2;

/** A cluster in a temporary folder. The caller that starts it has to dispose of it. */
export class TestCluster extends Harness {
  readonly target: Target;
  readonly network: Network;
  readonly partitionCount: number;
  readonly isUnreplicated: boolean;
  readonly nodes: ClusterNode[] = [];
  readonly #options: ClusterOptions;
  readonly #threads: readonly number[];
  /** How often each machine has started. */
  readonly #starts: number[] = [];
  readonly #builds: string[] = [];

  private constructor(options: ClusterOptions) {
    super(`failover-${options.target}`);
    this.target = options.target;
    this.network = options.network;
    this.partitionCount = options.partitionCount;
    this.isUnreplicated = options.isUnreplicated === true;
    this.#threads = options.threads ?? [1];
    this.#options = options;
    this.onClose(() => {
      for (const folder of this.#builds) rmSync(folder, { recursive: true });
    });
    if (options.target === "stet") this.use(options.build);
  }

  /** Starts all nodes; resolves when every partition has a leader and all its replicas. */
  static async start(options: ClusterOptions): Promise<TestCluster> {
    const cluster = new TestCluster(options);
    try {
      await cluster.#growTo(options.nodeCount);
      if (!options.startsUnready) await cluster.waitUntilSettled();
      return cluster;
    } catch (error) {
      await cluster.dispose();
      throw error;
    }
  }

  /** Starts three nodes of Stet on a network that ends with them. */
  static async ofThree(
    options: Omit<ClusterOptions, "target" | "network" | "nodeCount">,
  ): Promise<TestCluster> {
    const network = await createNetwork(3);
    const cluster = await TestCluster.start({ target: "stet", network, nodeCount: 3, ...options });
    cluster.onClose(() => network.close());
    return cluster;
  }

  /** Starts and registers the usual deployment, which ends with the cluster. */
  async deploy(): Promise<void> {
    const deployment = await DeploymentProcess.start(this.network.deploymentHost);
    this.onClose(() => deployment.stop());
    await this.register(deployment.uri);
  }

  /** Nodes that start from now on run this build; the one of `make build` if none is given. */
  use(build = BUILD_FOLDER): void {
    const copy = copyBuild(build);
    this.#builds.push(copy);
    for (const { process } of this.nodes) process.use(copy);
  }

  /** Starts one more node, for which the network needs a host. It joins by itself. */
  async addNode(): Promise<ClusterNode> {
    await this.#growTo(this.nodes.length + 1);
    return this.#node(this.nodes.length - 1);
  }

  /** Forgets the node that was added last, which has ended, and deletes its data. */
  forgetLastNode(): void {
    const { process } = this.#node(this.nodes.length - 1);
    this.nodes.pop();
    for (const folder of globSync(`${process.dataFolder}{,.*}`))
      rmSync(folder, { recursive: true });
  }

  startNode(index: number): void {
    this.#starts[index] = (this.#starts[index] ?? 0) + 1;
    this.#node(index).process.spawn(this.#threadSettings(index));
  }

  /** Nodes that the machines are to run now, all together. */
  get threadCount(): number {
    return this.nodes.reduce((sum, { index }) => sum + this.#threadsOf(index), 0);
  }

  /** Sends a signal to a machine's main process. */
  signal(index: number, signal: NodeJS.Signals): void {
    this.#node(index).process.signal(signal);
  }

  /** Sends SIGKILL, and resolves once the process is gone. */
  kill(index: number): Promise<void> {
    return this.#node(index).process.end("SIGKILL");
  }

  /** Freezes a machine, or lets it go on. */
  freeze(index: number, signal: "SIGSTOP" | "SIGCONT"): void {
    signalMachine(this.#node(index).process, signal);
  }

  /** Resolves with the exit code once the process is gone; `undefined` if a signal ended it. */
  async exited(index: number): Promise<number | undefined> {
    const { process } = this.#node(index);
    await process.whenEnded();
    return process.exitCode;
  }

  /** Which node leads each partition, by partition; asks running nodes, except a broken one. */
  leaders(broken?: number): Promise<ReadonlyMap<number, number>> {
    return findLeaders(this, broken);
  }

  /**
   * Resolves when all nodes are up and every partition has a leader and all its replicas.
   *
   * @throws Error with the end of the logs after the time, by default a minute and a half
   */
  async waitUntilSettled(timeoutMs = READY_TIMEOUT_MS): Promise<void> {
    const giveUpAtMs = Date.now() + timeoutMs;
    let reason: string | undefined = "not asked yet";
    // Each look connects anew and has all nodes report, which would hold up a slow start.
    for (let pauseMs = POLL_MS; Date.now() < giveUpAtMs; pauseMs *= 1.5) {
      reason = await isSettled(this).catch(String);
      if (reason === undefined) return;
      if (this.nodes.some(({ process }) => !process.isRunning)) break;
      await sleep(Math.min(pauseMs, POLL_MS_MAX));
    }
    const logs = this.nodes.map((node) => `${node.name}: ${this.logTail(node.index)}`);
    throw new Error(`${this.target} did not settle: ${reason}\n${logs.join("\n")}`);
  }

  /** Spreads leaders evenly over the nodes. */
  spreadLeaders(): Promise<void> {
    return spreadLeaders(this);
  }

  /** Makes a deployment known. */
  async register(uri: string, usesHttp1 = false): Promise<void> {
    const answer = await fetch(`http://${this.#node(0).addresses.admin}/deployments`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ uri, force: true, ...(usesHttp1 && { use_http_11: true }) }),
    });
    if (!answer.ok) throw new Error(`${this.target} refused: ${await answer.text()}`);
  }

  /** What the node logged last. */
  logTail(index: number): string {
    return this.#node(index).process.log.slice(-LOG_TAIL_CHARACTERS);
  }

  /** Ends all processes as an operator would. */
  async stop(): Promise<void> {
    for (const { index } of this.nodes) this.signal(index, "SIGTERM");
    for (const { index } of this.nodes) await this.exited(index);
  }

  async #growTo(nodeCount: number): Promise<void> {
    const { network, environment, environmentOf } = this.#options;
    const build = this.#builds.at(-1);
    const members = Array.from(
      { length: nodeCount },
      (_, index): NodeProcessOptions => ({
        target: this.target === "stet" ? "stet" : "original",
        name: `n${index + 1}`,
        folder: this.folder,
        ...(build === undefined ? {} : { build }),
        ...(this.#options.isBreakable && { wrap: this.#preload(`n${index + 1}`) }),
        settings: {
          ...this.#settings(),
          ...this.#threadSettings(index),
          ...environment,
          ...environmentOf?.(index),
        },
      }),
    );
    for (const process of await this.startMembers(network, members, this.nodes.length)) {
      const index = this.nodes.length;
      this.nodes.push({ index, name: process.name, addresses: network.addresses(index), process });
    }
  }

  #preload(name: string): (command: Command) => Command {
    const library = join(this.folder, "faulty.so");
    const source = join(import.meta.dirname, "../production-day/faulty.c");
    if (!existsSync(library)) {
      execFileSync("cc", ["-shared", "-fPIC", "-O2", "-o", library, source, "-ldl"]);
    }
    const variables = [
      `LD_PRELOAD=${library}`,
      `FAULTY_CONTROL=${join(this.folder, `${name}.faults`)}`,
      // A node opens only its own files in there.
      `FAULTY_FOLDER=${join(realpathSync(this.folder), "data")}`,
    ];
    return (command) => ["env", ...variables, ...command];
  }

  #threadsOf(index: number): number {
    return this.#threads[(this.#starts[index] ?? 0) % this.#threads.length] as number;
  }

  #threadSettings(index: number): Readonly<Record<string, string>> {
    const isSaid = this.#options.threads !== undefined;
    return isSaid ? { WORKER__THREADS: `${this.#threadsOf(index)}` } : {};
  }

  #node(index: number): ClusterNode {
    const node = this.nodes[index];
    if (node === undefined) throw new Error(`There is no node ${index}`);
    return node;
  }

  /** Both servers read the same names. What is not here is the default of each. */
  #settings(): Readonly<Record<string, string>> {
    const { nodeCount } = this.#options;
    const common = {
      CLUSTER_NAME: "failover",
      DEFAULT_REPLICATION: String(this.isUnreplicated ? 1 : Math.min(REPLICATION, nodeCount)),
      DEFAULT_NUM_PARTITIONS: String(this.partitionCount),
      LOG_FORMAT: "json",
    };
    if (this.target === "stet") return common;
    return {
      ...common,
      // This is its default: the log is synced before an append counts.
      LOG_SERVER__ROCKSDB_DISABLE_WAL_FSYNC: "false",
      LOG_FILTER: "warn,restate_worker::partition::leadership=info",
    };
  }
}

/** Why a target cannot be run; `undefined` when it can. */
export function findMissing(target: Target): string | undefined {
  return whyMissing(target === "stet" ? "stet" : "original");
}
