/** Finds what three nodes can take, and then offers them twice as much. */
import { setTimeout as sleep } from "node:timers/promises";
import { TestCluster } from "../faults/failover/cluster.ts";
import { countElections } from "../faults/failover/leaders.ts";
import { createNetwork } from "../faults/failover/network.ts";
import { SERVICES } from "./deployment/services.ts";
import { Deployment, Generator } from "./helpers.ts";
import type { MixedJob, MixedResult } from "./load/jobs.ts";
import { PARTITION_COUNTS, portOf } from "./nodes.ts";
import type { Options } from "./options.ts";
import { residentBytes, totalCpuMs } from "./process-usage.ts";
import type { Target } from "./servers.ts";
import { warmUp } from "./warm-up.ts";

const NODES = 3;
const DEPLOYMENT_PORT_OFFSET = 8;
const OVERLOAD_FACTOR = 2;
/** The better of these rounds is the peak. */
const PEAK_CLIENTS = [384, 1_536] as const;
/** Rounds take a sixth of the overload's time, and no longer than this. */
const PEAK_SECONDS_MAX = 15;
/** Throughput and memory are read so many times during the overload. */
const PARTS = 5;
/** The deployment has got all that was accepted when nothing arrives for this long. */
const QUIET_MS = 1_000;

/** What the cluster did in a stretch of time. */
interface Part {
  /** Handlers that ran. */
  readonly perSecond: number;
  /** CPU time of the nodes for each handler that ran, with that of the refusals. */
  readonly cpuUs: number;
  /** The same for the load generator, which shares the cores. */
  readonly generatorCpuUs: number;
  /** Of the largest node, at the end. */
  readonly residentBytes: number;
}

interface Parties {
  readonly cluster: TestCluster;
  readonly deployment: Deployment;
  readonly generator: Generator;
}

/** Measures one server, and reports each figure by its name. Returns what failed. */
export async function measureOverload(
  target: Target,
  { seconds, portBase, warmUpSeconds }: Options,
  report: (what: string, value: string) => void,
): Promise<readonly string[]> {
  const generator = await Generator.start();
  const deployment = await Deployment.start("light", portBase + DEPLOYMENT_PORT_OFFSET);
  const network = await createNetwork(NODES);
  let cluster: TestCluster | undefined;
  try {
    const partitionCount = PARTITION_COUNTS[target];
    cluster = await TestCluster.start({ target, network, nodeCount: NODES, partitionCount });
    await cluster.spreadLeaders();
    await cluster.register(`http://127.0.0.1:${deployment.port}`);
    const parties = { cluster, deployment, generator };
    report("warm-up", await warmUpCluster(parties, warmUpSeconds));
    return await overload(parties, seconds, report);
  } finally {
    generator.stop();
    deployment.stop();
    await cluster?.dispose();
    network.close();
  }
}

async function overload(
  parties: Parties,
  seconds: number,
  report: (what: string, value: string) => void,
): Promise<readonly string[]> {
  const { cluster } = parties;
  const peak = await findPeak(parties, Math.min(seconds / 6, PEAK_SECONDS_MAX));
  report("peak", `${peak.perSecond.toFixed(0)} calls/s, CPU ${peak.cpuUs.toFixed(0)} µs/call`);
  report("peak: generator's CPU per call", `${peak.generatorCpuUs.toFixed(0)} µs`);
  const perSecond = peak.perSecond * OVERLOAD_FACTOR;
  const elections = await countElections(cluster);
  const logStarts = cluster.nodes.map(({ process }) => process.log.length);
  const { parts, result, ran } = await load(parties, { perSecond }, seconds, PARTS);
  const logs = cluster.nodes.map(({ process }, i) => process.log.slice(logStarts[i])).join("");
  const list = (format: (part: Part) => string) => parts.map(format).join(", ");
  const { accepted, refused } = result;
  report("overload: offered", `${perSecond.toFixed(0)} requests/s for ${seconds} s`);
  const shares = list((part) => (part.perSecond / peak.perSecond).toFixed(2));
  report("overload: of the peak, in each fifth", shares);
  report("overload: CPU per call", `${list(({ cpuUs }) => cpuUs.toFixed(0))} µs`);
  const efficiency = list(({ cpuUs }) => (peak.cpuUs / cpuUs).toFixed(2));
  report("overload: calls per CPU second, of the peak's", efficiency);
  const generatorUs = list(({ generatorCpuUs }) => generatorCpuUs.toFixed(0));
  report("overload: generator's CPU per call", `${generatorUs} µs`);
  report(
    "overload: largest node",
    `${list((part) => (part.residentBytes / 2 ** 20).toFixed(0))} MB`,
  );
  report("overload: accepted", describe(accepted));
  report("overload: refused with 429", describe(refused));
  report("overload: of these without Retry-After", `${result.refusedWithoutAdvice}`);
  report("overload: not sent, as all connections waited", `${result.unsent}`);
  const newLeaders = (await countElections(cluster)) - elections;
  report("overload: new leaders", `${newLeaders}`);
  if (cluster.target === "stet") {
    report("overload: nodes taken for down", `${logs.split("A node is down").length - 1}`);
  }
  report("overload: handlers that ran, less accepted requests", `${ran - accepted.count}`);
  const errors = result.errors > 0 ? [`${result.errors} errors, first: ${result.firstError}`] : [];
  if (ran < accepted.count) errors.push(`${accepted.count - ran} accepted requests did not run`);
  // After a change of leader, a handler may run again.
  if (cluster.target === "stet" && newLeaders === 0 && ran > accepted.count + result.errors) {
    errors.push(`${ran - accepted.count} handlers ran for requests that were not accepted`);
  }
  return errors;
}

