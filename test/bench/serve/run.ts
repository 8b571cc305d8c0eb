// Measures the CPU time of a worker's process per call, behind the library's `serve` and behind
// `restate.serve`. One node calls both in alternating rounds.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ForkedProcess } from "#fixtures/forked-process";
import { findFreePorts } from "#fixtures/free-ports";
import { callOverHttp2 } from "../load/http2-load.ts";
import { cpuMs, peakBytes } from "../process-usage.ts";
import { align } from "../report.ts";
import { Server } from "../servers.ts";

const WORKLOADS = [
  { name: "empty", handler: "echo", bytes: 0, clients: 32, total: 5_000 },
  { name: "alone", handler: "echo", bytes: 0, clients: 1, total: 1_500 },
  { name: "order", handler: "steps", bytes: 2_000, clients: 32, total: 1_500 },
  { name: "100kB", handler: "step", bytes: 100_000, clients: 16, total: 300 },
  { name: "1MB", handler: "step", bytes: 1_000_000, clients: 4, total: 40 },
] as const;
const WARM_UP_ROUNDS = 2;

const { values } = parseArgs({
  options: {
    only: { type: "string", default: WORKLOADS.map(({ name }) => name).join() },
    rounds: { type: "string", default: "5" },
    transport: { type: "string", default: "own" },
    "port-base": { type: "string", default: "24800" },
  },
});
const workloads = values.only.split(",").map((name) => {
  const workload = WORKLOADS.find((each) => each.name === name);
  if (workload === undefined) throw new Error(`There is no workload "${name}"`);
  return workload;
});

function median(samples: readonly number[]): number {
  return samples.toSorted((left, right) => left - right)[samples.length >> 1] ?? Number.NaN;
}

/** Runs a workload on new workers, and returns a row for each. */
async function measure(server: Server, workload: (typeof WORKLOADS)[number]): Promise<string[][]> {
  const body = Buffer.from(JSON.stringify("x".repeat(workload.bytes)));
  const workers = ["sdk", values.transport].map((way) => ({
    way,
    child: new ForkedProcess(join(import.meta.dirname, "worker.ts")),
    cpuUs: [] as number[],
    perSecond: [] as number[],
  }));
  try {
    for (const { way, child } of workers) {
      const [port] = await findFreePorts(1);
      await child.start(String(port), way);
      await server.register(port as number);
    }
    for (let round = -WARM_UP_ROUNDS; round < Number(values.rounds); round++) {
      for (const { way, child, cpuUs, perSecond } of round % 2 ? workers : workers.toReversed()) {
        const headers = {
          ":path": `/${way}/${workload.handler}`,
          "content-type": "application/json",
        };
        const [startMs, startCpuMs] = [performance.now(), cpuMs(child.pid)];
        await callOverHttp2(server.ingressPort, { headers, body }, workload);
        if (round < 0) continue;
        cpuUs.push(((cpuMs(child.pid) - startCpuMs) * 1_000) / workload.total);
        perSecond.push((workload.total * 1_000) / (performance.now() - startMs));
      }
    }
    return workers.map(({ way, child, cpuUs, perSecond }) => {
      const ratios = cpuUs.map((us, round) => us / (workers[0]?.cpuUs[round] as number));
      const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
      return [
        `${workload.name}, ${way}`,
        `${median(cpuUs).toFixed(0)} µs`,
        way === "sdk" ? "" : `${median(ratios).toFixed(2)} (${range})`,
        `${median(perSecond).toFixed(0)}/s`,
        `${(peakBytes(child.pid) / 1e6).toFixed(0)} MB`,
      ];
    });
  } finally {
    await Promise.all(workers.map(({ child }) => child.kill()));
  }
}

const directory = mkdtempSync(join(tmpdir(), "stet-serve-bench-"));
const server = await Server.start({
  target: "stet",
  directory,
  portBase: Number(values["port-base"]),
});
try {
  const rows = [["", "CPU per call", "beside restate.serve", "calls", "peak memory"]];
  for (const workload of workloads) rows.push(...(await measure(server, workload)));
  console.log(align(rows));
} finally {
  await server.stop();
  rmSync(directory, { recursive: true });
}
