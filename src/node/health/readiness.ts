/** Decides whether a load balancer should send calls to this node. */
import { sleep } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import { type Cluster, machineOf, type PartitionLog } from "#cluster";
import type { Feature, NodeParts } from "../feature.ts";

const CAUGHT_UP_SERVICE = "node.caught-up";
/**
 * A node is cut off after this many checks in a row without a majority. The checks are a second
 * apart, or more on a busy node, so a false alarm of the failure detector does not count.
 */
const CUT_OFF_CHECKS = 4;
const CATCH_UP_RETRY_MS = 250;
/**
 * A replica that has no leader in this many tries has nobody to catch up with. Its partition is
 * down on every node, and must not keep the others from being served.
 */
const LEADERLESS_TRIES_MAX = 60;
const NEIGHBOUR_TIMEOUT_MS = 1_000;
/** A machine serves without a node that gives no answer this long after the others' start. */
const AWAY_MS = 30_000;

/** Who has caught up since its start, as far as a node knows. */
type CaughtUp = "nobody" | "node" | "machine";

export async function openReadiness({ cluster, world }: NodeParts): Promise<Readiness> {
  const readiness = new Readiness(cluster, world.scheduler, world.clock);
  await readiness.open();
  return readiness;
}

/**
 * A node is ready once it has caught up after its start, and while it reaches a majority and its
 * disk works. None of that depends on its load: a node catches up once, and with a fixed index.
 */
export class Readiness implements Feature {
  readonly #cluster: Cluster;
  readonly #scheduler: Scheduler;
  readonly #clock: Clock;
  readonly #closing = new AbortController();
  #caughtUp: CaughtUp = "nobody";
  #cutOffChecks = 0;

  constructor(cluster: Cluster, scheduler: Scheduler, clock: Clock) {
    this.#cluster = cluster;
    this.#scheduler = scheduler;
    this.#clock = clock;
    cluster.calls.register(CAUGHT_UP_SERVICE, async () => encodeJson(this.#caughtUp));
  }

  /**
   * Begins to catch up. The nodes of a machine share the ingress port, so any of them answers a
   * probe for all. A node that restarts alone therefore adopts the answer of the others.
   */
  async open(): Promise<void> {
    if ((await this.#askNeighbours()).includes("machine")) this.#caughtUp = "machine";
    else void this.#catchUp();
  }

  /** Returns why the node is not ready, or `undefined` if it is. */
  obstacle(): string | undefined {
    if (this.#cutOffChecks >= CUT_OFF_CHECKS) return "this node reaches no majority of its cluster";
    // The verdict is relative, so a majority of the other nodes has disks that work.
    const { unfitness } = this.#cluster.fitness;
    if (unfitness?.cause === "disk-hung" && !unfitness.isRecovering)
      return "this node's disk hangs";
    // A thin link looks well while it carries nothing, so this lasts through the probation. That is
    // only a suspicion, which must not take the last nodes away from a balancer.
    if (unfitness?.cause === "link" && (!unfitness.isRecovering || areMostWell(this.#cluster)))
      return "this node's link to the others is bad";
    return this.#caughtUp === "machine" ? undefined : "this node is catching up after its start";
  }

  /** Checks whether the node reaches a majority. The node calls it every second. */
  reportConditions(): void {
    this.#cutOffChecks = isCutOff(this.#cluster) ? this.#cutOffChecks + 1 : 0;
  }

  close(): void {
    this.#closing.abort();
  }

  async #catchUp(): Promise<void> {
    const { signal } = this.#closing;
    const own = Promise.all(this.#cluster.partitions().map((log) => this.#catchUpWith(log)));
    const noted = own.then(() => {
      if (this.#caughtUp === "nobody") this.#caughtUp = "node";
    });
    if (this.#cluster.membership.self.machine === undefined) await noted;
    const giveUpAtMs = this.#clock.monotonicMs() + AWAY_MS;
    while (!signal.aborted) {
      const answers = await this.#askNeighbours();
      const isWaiting = (answer?: CaughtUp) =>
        answer === undefined ? this.#clock.monotonicMs() < giveUpAtMs : answer === "nobody";
      if (answers.includes("machine") || ![this.#caughtUp, ...answers].some(isWaiting)) break;
      await sleep(this.#scheduler, CATCH_UP_RETRY_MS, signal);
    }
    this.#caughtUp = "machine";
  }

  /** Resolves when a replica has applied what its leader had committed when it was asked. */
  async #catchUpWith(log: PartitionLog): Promise<void> {
    const { signal } = this.#closing;
    for (let leaderless = 0; leaderless < LEADERLESS_TRIES_MAX && !signal.aborted; ) {
      const status = this.#cluster.groups().find(({ group }) => group === log.partitionId + 1);
      if (status?.replicaId !== log.replicaId || status.failure !== undefined) return;
      const { voters } = status.confState;
      if (voters.length === 1 && voters[0] === log.replicaId) return;
      try {
        await log.readIndex();
        return;
      } catch {
        leaderless = status.leaderId === 0 && !status.isRestoring ? leaderless + 1 : 0;
      }
      await sleep(this.#scheduler, CATCH_UP_RETRY_MS, signal);
    }
  }

  /** Returns the answers of this machine's other nodes, with `undefined` for one that is away. */
  async #askNeighbours(): Promise<readonly (CaughtUp | undefined)[]> {
    const { membership, calls } = this.#cluster;
    const { machine, nodeId: own } = membership.self;
    if (machine === undefined) return [];
    const neighbours = membership
      .nodes()
      .filter((node) => node.machine === machine && node.nodeId !== own)
      .filter(
        ({ workerState, storageState }) => workerState === "active" && storageState !== "gone",
      );
    const answers = neighbours.map(({ nodeId }) =>
      calls
        .call({ nodeId, service: CAUGHT_UP_SERVICE }, encodeJson({}), {
          timeoutMs: NEIGHBOUR_TIMEOUT_MS,
        })
        .then(decodeJson<CaughtUp>, () => undefined),
    );
    return await Promise.all(answers);
  }
}

/** True if most machines are up and may lead. This node's own machine counts against that. */
function areMostWell({ membership, fitness }: Cluster): boolean {
  const nodes = membership.nodes().filter(({ storageState }) => storageState !== "gone");
  const unable = fitness.peers().filter(({ vitals }) => vitals.unfitness || vitals.declines);
  const unwell = nodes.filter(
    ({ nodeId, isAlive }) => !isAlive || unable.some((peer) => peer.nodeId === nodeId),
  );
  const unwellCount = new Set([membership.self, ...unwell].map(machineOf)).size;
  return unwellCount < new Set(nodes.map(machineOf)).size / 2;
}

/**
 * True if the node reaches neither a majority of the metadata's voters, nor majorities of half the
 * partitions. Most calls to it would then wait in vain.
 */
function isCutOff(cluster: Cluster): boolean {
  const nodes = cluster.membership.nodes();
  if (nodes.every(({ isAlive }) => isAlive)) return false;
  const living = new Set(nodes.flatMap(({ nodeId, isAlive }) => (isAlive ? [nodeId] : [])));
  const hasMajority = (nodeIds: readonly number[]) =>
    nodeIds.filter((nodeId) => living.has(nodeId)).length > nodeIds.length / 2;
  if (hasMajority(cluster.groups()[0]?.confState.voters ?? [])) return false;
  const { partitions } = cluster.table;
  const served = partitions.filter(({ replicas }) =>
    hasMajority(replicas.map((one) => one.nodeId)),
  );
  return served.length < partitions.length / 2;
}
