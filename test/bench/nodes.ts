/** One node beside a cluster of several on the same machine, in alternating rounds. */
import { mkdirSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { TestCluster } from "../faults/failover/cluster.ts";
import { createNetwork, type Network } from "../faults/failover/network.ts";
import { Deployment, Generator } from "./helpers.ts";
import type { Job, JobResult } from "./load/jobs.ts";
import { formatNodes, type NodesSample } from "./nodes-report.ts";
import type { Options } from "./options.ts";
import { watchOthers } from "./process-usage.ts";
import { formatSummary, readProfiles, summarize } from "./profile-summary.ts";
import { writeResults } from "./report.ts";
import { WORKLOADS, type Workload } from "./workloads.ts";

const REPOSITORY = join(import.meta.dirname, "..", "..");
/** The defaults of both. */
export const PARTITION_COUNTS = { stet: 12, oracle: 24 };
const DEPLOYMENT_PORT_OFFSET = 8;
const WARMUP_MS = 500;
/**
 * Code is optimized after so many calls, not after some time: several nodes take longer to it. The
 * original is compiled beforehand.
 */
const FIRST_WARMUP_CALLS = { stet: 40_000, oracle: 5_000 };
const FIRST_WARMUP_CLIENTS = 128;
const FIRST_WARMUP_MS_MAX = 60_000;
const PROFILE_INTERVAL_US = 500;

interface Contender {
  readonly server: string;
  readonly cluster: TestCluster;
  readonly network: Network;
}

/** Runs what the options ask for; returns what failed. */
export async function runNodes(options: Options): Promise<readonly string[]> {
  const bench = new NodesBench(options);
  try {
    await bench.start();
    for (const workload of WORKLOADS) {
      if (options.workloads.includes(workload.name)) await bench.measure(workload);
    }
    console.log(formatNodes(bench.samples));
    console.log(`Written to ${writeResults("nodes", { options, samples: bench.samples })}`);
    if (options.isProfiled) await bench.printProfiles();
  } finally {
    await bench.dispose();
  }
  return bench.errors;
}

class NodesBench {
  readonly samples: NodesSample[] = [];
  readonly errors: string[] = [];
  readonly #options: Options;
  readonly #contenders: Contender[] = [];
  readonly #profileFolder: string;
  #generator: Generator | undefined;
  #deployment: Deployment | undefined;

  constructor(options: Options) {
    this.#options = options;
    const time = new Date().toISOString().replaceAll(":", "-").slice(0, 19);
    this.#profileFolder = join(REPOSITORY, ".bench", `profile-nodes-${time}`);
  }

  async start(): Promise<void> {
    const { targets, baseline, nodeCount, portBase, isProfiled, deployments } = this.#options;
    const [kind = "light"] = deployments;
    this.#generator = await Generator.start();
    this.#deployment = await Deployment.start(kind, portBase + DEPLOYMENT_PORT_OFFSET);
    const sizes = new Set(isProfiled ? [nodeCount] : [1, nodeCount]);
    for (const size of sizes) {
      for (const target of targets) await this.#add({ server: target, target, size });
      if (baseline === undefined) continue;
      const build = resolve(baseline);
      await this.#add({ server: "baseline", target: "stet", size, build });
    }
  }

  /** Measures all contenders in turns; who begins changes from round to round. */
  async measure(workload: Workload): Promise<void> {
    for (const contender of this.#contenders) {
      await this.#run(contender, workload, {
        clients: FIRST_WARMUP_CLIENTS,
        durationMs: FIRST_WARMUP_MS_MAX,
        total: FIRST_WARMUP_CALLS[contender.cluster.target],
      });
    }
    for (const clients of this.#options.clients) {
      for (let round = 0; round < this.#options.rounds; round += 1) {
        const order = round % 2 === 0 ? this.#contenders : this.#contenders.toReversed();
        for (const contender of order) {
          const durationMs = this.#options.seconds * 1000;
          const pids = [process.pid, this.#parts.generator.pid, this.#parts.deployment.pid];
          const others = watchOthers([...pids, ...pidsOf(contender)]);
          const result = await this.#run(contender, workload, { clients, durationMs });
          const facts = { workload: workload.name, clients, round, othersPercent: others() };
          this.#note({ ...facts, ...sampleOf(contender, result) });
        }
      }
    }
    if (workload.name === "counter") await this.#checkCounters();
  }

  /** Ends the clusters, which makes them write their profiles, and prints those node by node. */
  async printProfiles(): Promise<void> {
    await Promise.all(this.#contenders.map(({ cluster }) => cluster.stop()));
    const files = readdirSync(this.#profileFolder).filter((name) => name.endsWith(".cpuprofile"));
    if (files.length === 0) this.errors.push("The nodes wrote no profile");
    for (const file of files) {
      const path = join(this.#profileFolder, file);
      console.log(`\n=== ${path}\n${formatSummary(summarize(readProfiles([path])))}`);
    }
  }

  async dispose(): Promise<void> {
    this.#generator?.stop();
    this.#deployment?.stop();
    for (const { cluster, network } of this.#contenders) {
      await cluster.dispose();
      network.close();
    }
  }

  get #parts(): { readonly generator: Generator; readonly deployment: Deployment } {
    const generator = this.#generator;
    const deployment = this.#deployment;
    if (generator === undefined || deployment === undefined) throw new Error("Not started");
    return { generator, deployment };
  }

  async #add(facts: {
    readonly server: string;
    readonly target: "stet" | "oracle";
    readonly size: number;
    readonly build?: string;
  }): Promise<void> {
    const { server, size, ...choice } = facts;
    console.error(`Starting ${size} x ${server}`);
    const network = await createNetwork(size);
    const cluster = await TestCluster.start({
      ...choice,
      network,
      nodeCount: size,
      partitionCount: PARTITION_COUNTS[choice.target],
      environment: this.#options.isProfiled ? this.#profilerSettings() : {},
    });
    this.#contenders.push({ server, cluster, network });
    await cluster.spreadLeaders();
    await cluster.register(`http://127.0.0.1:${this.#parts.deployment.port}`);
  }

  #profilerSettings(): Readonly<Record<string, string>> {
    mkdirSync(this.#profileFolder, { recursive: true });
    const flags = ["--cpu-prof", `--cpu-prof-interval=${PROFILE_INTERVAL_US}`];
    return { NODE_OPTIONS: [...flags, `--cpu-prof-dir=${this.#profileFolder}`].join(" ") };
  }

  async #run(
    contender: Contender,
    workload: Workload,
    amount: Pick<Job, "clients" | "durationMs" | "total">,
  ): Promise<JobResult> {
    const { server, cluster } = contender;
    const result = await this.#parts.generator.run({
      ports: cluster.nodes.map(({ addresses }) => portOf(addresses.ingress)),
      serverPids: pidsOf(contender),
      requests: workload.requests(labelOf(contender)),
      warmupMs: WARMUP_MS,
      ...amount,
    });
    const where = `${labelOf(contender)}, ${workload.name}, ${amount.clients} clients`;
    if (result.errors > 0) {
      this.errors.push(`${where}: ${result.errors} errors, first: ${result.firstError}`);
    }
    const ended = cluster.nodes.find(({ process }) => !process.isRunning);
    if (ended !== undefined) {
      throw new Error(`${where}: a node of ${server} has ended\n${cluster.logTail(ended.index)}`);
    }
    return result;
  }

  async #checkCounters(): Promise<void> {
    for (const contender of this.#contenders) {
      const ledger = labelOf(contender);
      for (const { addresses } of contender.cluster.nodes) {
        const port = portOf(addresses.ingress);
        const { differences } = await this.#parts.generator.check({ port, ledger });
        this.errors.push(...differences.map((text) => `${ledger}, ${text}`));
      }
    }
  }

  #note(sample: NodesSample): void {
    this.samples.push(sample);
    const { server, nodes, clients, perSecond, p50Ms, p99Ms, cpuUs, othersPercent } = sample;
    console.error(
      `${sample.workload} ${clients} clients, ${nodes} x ${server}: ${perSecond.toFixed(0)}/s, ` +
        `p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms, CPU ${cpuUs.toFixed(0)} µs/call, ` +
        `others ${othersPercent.toFixed(0)}%`,
    );
  }
}

function sampleOf({ server, cluster }: Contender, result: JobResult) {
  return {
    server,
    nodes: cluster.nodes.length,
    perSecond: result.answers / result.seconds,
    p50Ms: result.p50Ms,
    p99Ms: result.p99Ms,
    cpuUs: (result.serverCpuMs * 1000) / result.answers,
  };
}

function pidsOf({ cluster }: Contender): readonly number[] {
  return cluster.nodes.map(({ process }) => process.pid);
}

function labelOf({ server, cluster }: Contender): string {
  return `${cluster.nodes.length} x ${server}`;
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}
