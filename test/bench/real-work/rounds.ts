/** Runs one of the real workloads on several servers, in alternating rounds. */
import { rmSync } from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { type ClusterOptions, TestCluster } from "../../faults/failover/cluster.ts";
import { createNetwork } from "../../faults/failover/network.ts";
import { Deployment, Generator } from "../helpers.ts";
import { CHATS, type Job, type JobResult, type PacedJob, type RealRequests } from "../load/jobs.ts";
import { portOf } from "../nodes.ts";
import { watchPeerBytes } from "../peer-bytes.ts";
import { cpuMs, machineDiskBytes, peakBytes, totalCpuMs, watchOthers } from "../process-usage.ts";
import { warmUp } from "../warm-up.ts";
import type { Measurement, Turn } from "./figures.ts";

const CLIENTS = { order: 64, chat: 32, document: 8, "large-document": 1 };
const PARTITIONS = 12;
const DEPLOYMENT_PORT_OFFSET = 8;
const FIRST_TURNS_MS_MAX = 60_000;
/** A server is quiet when its nodes take at most `cpuMsPerNode` in a slice. */
const QUIET = { sliceMs: 500, cpuMsPerNode: 75, slicesMax: 120 };

export interface Plan extends Pick<RealRequests, "workload" | "isIncompressible"> {
  readonly rounds: number;
  readonly seconds: number;
  readonly warmUpSeconds: number;
  /** Replaces the warm-up by a load of this length. */
  readonly fixedLoadMs?: number | undefined;
}

interface Contender {
  readonly server: string;
  readonly cluster: TestCluster;
  readonly turns: Turn[];
}

export type ServerChoice = Omit<ClusterOptions, "network" | "partitionCount">;

/** Owns the generator, the deployment and the servers of one measurement. */
export class RealWorkBench {
  readonly errors: string[] = [];
  readonly deployment: Deployment;
  readonly #generator: Generator;
  readonly #contenders: Contender[] = [];

  private constructor(generator: Generator, deployment: Deployment) {
    this.#generator = generator;
    this.deployment = deployment;
  }

  static async start(portBase: number): Promise<RealWorkBench> {
    const deployment = await Deployment.start("real-work", portBase + DEPLOYMENT_PORT_OFFSET);
    return new RealWorkBench(await Generator.start(), deployment);
  }

  async add(server: string, choice: ServerChoice): Promise<TestCluster> {
    console.error(`Starting ${choice.nodeCount} x ${server}`);
    const network = await createNetwork(choice.nodeCount);
    const cluster = await TestCluster.start({ ...choice, network, partitionCount: PARTITIONS });
    // An interrupted run would leave gigabytes behind.
    const remove = () => rmSync(cluster.folder, { recursive: true, force: true, maxRetries: 5 });
    process.on("exit", remove);
    cluster.onClose(() => process.off("exit", remove));
    cluster.onClose(() => network.close());
    this.#contenders.push({ server, cluster, turns: [] });
    await cluster.spreadLeaders();
    await cluster.register(`http://127.0.0.1:${this.deployment.port}`);
    return cluster;
  }

