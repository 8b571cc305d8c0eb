/** What a feature or a change costs: two servers, one with it and one without, in turns. */
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { OtlpCollector } from "../fixtures/otlp-collector.ts";
import { Deployment, Generator } from "./helpers.ts";
import type { Options } from "./options.ts";
import { align, writeResults } from "./report.ts";
import { Server, type ServerOptions } from "./servers.ts";
import { WORKLOADS } from "./workloads.ts";

const CLIENTS = 32;
const WARMUP_MS = 8_000;
/** Short turns, so that both meet the same other load on the machine. */
const TURN_MS = 400;
const TURNS_PER_ROUND = 10;
/** A server stores the rows of its last calls within this time. */
const SETTLE_MS = 600;

interface Cost {
  readonly cpuUs: number;
  readonly requests: number;
}

/** How the second server differs from the first. */
interface Feature {
  readonly title: string;
  readonly environment: Readonly<Record<string, string>>;
}

/** Compares this build with the one in another folder; returns what failed. */
export function runBaseline(options: Options, directory: string): Promise<string[]> {
  return runPair(options, directory, { title: "change", environment: {} });
}

/** Compares with a server that has a master key; returns what failed. */
export function runEncryption(options: Options, directory: string): Promise<string[]> {
  const environment = createMasterKey(directory);
  return runPair(options, directory, { title: "encryption", environment });
}

/** Writes a new master key into the folder, and returns the settings of a node that uses it. */
export function createMasterKey(directory: string): Readonly<Record<string, string>> {
  mkdirSync(directory, { recursive: true });
  const keyFile = join(directory, "master.key");
  writeFileSync(keyFile, randomBytes(32).toString("base64"));
  return { ENCRYPTION__MASTER_KEY_FILE: keyFile };
}

/** Compares with a server that traces one call in a hundred; returns what failed. */
export async function runTracing(options: Options, directory: string): Promise<string[]> {
  const collector = await OtlpCollector.start("http");
  const environment = {
    TRACING_ENDPOINT: `otlp+http://127.0.0.1:${collector.port}`,
    STET_TRACING_SAMPLE_RATIO: "0.01",
  };
  try {
    const errors = await runPair(options, directory, { title: "tracing", environment });
    const traces = collector.spans.filter(({ name }) => name.startsWith("ingress")).length;
    console.log(`The collector got ${collector.spans.length} spans of ${traces} calls`);
    return traces === 0 ? [...errors, "no call was traced"] : errors;
  } finally {
    collector.close();
  }
}

/** Prints and writes CPU time per call of each workload. */
async function runPair(options: Options, directory: string, feature: Feature): Promise<string[]> {
  const { portBase, rounds, workloads, baseline } = options;
  const generator = await Generator.start();
  const deployment = await Deployment.start("light", portBase + 6);
  const start = (name: string, port: number, more: Partial<ServerOptions>) =>
    Server.start({ target: "stet", directory: join(directory, name), portBase: port, ...more });
  const plain = await start("plain", portBase, { build: baseline && resolve(baseline) });
  const other = await start("other", portBase + 3, { environment: feature.environment });
  const servers = [plain, other] as const;
  const errors: string[] = [];
  const rows: string[][] = [["workload", "without", feature.title, "ratio", "calls"]];
  try {
    for (const server of servers) await server.register(deployment.port);
    for (const { name, requests } of WORKLOADS.filter((each) => workloads.includes(each.name))) {
      const run = async (server: Server, durationMs: number): Promise<number> => {
        const result = await generator.run({
          ports: [server.ingressPort],
          serverPids: [server.pid],
          clients: CLIENTS,
          requests: requests(server === plain ? "plain" : "other"),
          warmupMs: 0,
          durationMs,
        });
        if (result.errors > 0) errors.push(`${name}: ${result.firstError}`);
        return result.sent;
      };
      for (const server of servers) await run(server, WARMUP_MS);
      const costs = await takeTurns(servers, rounds * TURNS_PER_ROUND, run);
      const [before = 0, after = 0] = costs.map((cost) => cost.cpuUs / cost.requests);
      const calls = costs.reduce((sum, { requests }) => sum + requests, 0);
      const figures = [`${before.toFixed(1)} µs`, `${after.toFixed(1)} µs`];
      rows.push([name, ...figures, (after / before).toFixed(3), String(calls)]);
    }
    console.log(align(rows));
    console.log(`Written to ${writeResults(feature.title, rows)}`);
  } finally {
    deployment.stop();
    generator.stop();
    await Promise.all(servers.map((server) => server.stop()));
  }
  return errors;
}

/** Counts all CPU time of each server, also what it does while the other has its turn. */
async function takeTurns(
  servers: readonly Server[],
  count: number,
  run: (server: Server, durationMs: number) => Promise<number>,
): Promise<readonly Cost[]> {
  await sleep(SETTLE_MS);
  const tallies = servers.map((server) => ({ server, startCpuMs: server.cpuMs, requests: 0 }));
  for (let turn = 0; turn < count; turn++) {
    for (const tally of turn % 2 === 0 ? tallies : tallies.toReversed()) {
      tally.requests += await run(tally.server, TURN_MS);
    }
  }
  await sleep(SETTLE_MS);
  return tallies.map(({ server, startCpuMs, requests }) => ({
    cpuUs: (server.cpuMs - startCpuMs) * 1_000,
    requests,
  }));
}
