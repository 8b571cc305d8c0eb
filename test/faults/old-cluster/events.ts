/** What happens to each cluster of the first part, one cluster after the other. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { assertPresent } from "#base/assert";
import type { InvocationList } from "#core/api-types/lists";
import { NodeProcess } from "#fixtures/node-process";
import { askBackups, backupStatus } from "../../bench/backups.ts";
import { cpuMs, directoryBytes, peakBytes, queryPeakBytes } from "../../bench/process-usage.ts";
import { isSettled, readStatus } from "../failover/leaders.ts";
import { until } from "../harness.ts";
import { SEEDS, type Sizes } from "./aging.ts";
import { callDuring, type Felt, nextCall } from "./callers.ts";
import type { KeyedCopy } from "./copy-rows.ts";
import type { Figures } from "./figures.ts";
import { countBySql, findUnequalReplicas } from "./proofs.ts";
import { LONG, MIB, NODE_COUNT, PARTITION_COUNT, requestJson, type Site } from "./site.ts";

export interface Subject {
  readonly site: Site;
  /** Both clusters get the same calls, so both have the sizes of the aged one here. */
  readonly sizes: Sizes;
  readonly copies: readonly KeyedCopy[];
  /** The URL of the cluster's backups. */
  readonly bucket: string;
  check(name: string, problems: readonly string[]): void;
}

const FIRST_PAGE = ["stet/summary", "stet/cluster", "stet/outlook", "services"];
const RETAINED = "SELECT count(*) AS count FROM sys_invocation WHERE status = 'completed'";
/** Callers go on for this long after the new leaders are known. */
const AFTER_FAILOVER_MS = 3_000;

function startStopwatch(): () => number {
  const startMs = performance.now();
  return () => (performance.now() - startMs) / 1_000;
}

async function withCallers(
  { site, sizes, check }: Subject,
  event: string,
  work: () => Promise<unknown>,
): Promise<Felt> {
  const felt = await callDuring(site, sizes, work);
  check(`no call fails during ${event}`, felt.errors);
  return felt;
}

export async function killAndStart(subject: Subject): Promise<Figures> {
  const { cluster } = subject.site;
  const victim = NODE_COUNT - 1;
  await cluster.spreadLeaders();
  const felt = await withCallers(subject, "a failover", async () => {
    await cluster.kill(victim);
    await until(async () => {
      const leaders = [...(await cluster.leaders()).values()].filter((node) => node !== victim);
      return leaders.length < PARTITION_COUNT && `${leaders.length} partitions have a leader`;
    });
    await sleep(AFTER_FAILOVER_MS);
  });
  const process = cluster.nodes[victim]?.process as NodeProcess;
  const seconds = startStopwatch();
  cluster.startNode(victim);
  await process.whenReady();
  const figures = {
    failoverWait: felt.longestSeconds,
    start: seconds(),
    startCpu: cpuMs(process.pid) / 1_000,
    startMemory: peakBytes(process.pid) / MIB,
  };
  await cluster.waitUntilSettled();
  return figures;
}

/** Sends the requests of the console's first page and list to a node that has no index yet. */
export async function openConsole({ site, sizes, copies }: Subject): Promise<Figures> {
  const { pid, dataFolder } = assertPresent(site.cluster.nodes[0], "a node runs").process;
  const newest = (await site.call(nextCall(sizes))).invocationId;
  const unfinishedCount = copies.length === 0 ? 0 : SEEDS.unfinished;
  const [seconds, startCpuMs] = [startStopwatch(), site.cpuMs];
  await Promise.all(FIRST_PAGE.map((path) => site.admin("GET", `/${path}`)));
  const firstPage = seconds();
  await until(async () => {
    const [all, unfinished] = await Promise.all([list(site), list(site, "handler:wait")]);
    if (!all.invocations.some(({ id }) => id === newest)) return "the newest call is missing";
    return unfinished.invocations.length < unfinishedCount && "unfinished calls are missing";
  }, LONG);
  const firstList = seconds();
  await waitForIndex(site);
  return {
    firstPage,
    firstList,
    indexCpu: (site.cpuMs - startCpuMs) / 1_000,
    indexDisk: directoryBytes(join(dataFolder, "sql")) / MIB,
    indexMemory: queryPeakBytes(pid) / MIB,
  };
}

