/** Compares values of `worker.threads` in alternating rounds, with equal clients for each node. */
import { setTimeout as sleep } from "node:timers/promises";
import { nodePids } from "#fixtures/machine-nodes";
import { type ClusterNode, TestCluster } from "../faults/failover/cluster.ts";
import { readStatus } from "../faults/failover/leaders.ts";
import { createNetwork } from "../faults/failover/network.ts";
import { readCounts } from "./counts.ts";
import { Deployment, Generator } from "./helpers.ts";
import { PARTITION_COUNTS, portOf } from "./nodes.ts";
import type { Options } from "./options.ts";
import { cpuMs, readCalls, residentBytes, wakeUps, writeCalls } from "./process-usage.ts";
import { chooseServers } from "./real-work/run-real-work.ts";
import { align, writeResults } from "./report.ts";
import { warmUp } from "./warm-up.ts";

const DEPLOYMENT_PORT_OFFSET = 8;
/** A turn's costs include this time after it, in which the nodes store their rows. */
const SETTLE_MS = 1_000;
const SPREAD_SECONDS_MAX = 120;
const CPU = "CPU µs/call";

type Figures = Record<string, number>;

interface Machine {
  readonly server: string;
  readonly threads: number;
  readonly label: string;
  readonly node: ClusterNode;
  readonly total: { calls: number; seconds: number; readonly costs: Figures };
}

/** Prints and writes the figures; returns what failed. */
export async function runThreads(options: Options, directory: string): Promise<string[]> {
  await using stack = new AsyncDisposableStack();
  const generator = stack.adopt(await Generator.start(), (each) => each.stop());
  const machines = await startMachines(options, directory, stack);
  const errors: string[] = [];
  const load = async ({ label, node, threads }: Machine, durationMs: number) => {
    const result = await generator.run({
      ports: [portOf(node.addresses.ingress)],
      serverPids: [],
      clients: threads * (options.clients[0] as number),
      requests: { kind: "count", ledger: label },
      warmupMs: 0,
      durationMs,
      countsDrain: true,
    });
    if (result.errors > 0) errors.push(`${label}: ${result.errors} errors: ${result.firstError}`);
    return result;
  };
  for (const machine of machines) {
    const { label, node } = machine;
    const server = { label, pids: nodePids(node.process), secondsMax: options.warmUpSeconds };
    console.log(await warmUp({ ...server, target: "stet", load: (ms) => load(machine, ms) }));
  }
  await sleep(SETTLE_MS);
  for (let round = 0; round < options.rounds; round++) {
    for (const machine of round % 2 === 0 ? machines : machines.toReversed()) {
      const { label, node, total } = machine;
      // A scrape costs CPU time, so the metrics are read first and last.
      const before: Figures = { ...(await readMetrics(node)), ...readUsage(node) };
      const { answers, seconds } = await load(machine, options.seconds * 1_000);
      await sleep(SETTLE_MS);
      const after = { ...readUsage(node), ...(await readMetrics(node)) };
      for (const [name, value] of Object.entries(after)) {
        total.costs[name] = (total.costs[name] ?? 0) + value - (before[name] as number);
      }
      total.calls += answers;
      total.seconds += seconds;
      console.error(`Round ${round + 1}, ${label}: ${(answers / seconds).toFixed(0)}/s`);
    }
  }
  const figures = Object.fromEntries(machines.map((one) => [one.label, figuresOf(one, machines)]));
  for (const { label: ledger, node } of machines) {
    const { differences } = await generator.check({ port: portOf(node.addresses.ingress), ledger });
    errors.push(...differences.map((text) => `${ledger}, ${text}`));
  }
  console.log(`\n${formatFigures(figures)}`);
  console.log(`Written to ${writeResults("threads", { options, figures, errors })}`);
  return errors;
}

