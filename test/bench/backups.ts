/** What backups cost a server: calls while it archives its log, and latency during a backup. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type { BackupStatus } from "#core/api-types/backups";
import { Deployment, Generator } from "./helpers.ts";
import type { JobResult } from "./load/jobs.ts";
import type { Options } from "./options.ts";
import { directoryBytes } from "./process-usage.ts";
import { align, writeResults } from "./report.ts";
import { Server } from "./servers.ts";
import { WORKLOADS } from "./workloads.ts";

const CLIENTS = 32;
/** Until V8 has optimised what a call runs through. */
const WARMUP_MS = 25_000;
/** The time between two writes to the archive, so that each turn has one. */
const TURN_MS = 2_000;
const TURNS_PER_ROUND = 4;
/** In a shorter turn, one pause of the garbage collector decides the p99. */
const LATENCY_TURN_MS = 8_000;

type Run = (server: Server, durationMs: number) => Promise<JobResult>;

/** Prints and writes the ratios of each workload; returns what failed. */
export async function runBackups(options: Options, directory: string): Promise<string[]> {
  const { portBase, rounds, workloads } = options;
  const generator = await Generator.start();
  const deployment = await Deployment.start("light", portBase + 6);
  const store = join(directory, "store");
  rmSync(store, { recursive: true, force: true });
  const start = (name: string, port: number, environment = {}) =>
    Server.start({ target: "stet", directory: join(directory, name), portBase: port, environment });
  const plain = await start("plain", portBase);
  const archiving = await start("archiving", portBase + 3, {
    BACKUP__DESTINATION: pathToFileURL(store).href,
    BACKUP__CONTINUOUS: "true",
    BACKUP__KEEP_LAST: "1000",
  });
  const servers = [plain, archiving] as const;
  const errors: string[] = [];
  const rows = [
    [
      "workload",
      "calls/s",
      "with archive",
      "CPU per call",
      "p99 in a backup",
      "calls in a backup",
      "MB/s",
      "MB",
    ],
  ];
  try {
    for (const server of servers) await server.register(deployment.port);
    for (const { name, requests } of WORKLOADS.filter((each) => workloads.includes(each.name))) {
      const run: Run = async (server, durationMs) => {
        for (const each of servers) process.kill(each.pid, each === server ? "SIGCONT" : "SIGSTOP");
        const job = { ports: [server.ingressPort], serverPids: [server.pid], clients: CLIENTS };
        const asked = requests(server === plain ? "plain" : "archiving");
        const result = await generator.run({ ...job, requests: asked, warmupMs: 0, durationMs });
        if (result.errors > 0) errors.push(`${name}: ${result.firstError}`);
        return result;
      };
      for (const server of servers) await run(server, WARMUP_MS);
      const rates = await compareRates(run, servers, rounds * TURNS_PER_ROUND);
      rows.push([name, ...rates, ...(await compareLatencies(run, archiving, { rounds, store }))]);
    }
    console.log(align(rows));
    console.log(`Written to ${writeResults("backups", rows)}`);
  } finally {
    deployment.stop();
    generator.stop();
    for (const { pid } of servers) process.kill(pid, "SIGCONT");
    await Promise.all(servers.map((server) => server.stop()));
  }
  return errors;
}

async function compareRates(run: Run, servers: readonly [Server, Server], turns: number) {
  const results = new Map<Server, JobResult[]>(servers.map((server) => [server, []]));
  for (let turn = 0; turn < turns; turn++) {
    for (const server of turn % 2 === 0 ? servers : servers.toReversed()) {
      results.get(server)?.push(await run(server, TURN_MS));
    }
  }
  const sum = (server: Server, field: "answers" | "seconds" | "serverCpuMs") =>
    (results.get(server) ?? []).reduce((all, result) => all + result[field], 0);
  const rate = (server: Server) => sum(server, "answers") / sum(server, "seconds");
  const cpu = (server: Server) => sum(server, "serverCpuMs") / sum(server, "answers");
  const [plain, archiving] = servers;
  const ratios = [rate(archiving) / rate(plain), cpu(archiving) / cpu(plain)];
  return [rate(plain).toFixed(0), ...ratios.map((ratio) => ratio.toFixed(3))];
}

/** Compares turns during a backup with as many without one, and says how fast it writes. */
async function compareLatencies(
  run: Run,
  server: Server,
  { rounds, store }: { readonly rounds: number; readonly store: string },
) {
  const admin = `http://127.0.0.1:${server.adminPort}`;
  const [fingerprint = ""] = readdirSync(join(store, "backups"));
  const parts = join(store, "backups", fingerprint, "parts");
  const isRunning = async () => (await backupStatus(admin)).running !== undefined;
  let [usualMs, duringMs, usualCalls, duringCalls, writtenBytes] = [0, 0, 0, 0, 0];
  for (let round = 0; round < rounds; round++) {
    const usual = await run(server, LATENCY_TURN_MS);
    const storedBytes = directoryBytes(parts);
    await askBackups(admin, "create", { isFull: true });
    const during = await run(server, LATENCY_TURN_MS);
    writtenBytes += directoryBytes(parts) - storedBytes;
    usualCalls += usual.answers;
    duringCalls += during.answers;
    if (!(await isRunning())) throw new Error("The backup ended within a turn: add --rounds");
    console.error(`p99 ${usual.p99Ms.toFixed(1)} ms, in a backup ${during.p99Ms.toFixed(1)} ms`);
    usualMs += usual.p99Ms;
    duringMs += during.p99Ms;
    while (await isRunning()) await sleep(200);
  }
  const { last } = await backupStatus(admin);
  return [
    (duringMs / usualMs).toFixed(2),
    (duringCalls / usualCalls).toFixed(2),
    (writtenBytes / (1e3 * rounds * LATENCY_TURN_MS)).toFixed(1),
    ((last?.bytes ?? 0) / 1e6).toFixed(0),
  ];
}

export async function askBackups(admin: string, service: string, request = {}): Promise<unknown> {
  const answer = await fetch(`${admin}/stet/cluster/backups.${service}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(request),
  });
  if (!answer.ok) throw new Error(await answer.text());
  return answer.json();
}

export async function backupStatus(admin: string): Promise<BackupStatus> {
  return (await askBackups(admin, "status")) as BackupStatus;
}
