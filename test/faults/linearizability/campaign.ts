/** A cluster, clients of all its nodes, and one fault after the other. */
import { setTimeout as sleep } from "node:timers/promises";
import { nodePids, signalProcess } from "../../fixtures/machine-nodes.ts";
import { type ClusterNode, TestCluster } from "../failover/cluster.ts";
import { FAULTS, type Fault, faultOf } from "../failover/faults.ts";
import { shuffleLeaders } from "../failover/leaders.ts";
import type { Network } from "../failover/network.ts";
import { Calls } from "./calls.ts";
import { checkHistory, type Verdict } from "./checker.ts";
import type { History } from "./history.ts";
import { type Plant, plantInto } from "./plant.ts";
import { Workload } from "./workload.ts";

/** What is run. */
export interface CampaignOptions {
  readonly network: Network;
  readonly nodeCount: number;
  /** Nodes of each machine; with several, faults also strike one of them alone. */
  readonly threads: readonly number[];
  readonly partitionCount: number;
  readonly clientCount: number;
  readonly durationMs: number;
  /** A defect to put into what was recorded. */
  readonly plant: Plant | undefined;
  readonly random: (bound: number) => number;
  readonly onProgress: (line: string) => void;
}

/** What came out. */
export interface CampaignReport {
  readonly faults: Readonly<Record<string, number>>;
  readonly histories: readonly History[];
  readonly verdicts: readonly { readonly history: History; readonly verdict: Verdict }[];
}

/** How long a fault lasts, and the time between two. */
const FAULT_MS_MIN = 1_500;
const FAULT_MS_SPREAD = 2_500;
const BETWEEN_MS = 1_500;
const SHUFFLE_PAUSE_MS = 200;

/** Runs a campaign; the network stays open. */
export async function runCampaign(options: CampaignOptions): Promise<CampaignReport> {
  const { partitionCount, clientCount, random, onProgress } = options;
  await using cluster = await TestCluster.start({ target: "stet", ...options });
  await cluster.deploy();
  const ingresses = cluster.nodes.map(({ addresses }) => addresses.ingress);
  const workload = new Workload({ ingresses, clientCount, partitionCount, random });
  const calls = new Calls({ ingresses, partitionCount, random });
  workload.start();
  calls.start();
  const faults = await strike(cluster, options);
  await cluster.waitUntilSettled();
  const recorded = [...(await workload.finish()), ...(await calls.finish())];
  onProgress(`checking ${recorded.length} objects`);
  const { plant } = options;
  const histories = plant === undefined ? recorded : plantInto(recorded, plant);
  const verdicts = histories.map((history) => ({ history, verdict: checkHistory(history) }));
  return { faults, histories, verdicts };
}

/** One fault after the other until the time is over; every one is undone. */
async function strike(
  cluster: TestCluster,
  { network, threads, durationMs, random, onProgress }: CampaignOptions,
): Promise<Readonly<Record<string, number>>> {
  const possible: readonly Strike[] = [
    ...FAULTS.filter((name) => name !== "cut" || network.canCut).map(faultOf),
    ...(network.canCut ? [BROKEN_LINK] : []),
    restlessLeaders(random),
    ...(Math.max(...threads) > 1 ? [killOfOneNode(random), freezeOfOneNode(random)] : []),
  ];
  const counts: Record<string, number> = {};
  const endMs = performance.now() + durationMs;
  for (let turn = random(possible.length); performance.now() < endMs; turn++) {
    await sleep(BETWEEN_MS);
    const fault = possible[turn % possible.length] as Strike;
    const victim = random(cluster.nodes.length);
    const lastsMs = FAULT_MS_MIN + random(FAULT_MS_SPREAD);
    const where = fault.isEverywhere ? "" : ` of ${cluster.nodes[victim]?.name}`;
    onProgress(`${fault.title}${where} for ${lastsMs} ms`);
    fault.apply(cluster, victim);
    await sleep(lastsMs);
    await fault.undo(cluster, victim);
    counts[fault.title] = (counts[fault.title] ?? 0) + 1;
    // The next one would otherwise take the majority away, and nothing would happen at all.
    await cluster.waitUntilSettled();
  }
  return counts;
}

interface Strike extends Pick<Fault, "title" | "apply" | "undo"> {
  /** It does not strike the victim alone. */
  readonly isEverywhere?: true;
}

/** Two nodes cannot reach each other, while the third one reaches both. */
const BROKEN_LINK: Strike = {
  title: "broken link",
  apply: ({ network, nodes }, victim) => network.cutLink(victim, (victim + 1) % nodes.length),
  undo: async ({ network, nodes }, victim) => network.healLink(victim, (victim + 1) % nodes.length),
};

/** One node of a machine dies, which the machine starts again. */
function killOfOneNode(random: (bound: number) => number): Strike {
  return {
    title: "SIGKILL of one node",
    apply: (cluster, victim) => signalProcess(anyNodeOf(cluster, victim, random), "SIGKILL"),
    undo: async (cluster, victim) => {
      // It was the only one.
      if (cluster.nodes[victim]?.process.isRunning === false) cluster.startNode(victim);
    },
  };
}

/** One node of a machine stands still, while its neighbours work. */
function freezeOfOneNode(random: (bound: number) => number): Strike {
  let frozen = 0;
  return {
    title: "SIGSTOP of one node",
    apply: (cluster, victim) => {
      frozen = anyNodeOf(cluster, victim, random);
      signalProcess(frozen, "SIGSTOP");
    },
    undo: async () => signalProcess(frozen, "SIGCONT"),
  };
}

function anyNodeOf(
  { nodes }: TestCluster,
  machine: number,
  random: (bound: number) => number,
): number {
  const pids = nodePids((nodes[machine] as ClusterNode).process);
  return pids[random(pids.length)] as number;
}

/** Every partition gets another leader, again and again, while all nodes are well. */
function restlessLeaders(random: (bound: number) => number): Strike {
  let isStopping = false;
  let moving: Promise<void> | undefined;
  const run = async (cluster: TestCluster): Promise<void> => {
    while (!isStopping) {
      await shuffleLeaders(cluster, random);
      await sleep(SHUFFLE_PAUSE_MS);
    }
  };
  return {
    title: "leaders on the move",
    isEverywhere: true,
    apply: (cluster) => {
      isStopping = false;
      moving = run(cluster);
    },
    undo: async () => {
      isStopping = true;
      await moving;
    },
  };
}
