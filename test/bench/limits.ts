/** Measures what a limit with capacity adds to a call: both kinds in turns, on one node. */
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { COUNT_NAMES, type Counts, countsPerCall, formatCounts, readCounts } from "./counts.ts";
import { LIMIT } from "./deployment/services.ts";
import { Deployment, Generator } from "./helpers.ts";
import type { Job, JobResult, Requests } from "./load/jobs.ts";
import type { Options } from "./options.ts";
import { align, median, writeResults } from "./report.ts";
import { Server } from "./servers.ts";
import { warmUp } from "./warm-up.ts";

type Side = (typeof SIDES)[number];
type Pair = Options["limitPairs"][number];

interface Turn {
  readonly cpuUs: number;
  readonly counts: Counts;
}

const SIDES = ["Free", "Limited"] as const;
const TURN_CALLS = 1_000;
const TURN_MS_MAX = 60_000;
/** The node writes a turn's rows within this time, so they do not count for the next turn. */
const SETTLE_MS = 600;
const DEPLOYMENT_PORT_OFFSET = 8;

const PAIRS: Readonly<Record<Pair, (side: Side) => Requests>> = {
  plain: (side) => spread(1, () => `/${side}/plain`),
  scope: (side) => spread(100, (i) => `/restate/scope/tenant-${i}/call/${side}/plain`),
  key: (side) => spread(500, (i) => `/${side}Counter/${i}/add`),
  permit: (side) => spread(1, () => `/${side}Step/step`),
};

/** Runs the pairs that the options name; returns what failed. */
export async function runLimits(options: Options, directory: string): Promise<readonly string[]> {
  const { portBase, baseline } = options;
  const generator = await Generator.start();
  const deployment = await Deployment.start("limits", portBase + DEPLOYMENT_PORT_OFFSET);
  const server = await Server.start({
    target: "stet",
    directory: join(directory, "stet"),
    portBase,
    build: baseline && resolve(baseline),
  });
  try {
    await setRule(server);
    await server.register(deployment.port);
    return await new LimitsBench(options, server, generator).run();
  } finally {
    deployment.stop();
    generator.stop();
    await server.stop();
  }
}

class LimitsBench {
  readonly #options: Options;
  readonly #server: Server;
  readonly #generator: Generator;
  readonly #errors: string[] = [];

  constructor(options: Options, server: Server, generator: Generator) {
    this.#options = options;
    this.#server = server;
    this.#generator = generator;
  }

  async run(): Promise<readonly string[]> {
    const { limitPairs, warmUpSeconds } = this.#options;
    const parts = limitPairs.flatMap((pair) => SIDES.map(PAIRS[pair]));
    const warmth = await warmUp({
      label: "stet",
      target: "stet",
      pids: [this.#server.pid],
      secondsMax: warmUpSeconds,
      load: (durationMs) => this.#load({ kind: "mix", parts }, { durationMs }),
    });
    await sleep(SETTLE_MS);
    const rows = [["call", "limit", "CPU µs/call", "ratio", "range", ...COUNT_NAMES]];
    for (const pair of limitPairs) rows.push(...rowsOf(pair, await this.#measure(pair)));
    console.log(`${warmth}\n${align(rows)}`);
    console.log(`Written to ${writeResults("limits", { options: this.#options, warmth, rows })}`);
    return this.#errors;
  }

  async #measure(pair: Pair): Promise<Record<Side, Turn[]>> {
    console.error(`Measuring ${pair}`);
    const turns: Record<Side, Turn[]> = { Free: [], Limited: [] };
    for (let round = 0; round < this.#options.rounds; round += 1) {
      for (const side of round % 2 === 0 ? SIDES : SIDES.toReversed()) {
        turns[side].push(await this.#takeTurn(PAIRS[pair](side)));
      }
    }
    return turns;
  }

  async #takeTurn(requests: Requests): Promise<Turn> {
    const server = this.#server;
    const nodes = [{ pid: server.pid, address: `127.0.0.1:${this.#options.portBase + 2}` }];
    const total = Math.ceil(TURN_CALLS / this.#options.scaleDivisor);
    const before = await readCounts(nodes);
    const startCpuMs = server.cpuMs;
    const { answers } = await this.#load(requests, { durationMs: TURN_MS_MAX, total });
    await sleep(SETTLE_MS);
    const cpuUs = ((server.cpuMs - startCpuMs) * 1_000) / answers;
    return { cpuUs, counts: countsPerCall(before, await readCounts(nodes), answers) };
  }

  async #load(requests: Requests, amount: Pick<Job, "durationMs" | "total">): Promise<JobResult> {
    const result = await this.#generator.run({
      ports: [this.#server.ingressPort],
      serverPids: [this.#server.pid],
      clients: Math.max(...this.#options.clients),
      requests,
      warmupMs: 0,
      countsDrain: true,
      ...amount,
    });
    if (result.errors > 0) this.#errors.push(`${result.errors} errors: ${result.firstError}`);
    return result;
  }
}

function rowsOf(pair: Pair, { Free: free, Limited: limited }: Record<Side, Turn[]>): string[][] {
  const ratios = limited.map(({ cpuUs }, round) => cpuUs / (free[round] as Turn).cpuUs);
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  const cpu = (turns: readonly Turn[]) => median(turns.map(({ cpuUs }) => cpuUs)).toFixed(0);
  const counts = (turns: readonly Turn[]) => formatCounts(turns.map((turn) => turn.counts));
  return [
    [pair, "without", cpu(free), "", "", ...counts(free)],
    [pair, "with", cpu(limited), median(ratios).toFixed(2), range, ...counts(limited)],
  ];
}

function spread(length: number, pathOf: (index: number) => string): Requests {
  return { kind: "spread", paths: Array.from({ length }, (_, index) => pathOf(index)) };
}

/** The limit has more slots than there are clients, so no call waits for another. */
async function setRule({ adminPort }: Server): Promise<void> {
  const answer = await fetch(`http://127.0.0.1:${adminPort}/limits/rules`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify([{ pattern: LIMIT, limits: { concurrency: 10_000 } }]),
  });
  if (!answer.ok) throw new Error(`Stet refused the rule: ${await answer.text()}`);
}
