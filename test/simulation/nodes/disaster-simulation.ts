import { splitServiceInstanceKey } from "#core/model/index";
import { MemoryStore } from "../../unit/backup/snapshots/memory-store.ts";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { leaderOf } from "./node-checks.ts";
import type { NodeSimulationOptions } from "./node-simulation.ts";
import { decodeValue, SimAttempt } from "./sim-attempt.ts";
import { BANK_HANDLERS, MOVES, type Moves, type Transfer } from "./sim-bank.ts";
import { SimCaller } from "./sim-caller.ts";
import { SimCluster, type SimClusterOptions } from "./sim-cluster.ts";
import { SimDeployment } from "./sim-deployment.ts";
import { manifestOf } from "./sim-handlers.ts";
import { SimLedger } from "./sim-ledger.ts";
import type { SimServer } from "./sim-server.ts";

/**
 * What befalls a cluster: it is restored from snapshots of different moments; a partition goes on
 * with a replica that lacks the last records; two nodes cannot reach each other any more.
 */
export const DISASTERS = ["restore", "recover", "broken-link"] as const;

export type Disaster = (typeof DISASTERS)[number];

/** What a run amounted to. */
export interface DisasterReport {
  readonly seed: number;
  readonly disaster: Disaster;
  readonly events: number;
  /** Transfers before and after. */
  readonly transfers: readonly [number, number];
  /** By how much the accounts were off when all that the disaster had left was done. */
  readonly lost: number;
  /** Virtual time of the slowest transfer afterwards. */
  readonly slowestMs: number;
}

const MACHINES = { restore: 3, recover: 5, "broken-link": 3 } as const;
const PARTITIONS = 3;
const ACCOUNTS = 12;
const CLIENTS = 4;
const START_MS = 60_000;
const ANSWERS_MS = 150_000;
const DAY_MS = 86_400_000;
/** Whatever a cluster can still do of what was begun before, it has done by then. */
const AFTERMATH_MS = 20_000;
/** Virtual time that a client may wait once the worst is over. */
const SLOWEST_MS_MAX = 10_000;
/** Virtual time between the snapshots of two partitions, at most. */
const APART_MS_MAX = 3_000;

/**
 * Loses what only operators can bring back, under load, and then moves money: what is accepted
 * from then on takes effect once, on both sides.
 */
export class DisasterSimulation {
  readonly #seed: number;
  readonly #disaster: Disaster;
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #deployment: SimDeployment;
  readonly #options: NodeSimulationOptions;
  readonly #store = new MemoryStore();
  /** What handlers and clients have seen since the last disaster. */
  #ledger: SimLedger;
  #cluster: SimCluster;
  #count = 0;

