/** One node beside a cluster of several on the same machine, in alternating rounds. */
import { mkdirSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { type ClusterNode, TestCluster } from "../faults/failover/cluster.ts";
import { createNetwork, type Network } from "../faults/failover/network.ts";
import { AGENT, registerAgent, startAgent } from "./agent.ts";
import { type Counts, countsPerCall, readCounts } from "./counts.ts";
import { Deployment, Generator } from "./helpers.ts";
import { findKeyLeaders } from "./key-leaders.ts";
import type { Job, JobResult, Requests } from "./load/jobs.ts";
import { formatNodes, labelOf, type NodesSample } from "./nodes-report.ts";
import type { Options } from "./options.ts";
import { watchHelperThreads, watchOthers } from "./process-usage.ts";
import { formatSummary, readProfiles, summarize } from "./profile-summary.ts";
import { writeResults } from "./report.ts";
import { warmUp } from "./warm-up.ts";
import { AT_LEADER, WORKLOADS, type Workload, windowOf } from "./workloads.ts";

const REPOSITORY = join(import.meta.dirname, "..", "..");
/** The defaults of both. */
export const PARTITION_COUNTS = { stet: 12, oracle: 24 };
const DEPLOYMENT_PORT_OFFSET = 8;
/** The early round comes after this many calls, and shows a server soon after its start. */
const EARLY_CALLS = { stet: 40_000, oracle: 5_000 };
const WARM_UP_CLIENTS = 128;
const PROFILE_INTERVAL_US = 500;

interface Contender {
  readonly server: string;
  readonly nodes: number;
  readonly cluster: TestCluster;
  readonly network: Network;
}

/** A round gives each contender one turn with each workload that it can run. */
interface Turn {
  readonly contender: Contender;
  readonly workload: Workload;
  readonly goesToLeaders?: boolean;
}

type Load = Omit<Job, "kind" | "ports" | "serverPids">;

/** Runs what the options ask for; returns what failed. */
export async function runNodes(options: Options): Promise<readonly string[]> {
  const bench = new NodesBench(options);
  try {
    await bench.start();
    await bench.measureCalls();
    if (options.workloads.includes(AGENT.name)) await bench.measureAgent();
    const { samples, warmth } = bench;
    console.log(`${warmth.join("\n")}\n\n${formatNodes(samples)}`);
    console.log(`Written to ${writeResults("nodes", { options, warmth, samples })}`);
    if (options.isProfiled) await bench.printProfiles();
  } finally {
    await bench.dispose();
  }
  return bench.errors;
}

class NodesBench {
  readonly samples: NodesSample[] = [];
  /** How each warm-up has ended. */
  readonly warmth: string[] = [];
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
    const { targets, baseline, nodeCount, singles, portBase, deployments } = this.#options;
    const [kind = "light"] = deployments;
    this.#generator = await Generator.start();
    this.#deployment = await Deployment.start(kind, portBase + DEPLOYMENT_PORT_OFFSET);
    for (const size of new Set([1, nodeCount])) {
      const isWanted = (server: string) => size === nodeCount || singles.includes(server);
      for (const target of targets.filter(isWanted)) {
        await this.#add({ server: target, target, size });
      }
      if (baseline === undefined || !isWanted("baseline")) continue;
      const build = resolve(baseline);
      await this.#add({ server: "baseline", target: "stet", size, build });
    }
  }

  /** Measures all workloads but the agent. They share most code, so one mix warms them all. */
  async measureCalls(): Promise<void> {
    const { workloads: names, scaleDivisor, warmUpSeconds, rounds } = this.#options;
    const hasCounter = names.includes("counter") || names.includes(AT_LEADER);
    const workloads = WORKLOADS.filter(({ name }) =>
      name === "counter" ? hasCounter : names.includes(name),
    );
    if (workloads.length === 0) return;
    const turns = workloads.flatMap((workload) => this.#turnsOf(workload));
    for (const contender of this.#contenders) {
      const total = Math.ceil(EARLY_CALLS[contender.cluster.target] / scaleDivisor);
      console.error(`Sending the first ${total} calls to ${labelOf(contender)}`);
      await this.#run(contender, { ...mixOf(contender, workloads, warmUpSeconds * 1_000), total });
    }
    await this.#takeRounds(turns, "early", 1);
    for (const contender of this.#contenders) await this.#warmUp(contender, workloads);
    await this.#takeRounds(turns, "warm", rounds);
    if (hasCounter) await this.#checkCounters();
  }

  /** The agent has its own warm-up, since in a mix its long turns would occupy all clients. */
  async measureAgent(): Promise<void> {
    const contenders = this.#contenders.filter(({ cluster }) => cluster.target === "stet");
    this.#deployment?.stop();
    this.#deployment = await startAgent(this.#options.portBase);
    for (const contender of contenders) {
      const { addresses } = contender.cluster.nodes[0] as ClusterNode;
      await registerAgent(addresses.admin, this.#deployment);
      await this.#warmUp(contender, [AGENT]);
    }
    const turns = contenders.map((contender) => ({ contender, workload: AGENT }));
    await this.#takeRounds(turns, "warm", this.#options.rounds);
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
    this.#contenders.push({ server, nodes: size, cluster, network });
    await cluster.spreadLeaders();
    await cluster.register(`http://127.0.0.1:${this.#parts.deployment.port}`);
  }

  #profilerSettings(): Readonly<Record<string, string>> {
    mkdirSync(this.#profileFolder, { recursive: true });
    const flags = ["--cpu-prof", `--cpu-prof-interval=${PROFILE_INTERVAL_US}`];
    return { NODE_OPTIONS: [...flags, `--cpu-prof-dir=${this.#profileFolder}`].join(" ") };
  }

  #turnsOf(workload: Workload): readonly Turn[] {
    const isRouted = workload.name === "counter" && this.#options.workloads.includes(AT_LEADER);
    return this.#contenders.flatMap((contender) => {
      const turn = { contender, workload };
      const canRoute = contender.server === "stet" && contender.nodes > 1;
      return isRouted && canRoute ? [turn, { ...turn, goesToLeaders: true }] : [turn];
    });
  }

  async #warmUp(contender: Contender, workloads: readonly Workload[]): Promise<void> {
    const warmth = await warmUp({
      label: `${labelOf(contender)} (${workloads.map(({ name }) => name).join(", ")})`,
      target: contender.cluster.target,
      pids: pidsOf(contender),
      secondsMax: this.#options.warmUpSeconds,
      load: (durationMs) => this.#run(contender, mixOf(contender, workloads, durationMs)),
    });
    this.warmth.push(warmth);
  }

  /** Every second round takes the turns in reverse. */
  async #takeRounds(turns: readonly Turn[], phase: NodesSample["phase"], rounds: number) {
    for (const clients of this.#options.clients) {
      for (let round = 0; round < rounds; round += 1) {
        for (const turn of round % 2 === 0 ? turns : turns.toReversed()) {
          this.#note({ ...(await this.#takeTurn(turn, clients)), phase, round });
        }
      }
    }
  }

  async #takeTurn(turn: Turn, clients: number): Promise<Omit<NodesSample, "phase" | "round">> {
    const { contender, workload } = turn;
    const requests = await requestsOf(turn);
    const before = await countsOf(contender);
    const pids = [process.pid, this.#parts.generator.pid, this.#parts.deployment.pid];
    const others = watchOthers([...pids, ...pidsOf(contender)]);
    const window = windowOf(workload, this.#options.seconds * 1_000);
    const helpers = watchHelperThreads(pidsOf(contender));
    const result = await this.#run(contender, { requests, clients, ...window });
    const [othersPercent, helperPercent] = [others(), helpers() * 100];
    if (result.answers === 0) this.errors.push(`${labelOf(contender)}: a round had no answer`);
    const after = await countsOf(contender);
    return {
      server: contender.server,
      nodes: contender.nodes,
      workload: turn.goesToLeaders === true ? AT_LEADER : workload.name,
      clients,
      perSecond: result.answers / result.seconds,
      p50Ms: result.p50Ms,
      p99Ms: result.p99Ms,
      cpuUs: (result.serverCpuMs * 1000) / result.answers,
      othersPercent,
      helperPercent,
      counts: before && after && countsPerCall(before, after, result.sent),
    };
  }

  async #run(contender: Contender, load: Load): Promise<JobResult> {
    const { server, cluster } = contender;
    const servers = { ports: portsOf(contender), serverPids: pidsOf(contender) };
    const result = await this.#parts.generator.run({ ...servers, ...load });
    const where = `${labelOf(contender)}, ${load.clients} clients`;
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
      for (const port of portsOf(contender)) {
        const { differences } = await this.#parts.generator.check({ port, ledger });
        this.errors.push(...differences.map((text) => `${ledger}, ${text}`));
      }
    }
  }

  #note(sample: NodesSample): void {
    this.samples.push(sample);
    const { phase, workload, clients, perSecond, p50Ms, p99Ms, cpuUs, othersPercent } = sample;
    console.error(
      `${phase} ${workload}, ${clients} clients, ${labelOf(sample)}: ${perSecond.toFixed(0)}/s, ` +
        `p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms, CPU ${cpuUs.toFixed(0)} µs/call, ` +
        `others ${othersPercent.toFixed(0)}%`,
    );
  }
}

function mixOf(contender: Contender, workloads: readonly Workload[], durationMs: number): Load {
  const parts = workloads.map(({ requests }) => requests(labelOf(contender)));
  const window = { warmupMs: 0, durationMs, countsDrain: true };
  return { requests: { kind: "mix", parts }, clients: WARM_UP_CLIENTS, ...window };
}

async function requestsOf({ contender, workload, goesToLeaders }: Turn): Promise<Requests> {
  const ledger = labelOf(contender);
  if (goesToLeaders !== true) return workload.requests(ledger);
  return { kind: "count", ledger, portIndexes: await findKeyLeaders(portsOf(contender)) };
}

async function countsOf({ cluster }: Contender): Promise<Counts | undefined> {
  if (cluster.target !== "stet") return undefined;
  return await readCounts(
    cluster.nodes.map(({ process, addresses }) => ({ pid: process.pid, address: addresses.node })),
  );
}

function pidsOf({ cluster }: Contender): readonly number[] {
  return cluster.nodes.map(({ process }) => process.pid);
}

function portsOf({ cluster }: Contender): readonly number[] {
  return cluster.nodes.map(({ addresses }) => portOf(addresses.ingress));
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}