async function startMachines(options: Options, directory: string, stack: AsyncDisposableStack) {
  const deployment = await Deployment.start("light", options.portBase + DEPLOYMENT_PORT_OFFSET);
  stack.defer(() => deployment.stop());
  const machines: Machine[] = [];
  for (const threads of options.threads) {
    for (const [server, choice] of chooseServers(options, directory)) {
      const label = `${threads} x ${server}`;
      console.error(`Starting ${label}`);
      // The machine's further nodes take the ports of the network's other hosts.
      const network = stack.adopt(await createNetwork(threads), (each) => each.close());
      const size = { threads: [threads], partitionCount: Math.max(PARTITION_COUNTS.stet, threads) };
      const cluster = await TestCluster.start({ ...choice, ...size, network });
      stack.defer(() => cluster.dispose());
      await whenSpread(cluster);
      await cluster.register(`http://127.0.0.1:${deployment.port}`);
      const total = { calls: 0, seconds: 0, costs: {} };
      machines.push({ server, threads, label, node: cluster.nodes[0] as ClusterNode, total });
    }
  }
  return machines;
}

/** A machine has one replica of each partition, so only the cluster can spread the leaders. */
async function whenSpread(cluster: TestCluster): Promise<void> {
  for (let second = 0; second < SPREAD_SECONDS_MAX; second++) {
    const { nodes, partitions } = await readStatus(cluster);
    const led = nodes.map(({ nodeId }) => partitions.filter((p) => p.leaderNode === nodeId).length);
    if (Math.max(...led) - Math.min(...led) <= 1) return;
    await sleep(1_000);
  }
  throw new Error(`The partitions did not spread over ${cluster.threadCount} nodes`);
}

/** The first node's metrics cover its whole machine. */
async function readMetrics({ process, addresses }: ClusterNode): Promise<Figures> {
  const counts = await readCounts([{ pid: process.pid, address: addresses.node }]);
  const names = ["Raft messages", "peer calls", "forwards", "log writes", "store writes"] as const;
  return Object.fromEntries(names.map((name) => [`${name}/call`, counts[name]]));
}

function readUsage(node: ClusterNode): Figures {
  return {
    [CPU]: sumOver(node, cpuMs) * 1_000,
    "read syscalls/call": sumOver(node, readCalls),
    "write syscalls/call": sumOver(node, writeCalls),
    "wake-ups/call": sumOver(node, wakeUps),
  };
}

/** The sum includes the parent of the nodes. */
function sumOver({ process }: ClusterNode, read: (pid: number) => number): number {
  return [...new Set([process.pid, ...nodePids(process)])].reduce((sum, pid) => sum + read(pid), 0);
}

function figuresOf(machine: Machine, all: readonly Machine[]): Figures {
  const { server, threads, node, total } = machine;
  const cpuOf = (each: Machine) => (each.total.costs[CPU] as number) / each.total.calls;
  const first = all.find((each) => each.server === server) as Machine;
  const baseline = all.find((each) => each.server === "baseline" && each.threads === threads);
  const costs = Object.entries(total.costs).map(([name, sum]) => [name, sum / total.calls]);
  return {
    "calls/s": total.calls / total.seconds,
    "MB/node": sumOver(node, residentBytes) / threads / 1e6,
    ...Object.fromEntries(costs),
    [`CPU / that of ${first.threads} x`]: cpuOf(machine) / cpuOf(first),
    ...(baseline && { "CPU / baseline's": cpuOf(machine) / cpuOf(baseline) }),
  };
}

function formatFigures(byLabel: Readonly<Record<string, Figures>>): string {
  const columns = Object.values(byLabel);
  const format = (value = Number.NaN) =>
    Number.isNaN(value) ? "-" : value.toFixed(value < 100 ? 3 : 0);
  const rowOf = (name: string) => [name, "", ...columns.map((figures) => format(figures[name]))];
  return align([["", "", ...Object.keys(byLabel)], ...Object.keys(columns[0] ?? {}).map(rowOf)]);
}
