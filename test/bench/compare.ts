/** The comparison: the same workloads on every server, in alternating rounds. */
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { AGENT, registerAgent, startAgent } from "./agent.ts";
import type { DeploymentKind } from "./helpers.ts";
import { Deployment, Generator } from "./helpers.ts";
import type { JobResult } from "./load/jobs.ts";
import type { Options } from "./options.ts";
import { watchOthers } from "./process-usage.ts";
import type { Idle, Results, Row, Sample } from "./report.ts";
import { Server } from "./servers.ts";
import { measureTimers } from "./timers.ts";
import type { Window, Workload } from "./workloads.ts";
import { TIMERS, WORKLOADS, windowOf } from "./workloads.ts";

const SERVER_PORTS = 3;
const DEPLOYMENT_PORT_OFFSET = 8;
const IDLE_MS = 2_000;
/** The first calls of a process run unoptimized code; they are no part of any round. */
const FIRST_WARMUP_MS = 3_000;
const FIRST_WARMUP_CLIENTS = 32;

/** Environment of the servers, for profiling. */
export type Environment = Readonly<Record<string, string>>;

/** Runs everything that the options ask for. */
export async function compare(
  options: Options,
  directory: string,
  environment: Environment = {},
): Promise<Results> {
  const results: Results = { options, idle: [], rows: [], errors: [] };
  const comparison = new Comparison(options, results);
  try {
    await comparison.start(directory, environment);
    for (const kind of options.deployments) await comparison.measure(kind);
    if (options.workloads.includes(AGENT.name)) await comparison.measureAgent();
  } catch (error) {
    results.errors.push(error instanceof Error ? error.message : String(error));
  } finally {
    await comparison.stop();
  }
  return results;
}

class Comparison {
  readonly #options: Options;
  readonly #results: Results;
  readonly #servers: Server[] = [];
  #generator: Generator | undefined;
  #deployment: Deployment | undefined;
  #done = 0;

  constructor(options: Options, results: Results) {
    this.#options = options;
    this.#results = results;
  }

