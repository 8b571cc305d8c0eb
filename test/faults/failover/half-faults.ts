/** The faults of the bench that break a node by halves. The production day has the same ones. */
import type { NameServer } from "../production-day/name-server.ts";
import type { ClusterNode, TestCluster } from "./cluster.ts";
import type { Fault, FaultName } from "./faults.ts";
import * as harm from "./harm.ts";
import { isSettled, verifyReplicas } from "./leaders.ts";

export const HALF_FAULTS = [
  "hung-disk",
  "slow-disk",
  "thin-link",
  "lossy-link",
  "hidden-deployment",
  "wrong-clock",
  "flipped-bit",
  "lonely-node",
  "slow-names",
] as const;

export type HalfFaultName = (typeof HALF_FAULTS)[number];

export type BenchFaultName = FaultName | HalfFaultName;

export interface HalfFault extends Omit<Fault, "name"> {
  readonly name: HalfFaultName;
  /** The fault ends by itself after this time, and cannot be handled before. */
  readonly lastsMs: number;
  /** Tells whether the server has done what the fault calls for. */
  isHandled(cluster: TestCluster, victim: number): Promise<boolean>;
}

/** What some of the faults strike besides the nodes. */
export interface Surroundings {
  readonly deploymentUri: string;
  readonly names: NameServer;
}

interface Recipe {
  strike(cluster: TestCluster, node: ClusterNode, surroundings: Surroundings): harm.Mend;
  readonly lastsMs?: number;
  /** Without it, a fault is handled once the node leads nothing. */
  isHandled?(cluster: TestCluster, node: ClusterNode): Promise<boolean>;
}

const RECIPES: Readonly<Record<HalfFaultName, Recipe>> = {
  "hung-disk": { strike: (_, node) => harm.hangDisk(node) },
  "slow-disk": { strike: (_, node) => harm.slowDisk(node) },
  "thin-link": { strike: harm.thinLink },
  "lossy-link": { strike: harm.losePackets },
  "hidden-deployment": {
    strike: (cluster, node, { deploymentUri }) =>
      harm.hideDeployment(cluster, node, new URL(deploymentUri).host),
  },
  "wrong-clock": { strike: (_, node) => harm.advanceClock(node) },
  "flipped-bit": {
    strike(_, node) {
      harm.flipBits(node);
      return () => {};
    },
    // A comparison makes the node read the damaged blocks, except those in its cache.
    isHandled: async (cluster, node) =>
      (await verifyReplicas(cluster)).every(({ kind }) => kind === "equal") &&
      harm.hasReplacedStore(node),
  },
  "lonely-node": {
    strike({ network }, { index }) {
      network.cut(index);
      return () => network.heal(index);
    },
    // This is the chart's probe, which both servers answer.
    async isHandled(_, { addresses }) {
      const headers = { "stet-probe": "ready" };
      return !(await fetch(`http://${addresses.ingress}/restate/health`, { headers })).ok;
    },
  },
  "slow-names": {
    strike(cluster, _, { names }) {
      setTimeout(harm.cutAllLinks(cluster), harm.NETWORK_AWAY_MS);
      return harm.slowLookUps(names);
    },
    lastsMs: harm.NETWORK_AWAY_MS,
    isHandled: async (cluster) => (await isSettled(cluster)) === undefined,
  },
};

export function isHalfFault(name: string): name is HalfFaultName {
  return Object.hasOwn(RECIPES, name);
}

export function halfFaultOf(name: HalfFaultName, surroundings: Surroundings): HalfFault {
  const { strike, lastsMs = 0, isHandled = leadsNothing } = RECIPES[name];
  const nodeOf = ({ nodes }: TestCluster, victim: number) => nodes[victim] as ClusterNode;
  let mend: harm.Mend | undefined;
  return {
    name,
    title: name,
    lastsMs,
    apply(cluster, victim) {
      mend = strike(cluster, nodeOf(cluster, victim), surroundings);
    },
    undo: async () => mend?.(),
    isHandled: (cluster, victim) => isHandled(cluster, nodeOf(cluster, victim)),
  };
}

async function leadsNothing(cluster: TestCluster, { index }: ClusterNode): Promise<boolean> {
  const leaders = [...(await cluster.leaders(index)).values()];
  return leaders.length === cluster.partitionCount && !leaders.includes(index);
}
