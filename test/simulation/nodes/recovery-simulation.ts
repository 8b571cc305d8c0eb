import { planRecoveries } from "#cli/operator/plan-recoveries";
import type { PartitionReply, ReplicaStatus, StatusReply } from "#cluster";
import type { ConfState } from "#raft";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { isMetadataLed, leaderOf } from "./node-checks.ts";
import type { NodeSimulationOptions } from "./node-simulation.ts";
import { SimAttempt } from "./sim-attempt.ts";
import { SimCluster } from "./sim-cluster.ts";
import { SimDeployment } from "./sim-deployment.ts";
import { SimLedger } from "./sim-ledger.ts";
import type { SimServer } from "./sim-server.ts";

/** What a run amounted to. */
export interface RecoveryReport {
  readonly events: number;
  /** Partitions that had lost their majority. */
  readonly recovered: number;
  /** Partitions that had just moved off all the machines that are left. */
  readonly gone: number;
  /** Times that somebody asked for a recovery which something then interrupted. */
  readonly interruptions: number;
}

const START_MS = 60_000;
/** Until the others notice that a machine is gone. */
const NOTICE_MS = 3_000;
/** Moving a partition takes about as long. */
const MOVE_MS = 1_500;
const RECOVER_MS = 60_000;
const CALL_MS = 13_000;
const INTERRUPTIONS_MAX = 4;
/** Replicas of a partition. */
const COPIES = 3;
const MANIFEST = {
  protocolMode: "BIDI_STREAM",
  minProtocolVersion: 5,
  maxProtocolVersion: 7,
  services: [],
};

/**
 * Machines that are lost for good while partitions move, and an operator who recovers what is left:
 * whatever interrupts that, asking again has to lead to partitions that work.
 */
export class RecoverySimulation {
  readonly #seed: number;
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #cluster: SimCluster;
  readonly #lost = new Set<SimServer>();
  /** By partition, the surviving copies, if its group had removed them all before the loss. */
  readonly #formerMembers = new Map<number, readonly number[]>();
  readonly #gone = new Set<number>();
  #interruptions = 0;

  constructor(seed: number, { onLine, threads = 1 }: NodeSimulationOptions = {}) {
    this.#seed = seed;
    const world = new SimWorld(seed);
    this.#world = world;
    this.#random = world.random.fork();
    const ledger = new SimLedger(world);
    const deployment = new SimDeployment(world, MANIFEST, (self) => (connection) => {
      return new SimAttempt(self, connection, { ledger, handlers: new Map() });
    });
    const random = this.#random;
    const settings = { partitionCount: 3, nodeCopies: 2, digestIntervalMs: 0, threads };
    this.#cluster = new SimCluster({ world, random, ledger, deployment, settings, onLine });
    world.afterEvent = () => this.#cluster.check();
  }

  /** Runs to the end; throws when something stays without a leader. */
  async run(): Promise<RecoveryReport> {
    try {
      return await this.#run();
    } catch (error) {
      throw new Error(`seed ${this.#seed}: ${(error as Error).message}`, { cause: error });
    }
  }