/** A peak that was taken while V8 still compiles would be too low. */
function warmUpCluster(parties: Parties, secondsMax: number): Promise<string> {
  const { target, nodes } = parties.cluster;
  return warmUp({
    label: target,
    target,
    pids: nodes.map(({ process }) => process.pid),
    secondsMax,
    async load(durationMs) {
      const seconds = durationMs / 1_000;
      const { result, ran } = await load(parties, { clients: PEAK_CLIENTS[0] }, seconds, 1);
      if (result.errors > 0) throw new Error(`Warm-up: ${result.firstError}`);
      return { answers: ran, seconds };
    },
  });
}

async function findPeak(parties: Parties, seconds: number): Promise<Part> {
  const rounds: Part[] = [];
  for (const clients of PEAK_CLIENTS) {
    const { parts, result } = await load(parties, { clients }, seconds, 1);
    if (result.errors > 0) throw new Error(`${clients} clients: ${result.firstError}`);
    rounds.push(...parts);
  }
  return rounds.reduce((best, round) => (round.perSecond > best.perSecond ? round : best));
}

/** Runs one load, and waits until the handlers of all its sends have run. */
async function load(
  { cluster, deployment, generator }: Parties,
  pace: MixedJob["pace"],
  seconds: number,
  partCount: number,
): Promise<{ readonly parts: Part[]; readonly result: MixedResult; readonly ran: number }> {
  const pids = cluster.nodes.map(({ process }) => process.pid);
  const ports = cluster.nodes.map(({ addresses }) => portOf(addresses.ingress));
  const read = async () => {
    const { count } = await deployment.readArrivals();
    const generatorCpuMs = totalCpuMs([generator.pid]);
    return { count, atMs: performance.now(), cpuMs: totalCpuMs(pids), generatorCpuMs };
  };
  await deployment.resetArrivals();
  const durationMs = seconds * 1_000;
  await generator.prepareMixed({ ports, path: `/${SERVICES.bench}/timer`, pace, durationMs });
  const running = generator.runMixed();
  const parts: Part[] = [];
  const start = await read();
  let before = start;
  while (parts.length < partCount) {
    await sleep(start.atMs + (durationMs * (parts.length + 1)) / partCount - performance.now());
    const now = await read();
    const count = now.count - before.count;
    parts.push({
      perSecond: (count * 1_000) / (now.atMs - before.atMs),
      cpuUs: ((now.cpuMs - before.cpuMs) * 1_000) / count,
      generatorCpuUs: ((now.generatorCpuMs - before.generatorCpuMs) * 1_000) / count,
      residentBytes: Math.max(...pids.map(residentBytes)),
    });
    before = now;
  }
  const result = await running;
  for (let ran = -1; ; await sleep(QUIET_MS)) {
    const { count } = await deployment.readArrivals();
    if (count === ran || count === result.accepted.count) return { parts, result, ran: count };
    ran = count;
  }
}

function describe({ count, p50Ms, p99Ms }: MixedResult["accepted"]): string {
  return count === 0 ? "0" : `${count}, p50 ${p50Ms} ms, p99 ${p99Ms} ms`;
}
