/** The faults that can be present when a cluster starts, and the plan that a seed draws of them. */
import type { SimCluster } from "../nodes/sim-cluster.ts";
import type { SimServer } from "../nodes/sim-server.ts";
import { damageStore, failReads } from "../nodes/store-damage.ts";
import { SimRandom } from "../sim-random.ts";
import type { Payments } from "./payments.ts";

export const PARTITION_IDS = [0, 1, 2];
const TWO_DAYS_MS = 2 * 86_400_000;

export interface FaultScene {
  readonly cluster: SimCluster;
  readonly payments: Payments;
  /** Nobody starts these nodes until the faults end. */
  readonly absent: Set<SimServer>;
}

interface Fault {
  /** The machine loses data. Two such faults can destroy a quorum, so a plan has at most one. */
  readonly destroys?: true;
  /** No call can end while the fault lasts. */
  readonly stopsCalls?: true;
  /** Is called for each node of one machine, which may run or be down. */
  strike(server: SimServer, scene: FaultScene): unknown;
}

const TABLE = {
  "clock-behind": { strike: (server) => server.setClock(-TWO_DAYS_MS) },
  "clock-ahead": { strike: (server) => server.setClock(TWO_DAYS_MS) },
  "late-machine": {
    strike(server, { absent }) {
      server.crash();
      absent.add(server);
    },
  },
  "failing-reads": { destroys: true, strike: (server) => failReads(server, PARTITION_IDS) },
  "flipped-bit": { destroys: true, strike: (server) => damageStore(server, 0) },
  "unopenable-store": {
    destroys: true,
    strike(server) {
      server.crash();
      damageStore(server, "unopenable");
    },
  },
  "lost-disk": {
    destroys: true,
    strike(server) {
      server.crash();
      server.wipe();
    },
  },
  "hung-disk": { strike: (server) => server.hangDisk(true) },
  "slow-disk": { strike: ({ log }) => Object.assign(log.faults, { latencyMs: [450, 550] }) },
  "full-disk": { strike: ({ log }) => Object.assign(log.faults, { isFull: true }) },
  "busy-machine": { strike: (server) => Object.assign(server, { busyShare: 1 }) },
  "thin-link": {
    strike: ({ environment: { network }, machine }) =>
      network.impair(machine, { bitsPerSecond: 128_000 }),
  },
  "lossy-link": {
    strike: ({ environment: { network }, machine }) => network.impair(machine, { lossShare: 0.2 }),
  },
  "lonely-machine": {
    strike(server, { cluster }) {
      const others = cluster.servers.filter(({ firstName }) => firstName !== server.firstName);
      cluster.cut([server], others);
    },
  },
  "hidden-deployment": {
    strike: ({ environment, machine }) => environment.deployment.cutOff.add(machine),
  },
  "absent-worker": {
    stopsCalls: true,
    strike(_, { cluster }) {
      for (const { environment, machine } of cluster.servers) {
        environment.deployment.cutOff.add(machine);
      }
    },
  },
  "crashing-worker": {
    stopsCalls: true,
    strike: (_, { payments }) => Object.assign(payments, { isDatabaseDown: true }),
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof TABLE;
export const FAULTS: Readonly<Record<FaultName, Fault>> = TABLE;
export const FAULT_NAMES = Object.keys(TABLE) as FaultName[];

export interface Plan {
  readonly machines: number;
  /** The faults begin during this stop. With `none`, they strike a running cluster together. */
  readonly stop: "power-cut" | "long" | "none";
  /** Each fault strikes the machine with this index. */
  readonly faults: readonly (readonly [name: FaultName, machine: number])[];
}

/** Consecutive seeds take the first fault in turn, and three in four add a second one. */
export function drawPlan(seed: number): Plan {
  const random = new SimRandom(seed).fork();
  const machines = random.pick([3, 3, 5]);
  const stop = random.pick<Plan["stop"]>(["power-cut", "power-cut", "long", "none"]);
  const first = FAULT_NAMES[seed % FAULT_NAMES.length] as FaultName;
  // These two are the likeliest after a power cut.
  const seconds = random.oneIn(3) ? (["late-machine", "clock-behind"] as const) : FAULT_NAMES;
  const second = random.pick(
    seconds.filter((name) => name !== first && !(FAULTS[first].destroys && FAULTS[name].destroys)),
  );
  const names = random.oneIn(4) ? [first] : [first, second];
  return { machines, stop, faults: names.map((name) => [name, random.nextBelow(machines)]) };
}