function list(site: Site, show = ""): Promise<InvocationList> {
  return site.admin("GET", `/stet/invocations?show=${show}&about=true&limit=200`);
}

function waitForIndex(site: Site): Promise<void> {
  const findProblem = async () => (await list(site)).indexing !== null && "the index is incomplete";
  return until(findProblem, { ...LONG, pauseMs: 2_000 });
}

export async function backUpAndRestore(subject: Subject): Promise<Figures> {
  const { site } = subject;
  const admin = site.adminUrl();
  // At the default pace, the nodes' own count of so many invocations takes most of an hour.
  await waitForIndex(site);
  const retained = await countBySql(admin, RETAINED);
  const [seconds, startCpuMs] = [startStopwatch(), site.cpuMs];
  const felt = await withCallers(subject, "a backup", async () => {
    await askBackups(admin, "create");
    await until(async () => {
      const { last, failure } = await backupStatus(admin);
      if (failure !== undefined) throw new Error(`The backup has failed: ${failure.reason}`);
      return last === undefined && "the backup runs";
    }, LONG);
  });
  return {
    backup: seconds(),
    backupCpu: (site.cpuMs - startCpuMs) / 1_000,
    backupSize: ((await backupStatus(admin)).last?.bytes ?? Number.NaN) / MIB,
    backupWait: felt.longestSeconds,
    ...(await restore(subject, retained)),
  };
}

async function restore({ bucket, copies, check }: Subject, retained: number): Promise<Figures> {
  const seconds = startStopwatch();
  const node = await NodeProcess.start({
    settings: {
      WORKER__SNAPSHOTS__RESTORE: "paused",
      WORKER__SNAPSHOTS__RESTORE_FROM: bucket,
      WORKER__BACKGROUND_SCAN_RATE: "1GiB",
    },
    startsUnready: true,
  });
  try {
    await until(() => {
      if (!node.isRunning) throw new Error(`The restore has ended:\n${node.log.slice(-2_000)}`);
      return !node.log.includes("Node is ready") && "the restore runs";
    }, LONG);
    const figures = { restore: seconds(), restoreCpu: cpuMs(node.pid) / 1_000 };
    const restored = await countRetained(node);
    const problems = restored >= retained ? [] : [`${restored} of ${retained} invocations`];
    for (const { id } of copies) {
      await requestJson("GET", `${node.admin}/stet/invocations/${id}`).catch((error) => {
        problems.push(String(error));
      });
    }
    check("the restored cluster has the invocations", problems);
    return figures;
  } finally {
    await node.dispose();
  }
}

/** Sums up a metric that has a series for each partition, once its leader has counted. */
async function countRetained({ node }: NodeProcess): Promise<number> {
  let counts: number[] = [];
  await until(async () => {
    const text = await (await fetch(`${node}/metrics`)).text();
    const lines = text.matchAll(/^stet_retained_invocations\S* (\d+)/gm);
    counts = [...lines].map(([, count]) => Number(count));
    return counts.length !== PARTITION_COUNT && `${counts.length} partitions have counted`;
  });
  return counts.reduce((sum, count) => sum + count);
}

export async function joinNode(subject: Subject): Promise<Figures> {
  const { site, check } = subject;
  const { cluster } = site;
  const share = (PARTITION_COUNT * NODE_COUNT) / (NODE_COUNT + 1);
  const [seconds, startCpuMs] = [startStopwatch(), site.cpuMs];
  const felt = await withCallers(subject, "a join", async () => {
    const { name } = await cluster.addNode();
    await until(async () => {
      const { nodes, partitions } = await readStatus(cluster);
      const count = nodes.find(({ nodeName }) => nodeName === name)?.report?.replicas.length ?? 0;
      if (count < share) return `${name} has ${count} of ${share} replicas`;
      if (partitions.some(({ members }) => members.length > NODE_COUNT)) return "replicas move";
      return (await isSettled(cluster).catch(String)) ?? false;
    }, LONG);
  });
  const figures = {
    join: seconds(),
    joinCpu: (site.cpuMs - startCpuMs) / 1_000,
    joinP99: felt.p99Ms,
    joinWait: felt.longestSeconds,
  };
  check("the replicas are equal after a join", await findUnequalReplicas(cluster));
  return figures;
}