  async start(directory: string, environment: Environment): Promise<void> {
    this.#generator = await Generator.start();
    for (const [i, target] of this.#options.targets.entries()) {
      console.error(`Starting ${target}`);
      const portBase = this.#options.portBase + i * SERVER_PORTS;
      this.#servers.push(
        await Server.start({ target, directory: join(directory, target), portBase, environment }),
      );
    }
    this.#results.idle.push(...(await measureIdle(this.#servers)));
  }

  async stop(): Promise<void> {
    this.#deployment?.stop();
    this.#generator?.stop();
    await Promise.all(this.#servers.map((server) => server.stop()));
  }

  /** Runs all workloads on one deployment. */
  async measure(kind: DeploymentKind): Promise<void> {
    this.#deployment?.stop();
    const offset = DEPLOYMENT_PORT_OFFSET + (kind === "light" ? 0 : 1);
    this.#deployment = await Deployment.start(kind, this.#options.portBase + offset);
    for (const server of this.#servers) await server.register(this.#deployment.port);
    const closedLoops = WORKLOADS.filter(({ name }) => this.#options.workloads.includes(name));
    for (const workload of closedLoops) {
      await this.#warmUp(workload);
      for (const clients of this.#options.clients) await this.#measureRow(kind, workload, clients);
      if (workload.name === "counter") await this.#checkCounters();
    }
    if (this.#options.workloads.includes(TIMERS)) await this.#measureTimers(kind);
  }

  async measureAgent(): Promise<void> {
    const [server] = this.#serversFor(AGENT);
    if (server === undefined) return;
    this.#deployment?.stop();
    this.#deployment = await startAgent(this.#options.portBase);
    await registerAgent(`127.0.0.1:${server.adminPort}`, this.#deployment);
    await this.#warmUp(AGENT);
    for (const clients of this.#options.clients) await this.#measureRow("agent", AGENT, clients);
  }

  #serversFor(workload: Workload): readonly Server[] {
    return this.#servers.filter(({ target }) => workload !== AGENT || target === "stet");
  }

  async #warmUp(workload: Workload): Promise<void> {
    const window = { warmupMs: 0, durationMs: FIRST_WARMUP_MS };
    for (const server of this.#serversFor(workload)) {
      await this.#run(server, workload, FIRST_WARMUP_CLIENTS, window);
    }
  }

  async #measureRow(kind: DeploymentKind, workload: Workload, clients: number): Promise<void> {
    const row: Row = { deployment: kind, workload: workload.name, clients, samples: [] };
    this.#results.rows.push(row);
    const servers = this.#serversFor(workload);
    const window = windowOf(workload, this.#options.seconds * 1000);
    for (let round = 0; round < this.#options.rounds; round += 1) {
      // Who begins changes from round to round.
      for (const server of round % 2 === 0 ? servers : servers.toReversed()) {
        const others = this.#watchOthers();
        const result = await this.#run(server, workload, clients, window);
        const sample = sampleOf(server, { round, result, othersPercent: others() });
        row.samples.push(sample);
        this.#progress(row, sample);
      }
    }
  }

  async #run(
    server: Server,
    workload: Workload,
    clients: number,
    window: Window,
  ): Promise<JobResult> {
    const result = await this.#requireGenerator().run({
      ports: [server.ingressPort],
      serverPids: [server.pid],
      clients,
      requests: workload.requests(server.target),
      ...window,
    });
    const where = `${server.target}, ${workload.name}, ${clients} clients`;
    if (result.errors > 0) {
      this.#results.errors.push(`${where}: ${result.errors} errors, first: ${result.firstError}`);
    }
    if (!server.isRunning) throw new Error(`${where}: the server has ended\n${server.log}`);
    return result;
  }

  async #checkCounters(): Promise<void> {
    for (const { target, ingressPort } of this.#servers) {
      const ledger = target;
      const { differences } = await this.#requireGenerator().check({ port: ingressPort, ledger });
      this.#results.errors.push(...differences.map((text) => `${target}, counter, ${text}`));
    }
  }

  async #measureTimers(kind: DeploymentKind): Promise<void> {
    const row: Row = { deployment: kind, workload: TIMERS, clients: 0, samples: [] };
    this.#results.rows.push(row);
    const deployment = this.#deployment as Deployment;
    for (const server of this.#servers) {
      const generator = this.#requireGenerator();
      const others = this.#watchOthers();
      const { sample: own, errors } = await measureTimers({ server, deployment, generator });
      const sample = { ...own, othersPercent: others() };
      row.samples.push(sample);
      this.#results.errors.push(...errors);
      this.#progress(row, sample);
    }
  }

  /** Begins to watch the machine; the function ends it, see `Sample.othersPercent`. */
  #watchOthers(): () => number {
    const pids = [process.pid, ...this.#servers.map(({ pid }) => pid)];
    for (const helper of [this.#generator, this.#deployment]) {
      if (helper !== undefined) pids.push(helper.pid);
    }
    return watchOthers(pids);
  }

  #progress(row: Row, sample: Sample): void {
    const { options } = this.#results;
    this.#done += 1;
    const { workloads, clients, rounds, deployments, targets } = options;
    const perLoop = clients.length * rounds;
    const loops = WORKLOADS.filter(({ name }) => workloads.includes(name)).length;
    const perDeployment = loops * perLoop + (workloads.includes(TIMERS) ? 1 : 0);
    const agent = workloads.includes(AGENT.name) ? this.#serversFor(AGENT).length * perLoop : 0;
    const total = perDeployment * deployments.length * targets.length + agent;
    console.error(
      `[${this.#done}/${total}] ${row.deployment} ${row.workload} ${row.clients} clients, ` +
        `${sample.target}: ${sample.perSecond.toFixed(0)}/s, p50 ${sample.p50Ms.toFixed(2)} ms, ` +
        `p99 ${sample.p99Ms.toFixed(2)} ms, CPU ${sample.cpuUs.toFixed(0)} µs/call, ` +
        `${sample.residentMb.toFixed(0)} MB, others ${sample.othersPercent.toFixed(0)}%`,
    );
  }

  #requireGenerator(): Generator {
    if (this.#generator === undefined) throw new Error("Not started");
    return this.#generator;
  }
}

async function measureIdle(servers: readonly Server[]): Promise<Idle[]> {
  const before = servers.map((server) => server.cpuMs);
  await sleep(IDLE_MS);
  return servers.map((server, i) => ({
    target: server.target,
    startMs: server.startMs,
    cpuPercent: ((server.cpuMs - (before[i] ?? 0)) / IDLE_MS) * 100,
    residentMb: server.residentBytes / 2 ** 20,
  }));
}

interface Measured {
  readonly round: number;
  readonly result: JobResult;
  readonly othersPercent: number;
}

function sampleOf(server: Server, { round, result, othersPercent }: Measured): Sample {
  return {
    target: server.target,
    round,
    perSecond: result.answers / result.seconds,
    p50Ms: result.p50Ms,
    p99Ms: result.p99Ms,
    cpuUs: (result.serverCpuMs * 1000) / result.answers,
    residentMb: server.residentBytes / 2 ** 20,
    othersPercent,
  };
}