  async warmUp(plan: Plan): Promise<void> {
    for (const contender of this.#contenders) await this.#warmUp(contender, plan);
  }

  /** Gives one server a turn at fixed rates, and returns the latencies of the measured calls. */
  async runPaced(server: string, job: Omit<PacedJob, "kind" | "ports">) {
    const contender = this.#contenders.find((each) => each.server === server) as Contender;
    const result = await this.#generator.runPaced({ ...job, ports: portsOf(contender.cluster) });
    this.#check(contender, "latency", result);
    await this.#whenQuiet(contender);
    return result.latenciesMs;
  }

  /** Returns a measurement for each server, in the order in which they were added. */
  async measure(plan: Plan): Promise<readonly Measurement[]> {
    const contenders = this.#contenders;
    await this.warmUp(plan);
    for (let round = 0; round < plan.rounds; round++) {
      for (const contender of round % 2 === 0 ? contenders : contenders.toReversed()) {
        contender.turns.push(await this.#takeTurn(contender, plan));
      }
    }
    return contenders.map(({ server, cluster, turns }) => {
      const peak = pidsOf(cluster).reduce((sum, pid) => sum + peakBytes(pid), 0);
      return { workload: plan.workload, server, turns, peakBytes: peak };
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#generator.stop();
    this.deployment.stop();
    for (const { cluster } of this.#contenders) await cluster.dispose();
  }

  async #warmUp(contender: Contender, plan: Plan): Promise<void> {
    const { server, cluster } = contender;
    // The first turn of a chat loads its history, and so costs more than later ones.
    if (plan.workload === "chat") {
      await this.#run(contender, plan, { durationMs: FIRST_TURNS_MS_MAX, total: CHATS });
    }
    if (plan.fixedLoadMs !== undefined) {
      await this.#run(contender, plan, { durationMs: plan.fixedLoadMs });
      return await this.#whenQuiet(contender);
    }
    const warmth = await warmUp({
      label: `${server} (${plan.workload})`,
      target: cluster.target,
      pids: pidsOf(cluster),
      secondsMax: plan.warmUpSeconds,
      load: (durationMs) => this.#run(contender, plan, { durationMs }),
    });
    console.error(warmth);
    await this.#whenQuiet(contender);
  }

  async #takeTurn(contender: Contender, plan: Plan): Promise<Turn> {
    const pids = pidsOf(contender.cluster);
    const startDiskBytes = machineDiskBytes();
    const peerBytes = watchPeerBytes(contender.cluster);
    const [startCpuMs, startHandlerCpuMs] = [totalCpuMs(pids), cpuMs(this.deployment.pid)];
    const others = watchOthers([process.pid, this.#generator.pid, this.deployment.pid, ...pids]);
    const durationMs = plan.seconds * 1_000;
    const { answers: calls, seconds } = await this.#run(contender, plan, { durationMs });
    const othersPercent = others();
    await this.#whenQuiet(contender);
    const serverCpuMs = totalCpuMs(pids) - startCpuMs;
    console.error(
      `${plan.workload}, ${contender.server}: ${(calls / seconds).toFixed(1)}/s, ` +
        `CPU ${(serverCpuMs / calls).toFixed(2)} ms/call, others ${othersPercent.toFixed(0)}%`,
    );
    return {
      calls,
      seconds,
      serverCpuMs,
      handlerCpuMs: cpuMs(this.deployment.pid) - startHandlerCpuMs,
      peerBytes: peerBytes(),
      diskBytes: machineDiskBytes() - startDiskBytes,
      othersPercent,
    };
  }

  async #run(
    { server, cluster }: Contender,
    { workload, isIncompressible }: Plan,
    end: Pick<Job, "durationMs" | "total">,
  ): Promise<JobResult> {
    const result = await this.#generator.run({
      ports: portsOf(cluster),
      serverPids: [],
      clients: CLIENTS[workload],
      requests: { kind: "real", workload, isIncompressible, ledger: server },
      warmupMs: 0,
      countsDrain: true,
      ...end,
    });
    this.#check({ server, cluster }, workload, result);
    return result;
  }

  #check(
    { server, cluster }: Omit<Contender, "turns">,
    workload: string,
    { errors, firstError }: Pick<JobResult, "errors" | "firstError">,
  ): void {
    const ended = cluster.nodes.find((node) => !node.process.isRunning);
    if (ended !== undefined) {
      throw new Error(`A node of ${server} has ended\n${cluster.logTail(ended.index)}`);
    }
    if (errors > 0)
      this.errors.push(`${workload}, ${server}: ${errors} errors, first: ${firstError}`);
  }

  /** Waits for flushes and compactions, which belong to the turn that has caused them. */
  async #whenQuiet({ server, cluster }: Contender): Promise<void> {
    const pids = pidsOf(cluster);
    await sleep(QUIET.sliceMs);
    for (let slice = 0; slice < QUIET.slicesMax; slice++) {
      const before = totalCpuMs(pids);
      await sleep(QUIET.sliceMs);
      if (totalCpuMs(pids) - before <= QUIET.cpuMsPerNode * pids.length) return;
    }
    console.error(`${server} is STILL BUSY after its turn, which distorts the next one`);
  }
}

function portsOf({ nodes }: TestCluster): readonly number[] {
  return nodes.map(({ addresses }) => portOf(addresses.ingress));
}

function pidsOf({ nodes }: TestCluster): readonly number[] {
  return nodes.map((node) => node.process.pid);
}