  constructor(seed: number, disaster: Disaster, options: NodeSimulationOptions = {}) {
    this.#seed = seed;
    this.#disaster = disaster;
    this.#options = options;
    const world = new SimWorld(seed);
    this.#world = world;
    this.#random = world.random.fork();
    this.#ledger = new SimLedger(world);
    const retention = { journalRetention: DAY_MS, idempotencyRetention: DAY_MS };
    const manifest = manifestOf({
      protocolMax: 7,
      options: { ...retention, retryPolicyInitialInterval: 50, retryPolicyMaxInterval: 2_000 },
      workflowCompletionRetentionMs: DAY_MS,
    });
    this.#deployment = new SimDeployment(world, manifest, (deployment) => (connection) => {
      const ledger = this.#ledger;
      return new SimAttempt(deployment, connection, { ledger, handlers: BANK_HANDLERS });
    });
    this.#cluster = this.#newCluster("off");
  }

  /** Runs to the end; throws on the first violation. */
  async run(): Promise<DisasterReport> {
    this.#world.afterEvent = () => {
      this.#cluster.check();
      const { violations } = this.#ledger;
      if (violations.length > 0) throw new Error(violations.join("\n"));
    };
    try {
      return await this.#run();
    } catch (error) {
      const place = `seed ${this.#seed} (${this.#disaster}) at ${this.#world.nowMs.toFixed(1)} ms`;
      throw new Error(`${place}: ${(error as Error).stack}`, { cause: error });
    }
  }

  async #run(): Promise<DisasterReport> {
    await this.#cluster.start(MACHINES[this.#disaster]);
    const operator = this.#caller();
    await this.#world.settle(operator.register("handlers"), START_MS);
    await this.#world.settle(this.#cluster.offer("Bank"), START_MS);

    const load = this.#transfers(Number.POSITIVE_INFINITY);
    await this.#world.runFor(2_000);
    if (this.#disaster === "restore") await this.#restore(load);
    else if (this.#disaster === "recover") await this.#recover(load);
    else await this.#breakLink(load);
    const before = load.done.length;
    await this.#world.runFor(AFTERMATH_MS);
    const lost = sumOf(await this.#accounts());

    const after = this.#transfers(this.#random.between(5, 12));
    await this.#cluster.until(
      () => after.isOver(),
      ANSWERS_MS,
      () => `clients wait: ${after.doing()}`,
    );
    // Sends are delivered when their sender has ended.
    await this.#world.runFor(AFTERMATH_MS);
    await this.#check(after.done, lost);
    const transfers = [before, after.done.length] as const;
    const { eventCount: events } = this.#world;
    const slowestMs = Math.round(after.slowestMs());
    if (slowestMs > SLOWEST_MS_MAX) throw new Error(`A transfer took ${slowestMs} ms`);
    return { seed: this.#seed, disaster: this.#disaster, events, transfers, lost, slowestMs };
  }

  /** Snapshots of different moments; then all machines are lost, and others start from there. */
  async #restore(load: Load): Promise<void> {
    const order = [...this.#cluster.partitionIds].sort(() => this.#random.nextBelow(3) - 1);
    for (const partitionId of order) {
      const request = { partitionIds: [partitionId] };
      await this.#world.settle(this.#cluster.operate("snapshots.create", request), START_MS);
      await this.#world.runFor(this.#random.nextBelow(APART_MS_MAX));
    }
    load.stop();
    this.#cluster.log("all machines are lost");
    for (const server of this.#cluster.servers) server.crash();
    this.#ledger = new SimLedger(this.#world);
    this.#cluster = this.#newCluster("new-cluster");
    await this.#cluster.start(this.#random.pick([1, 3]));
  }

  /** The third node reaches both, so every key can be served. */
  async #breakLink(load: Load): Promise<void> {
    const [left, right] = this.#cluster.servers;
    if (left === undefined || right === undefined) throw new Error("There are no two nodes");
    this.#cluster.cut([left], [right]);
    await this.#world.runFor(1_000);
    load.stop();
  }

  /** Two of three replicas are lost, while the third lacks what they had accepted last. */
  async #recover(load: Load): Promise<void> {
    const { servers, partitionIds } = this.#cluster;
    const partitionId = this.#random.pick(partitionIds);
    const holders = servers.filter(({ host }) => host?.processor(partitionId) !== undefined);
    const leader = leaderOf(servers, partitionId);
    const [other, survivor] = holders.filter((server) => server !== leader);
    if (leader === undefined || other === undefined || survivor === undefined) {
      throw new Error(`Partition ${partitionId} is not whole`);
    }
    const lost = [leader, other];
    this.#cluster.cut(lost, [survivor]);
    await this.#world.runFor(this.#random.between(100, 4_000));
    load.stop();
    this.#cluster.log(`${lost.map(({ name }) => name).join(" and ")} are lost`);
    for (const server of lost) lose(server);
    this.#cluster.faults.heal();
    this.#ledger = new SimLedger(this.#world);
    await this.#world.runFor(3_000);
    for (const id of partitionIds) {
      if (leaderOf(this.#cluster.servers, id) !== undefined) continue;
      const request = { partitionId: id, acceptDataLoss: true };
      await this.#world.settle(
        this.#cluster.operate("partitions.unsafeRecover", request),
        START_MS,
      );
    }
  }

  #newCluster(restore: "off" | "new-cluster"): SimCluster {
    const { onLine, threads = 1 } = this.#options;
    const options: SimClusterOptions = {
      world: this.#world,
      random: this.#random,
      ledger: this.#ledger,
      deployment: this.#deployment,
      settings: { partitionCount: PARTITIONS, nodeCopies: 2, threads },
      archive: { store: this.#store, restore },
      onLine,
    };
    return new SimCluster(options);
  }

  #caller(isStopped = () => false): SimCaller {
    const servers = () => (isStopped() ? [] : this.#cluster.servers);
    const environment = { world: this.#world, ledger: this.#ledger, servers };
    return new SimCaller(environment, this.#random.fork());
  }

  /** Clients that move money, one transfer after the other. */
  #transfers(each: number): Load {
    const done: Transfer[] = [];
    let [isStopped, running, slowestMs] = [false, CLIENTS, 0];
    const callers = Array.from({ length: CLIENTS }, () => this.#caller(() => isStopped));
    const work = async (caller: SimCaller): Promise<void> => {
      for (let i = 0; i < each && !isStopped; i++) {
        const transfer = this.#drawTransfer();
        const { name } = transfer;
        const startMs = this.#world.nowMs;
        await caller.invoke(
          { name: "Bank/transfer", input: transfer, idempotencyKey: name },
          "call",
        );
        done.push(transfer);
        slowestMs = Math.max(slowestMs, this.#world.nowMs - startMs);
        await caller.pause(this.#random.nextBelow(200));
      }
      running--;
    };
    for (const caller of callers) {
      work(caller).catch((error: Error) => this.#ledger.violate(`A client broke: ${error.stack}`));
    }
    return {
      done,
      slowestMs: () => slowestMs,
      isOver: () => running === 0,
      doing: () => callers.map(({ doing }) => doing).join("; "),
      stop: () => {
        isStopped = true;
      },
    };
  }

  #drawTransfer(): Transfer {
    const from = this.#random.nextBelow(ACCOUNTS);
    const to = (from + this.#random.between(1, ACCOUNTS - 1)) % ACCOUNTS;
    const amount = this.#random.between(1, 1_000);
    return { name: `transfer-${++this.#count}`, from: `a${from}`, to: `a${to}`, amount };
  }

  /** Moves of all accounts, as their leaders have them. */
  async #accounts(): Promise<ReadonlyMap<string, Moves>> {
    const accounts = new Map<string, Moves>();
    const { servers, partitionIds } = this.#cluster;
    const read = async (): Promise<void> => {
      for (const partitionId of partitionIds) {
        const host = leaderOf(servers, partitionId)?.host;
        if (host === undefined) throw new Error(`Partition ${partitionId} has no leader`);
        await host.flush();
        for await (const { instance, key, value } of host.tables(partitionId).state()) {
          if (key === MOVES)
            accounts.set(splitServiceInstanceKey(instance).key, decodeValue(value) as Moves);
        }
      }
    };
    await this.#world.settle(read(), START_MS);
    return accounts;
  }

  /** Each transfer has moved money once, on both sides; what was off before is off by as much. */
  async #check(transfers: readonly Transfer[], lost: number): Promise<void> {
    const accounts = await this.#accounts();
    for (const { name, from, to, amount } of transfers) {
      for (const [key, expected] of [
        [from, -amount],
        [to, amount],
      ] as const) {
        const found = accounts.get(key)?.[name];
        if (found !== expected)
          throw new Error(`${name} moved ${found} to ${key}, not ${expected}`);
      }
    }
    const sum = sumOf(accounts);
    if (sum !== lost) throw new Error(`The accounts were off by ${lost}, and are by ${sum}`);
  }
}

/** Clients at work. */
interface Load {
  /** Transfers that were answered. */
  readonly done: readonly Transfer[];
  slowestMs(): number;
  isOver(): boolean;
  doing(): string;
  stop(): void;
}

function lose(server: SimServer): void {
  server.crash();
  server.wipe();
  server.isRetired = true;
}

function sumOf(accounts: ReadonlyMap<string, Moves>): number {
  const moves = [...accounts.values()].flatMap((account) => Object.values(account));
  return moves.reduce((sum, amount) => sum + amount, 0);
}