  async #run(): Promise<RecoveryReport> {
    const machines = this.#random.pick([3, 4, 5, 5]);
    await this.#cluster.start(machines);
    await this.#settled(machines);
    this.#move();
    await this.#world.runFor(this.#random.between(0, MOVE_MS));
    this.#lose(machines === 3 ? 2 : this.#random.between(2, 3));
    return await this.#recoverAll();
  }

  /** Loses the only machine of partition 0 just after its move there, and another's majority. */
  async runAfterMove(): Promise<RecoveryReport> {
    await this.#cluster.start(5);
    await this.#settled(5);
    const all = this.#living;
    const place = (partitionId: number, servers: readonly SimServer[]) => {
      const nodes = servers.map(({ nodeId }) => nodeId);
      const asked = this.#ask("partitions.placement", { partitionId, nodes, isFrozen: true });
      return this.#world.settle(asked, START_MS);
    };
    await this.#world.runFor(10 * MOVE_MS);
    await place(0, all.slice(0, 3));
    await place(1, all.slice(2));
    await this.#world.runFor(10 * MOVE_MS);
    await place(0, all.slice(4));
    const hasMoved = ({ cluster }: SimServer) => {
      const { replicas = [], leaving = [] } = cluster?.table.find(0) ?? {};
      return replicas.length + leaving.length === 1;
    };
    await this.#world.runUntil(() => this.#living.some(hasMoved), RECOVER_MS, "a move");
    for (const server of all.slice(3)) this.#lost.add(server);
    this.#lose(0);
    return await this.#recoverAll();
  }

  async #recoverAll(): Promise<RecoveryReport> {
    if (!this.#isSomethingLeft()) return this.#report(0);
    await this.#world.runFor(NOTICE_MS);
    if (!isMetadataLed(this.#cluster.servers)) await this.#recoverMetadata();
    const recovered = await this.#recoverPartitions();
    await this.#unfreeze();
    await this.#settled(new Set(this.#living.map(({ firstName }) => firstName)).size);
    return this.#report(recovered);
  }

  #report(recovered: number): RecoveryReport {
    const events = this.#world.eventCount;
    return { events, recovered, gone: this.#gone.size, interruptions: this.#interruptions };
  }

  get #living(): readonly SimServer[] {
    return this.#cluster.servers.filter((server) => !this.#lost.has(server));
  }

  /** Every partition that is left has a leader and, where there are nodes, all its replicas. */
  async #settled(machines: number): Promise<void> {
    const isSettled = (): boolean =>
      isMetadataLed(this.#living) &&
      this.#cluster.partitionIds.every((partitionId) => {
        if (this.#gone.has(partitionId)) return true;
        const { voters, votersOutgoing } = this.#membersOf(partitionId) ?? {};
        if (machines < COPIES) return voters !== undefined;
        return voters?.length === COPIES && votersOutgoing?.length === 0;
      });
    await this.#world.runUntil(isSettled, RECOVER_MS, "a whole cluster").catch((error: Error) => {
      const members = this.#cluster.partitionIds.map((id) => this.#membersOf(id));
      throw new Error(`${error.message}: ${machines} machines, ${JSON.stringify(members)}`);
    });
  }

  #membersOf(partitionId: number): ConfState | undefined {
    const groups = leaderOf(this.#living, partitionId)?.cluster?.groups();
    return groups?.find(({ group }) => group === partitionId + 1)?.confState;
  }

  /** Moves some partitions: logs may then end in changes of members, of which some are not over. */
  #move(): void {
    const nodeIds = this.#living.map(({ nodeId }) => nodeId);
    for (const partitionId of this.#cluster.partitionIds) {
      if (this.#random.oneIn(3)) continue;
      const nodes = nodeIds.filter(() => this.#random.oneIn(2)).slice(0, 3);
      if (nodes.length === 0) continue;
      // Only a frozen placement may have too few replicas.
      const request = { partitionId, nodes, isFrozen: nodes.length < COPIES };
      this.#ask("partitions.placement", request).catch(() => undefined);
    }
  }

  async #unfreeze(): Promise<void> {
    for (const partitionId of this.#cluster.partitionIds) {
      const request = { partitionId, isFrozen: false };
      await this.#world.settle(this.#ask("partitions.placement", request), START_MS);
    }
  }

  #lose(count: number): void {
    for (let i = 0; i < count; i++) {
      const { firstName } = this.#random.pick(this.#living);
      for (const server of this.#living) if (server.firstName === firstName) this.#lost.add(server);
    }
    for (const partitionId of this.#cluster.partitionIds) this.#noteFormerMembers(partitionId);
    for (const server of this.#lost) {
      server.crash();
      server.wipe();
    }
  }

  #noteFormerMembers(partitionId: number): void {
    const { confState } = copiesOf(this.#cluster.servers, partitionId).reduce((newest, copy) =>
      copy.applied > newest.applied ? copy : newest,
    );
    const members = [...confState.voters, ...confState.votersOutgoing, ...confState.learners];
    const left = copiesOf(this.#living, partitionId).map(({ replicaId }) => replicaId);
    if (!left.some((id) => members.includes(id))) this.#formerMembers.set(partitionId, left);
  }

  /**
   * Whether only former members survived, and the table has dropped them, so that their nodes
   * delete them. A former member that the table still lists has to be recovered.
   */
  #isGone({ partitionId, replicas, leaving }: PartitionReply): boolean {
    const listed = [...replicas, ...leaving].map(({ replicaId }) => replicaId);
    return this.#formerMembers.get(partitionId)?.every((id) => !listed.includes(id)) ?? false;
  }

  /** Whether every partition has a copy on a machine that is there. */
  #isSomethingLeft(): boolean {
    return this.#cluster.partitionIds.every((id) => copiesOf(this.#living, id).length > 0);
  }

  /** The survivor with the newest log goes on alone; its process may end before it is done. */
  async #recoverMetadata(): Promise<void> {
    const positions = this.#living.map((server) => {
      const group = server.cluster?.groups()[0];
      return { server, term: group?.lastTerm ?? 0, index: group?.lastIndex ?? 0 };
    });
    positions.sort((left, right) => right.term - left.term || right.index - left.index);
    const { server } = positions[0] as { server: SimServer };
    const lostNodes = [...this.#lost].map(({ nodeId }) => nodeId);
    for (let tries = this.#random.between(0, INTERRUPTIONS_MAX); tries >= 0; tries--) {
      server.crash();
      server.start({ lostNodes });
      if (tries === 0) break;
      this.#interruptions++;
      await this.#world.runFor(this.#random.between(0, 400));
    }
    await this.#world.runUntil(() => isMetadataLed([server]), RECOVER_MS, "metadata with a leader");
  }

  async #recoverPartitions(): Promise<number> {
    const recovered = new Set<number>();
    let interruptions = this.#random.between(0, INTERRUPTIONS_MAX);
    const endMs = this.#world.nowMs + RECOVER_MS;
    for (;;) {
      for (const server of this.#living) if (server.run === undefined) server.start();
      await this.#world.runFor(NOTICE_MS);
      const found = await this.#leaderless();
      if (found === undefined) this.#trustClockIfAsked();
      for (const partition of found ?? []) {
        // An attempt to recover changes the table, and must not excuse its own failure.
        if (recovered.has(partition.partitionId)) continue;
        if (this.#isGone(partition)) this.#gone.add(partition.partitionId);
      }
      const leaderless = found?.filter(({ partitionId }) => !this.#gone.has(partitionId));
      if (leaderless?.length === 0) return recovered.size;
      if (this.#world.nowMs > endMs) throw new Error("Partitions cannot be recovered");
      for (const partition of leaderless ?? []) {
        const { partitionId, replicas, leaving } = partition;
        const isLeft = [...replicas, ...leaving].some(({ nodeId }) =>
          this.#living.some((server) => server.nodeId === nodeId),
        );
        if (!isLeft) throw new Error(`Nothing is left of partition ${partitionId}`);
        recovered.add(partitionId);
        const asked = this.#recover(partition);
        asked.then(
          (reply) => this.#cluster.log(`recovered ${JSON.stringify(reply)}`),
          (error: Error) => this.#cluster.log(`partition ${partitionId}: ${error.message}`),
        );
        if (interruptions-- > 0) {
          this.#interruptions++;
          await this.#world.runFor(this.#random.between(0, 60));
          for (const server of this.#living) {
            if (this.#random.oneIn(2)) continue;
            this.#cluster.log(`${server.name} crashes`);
            server.crash();
          }
          break;
        }
        await this.#world.settle(asked).catch(() => undefined);
      }
    }
  }

  /** Survivors that restart together know no time if half of the machines are lost, and say so. */
  #trustClockIfAsked(): void {
    const asks = ({ problems }: SimServer) => problems.join().includes("--unsafe-trust-clock");
    const [server] = this.#living;
    if (this.#lost.size < this.#living.length || !this.#living.every(asks)) return;
    server?.crash();
    server?.start({ trustsClock: true });
  }

  /** Asks as the command does, which names all that may have a part of the log. */
  async #recover(partition: PartitionReply): Promise<unknown> {
    const { nodes } = await this.#ask<StatusReply>("cluster.status", {});
    const lost = [...this.#lost].map(({ nodeId }) => nodeId);
    const [recovery] = planRecoveries([partition], { nodes, lost });
    const { partitionId } = partition;
    const request = { partitionId, survivors: recovery?.survivors, acceptDataLoss: true };
    return await this.#ask("partitions.unsafeRecover", request);
  }

  /** Partitions without a leader; undefined while no node can say. */
  async #leaderless(): Promise<readonly PartitionReply[] | undefined> {
    const status = await this.#world
      .settle(this.#ask<StatusReply>("cluster.status", {}), START_MS)
      .catch((error: Error) => void this.#cluster.log(`no status: ${error.message}`));
    if (status?.metadata === undefined) return undefined;
    return status.partitions.filter(({ leaderNode }) => leaderNode === undefined);
  }

  /** Calls a service of operators on any node that runs. */
  async #ask<T>(service: string, request: object): Promise<T> {
    const ready = this.#living.filter(({ cluster }) => cluster !== undefined);
    if (ready.length === 0) throw new Error("No node runs");
    const { cluster, nodeId } = this.#random.pick(ready);
    const payload = new TextEncoder().encode(JSON.stringify(request));
    const target = { nodeId, service };
    const reply = await cluster?.transport.call(target, payload, { timeoutMs: CALL_MS });
    return JSON.parse(new TextDecoder().decode(reply)) as T;
  }
}

/** Returns the replicas of a partition that have data. One that is about to join has none. */
function copiesOf(servers: readonly SimServer[], partitionId: number): readonly ReplicaStatus[] {
  return servers
    .flatMap(({ cluster }) => cluster?.groups() ?? [])
    .filter(({ group, confState }) => group === partitionId + 1 && confState.voters.length > 0);
}
