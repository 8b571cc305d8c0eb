/** Decides whether a load balancer should send calls to this node, and the next node may go. */
import { sleep } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import { type Cluster, type MissingVotes, machineOf, requestNodeReports } from "#cluster";
import type { Feature, NodeParts } from "../feature.ts";

const CAUGHT_UP_SERVICE = "node.caught-up";
/**
 * A node is cut off after this many checks in a row without a majority. The checks are a second
 * apart, or more on a busy node, so a false alarm of the failure detector does not count.
 */
const CUT_OFF_CHECKS = 4;
const CATCH_UP_RETRY_MS = 250;
/**
 * A group that has no leader for this long has nobody to catch up with. It is down on every node,
 * and must not keep the others from being served.
 */
const LEADERLESS_MS = 15_000;
/** Probes do not show the reason for a refusal, so the log repeats it at this interval. */
const LOG_INTERVAL_MS = 30_000;
const CATCHING_UP = "this node is catching up after its start";
const NEIGHBOUR_TIMEOUT_MS = 1_000;
/** A machine serves without a node that has never answered this long after the others' start. */
const AWAY_MS = 30_000;

/** Who has caught up since its start, as far as a node knows. */
type CaughtUp = "nobody" | "node" | "machine";

export async function openReadiness({ cluster, world, logger }: NodeParts): Promise<Readiness> {
  const readiness = new Readiness(cluster, world.scheduler, world.clock, logger);
  await readiness.open();
  return readiness;
}

/**
 * A node is ready once it has caught up and votes in every group that counts on it, and while it
 * reaches a majority and its disk works. None of that depends on its load: a node catches up once,
 * and with a fixed index.
 */
export class Readiness implements Feature {
  readonly #cluster: Cluster;
  readonly #scheduler: Scheduler;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #closing = new AbortController();
  #caughtUp: CaughtUp = "nobody";
  #cutOffChecks = 0;
  #reason = CATCHING_UP;
  /** The other nodes of this machine that have answered. They count also while they are down. */
  readonly #heard = new Set<number>();
  #isBrokenAlone = false;
  /** Since when none of the groups that wait for this node has had a leader. */
  #leaderlessSinceMs: number | undefined;

  constructor(cluster: Cluster, scheduler: Scheduler, clock: Clock, logger: Logger) {
    this.#cluster = cluster;
    this.#scheduler = scheduler;
    this.#clock = clock;
    this.#logger = logger;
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
    if (this.#caughtUp !== "machine") return this.#reason;
    return this.#isBrokenAlone ? "this node's disk is full, or a replica has stopped" : undefined;
  }

  /** Checks whether the node reaches a majority, and keeps up. The node calls it every second. */
  reportConditions(): void {
    this.#cutOffChecks = isCutOff(this.#cluster) ? this.#cutOffChecks + 1 : 0;
    void isBrokenAlone(this.#cluster).then((verdict) => {
      this.#isBrokenAlone = verdict;
    });
  }

  close(): void {
    this.#closing.abort();
  }

  async #catchUp(): Promise<void> {
    const { signal } = this.#closing;
    const giveUpAtMs = this.#clock.monotonicMs() + AWAY_MS;
    let loggedAtMs = this.#clock.monotonicMs();
    while (!signal.aborted) {
      const missing = await this.#cluster.catchUp();
      this.#reason = describeMissing(missing);
      this.#caughtUp = (await this.#mustWaitFor(missing)) ? "nobody" : "node";
      const answers = await this.#askNeighbours();
      const nowMs = this.#clock.monotonicMs();
      const { self } = this.#cluster.membership;
      const mayGiveUp = nowMs >= giveUpAtMs && countsForMachine(this.#cluster, self);
      const isWaiting = (answer?: CaughtUp) =>
        answer === undefined ? !mayGiveUp : answer === "nobody";
      if (answers.includes("machine") || ![this.#caughtUp, ...answers].some(isWaiting)) {
        this.#caughtUp = "machine";
        return;
      }
      if (nowMs - loggedAtMs >= LOG_INTERVAL_MS) {
        loggedAtMs = nowMs;
        this.#logger.info("Readiness checks still fail", { reason: this.#reason });
      }
      await sleep(this.#scheduler, CATCH_UP_RETRY_MS, signal);
    }
  }

  /**
   * A node that replaces another waits even for groups without a leader: the next node to go might
   * hold their last copy. The nodes that have kept their data serve the other partitions meanwhile.
   */
  async #mustWaitFor({ partitionIds, replacedNodeIds }: MissingVotes): Promise<boolean> {
    const isReplacing = replacedNodeIds.length > 0;
    if (!isReplacing && partitionIds.length === 0) return false;
    if (isReplacing || (await mayHaveLeader(this.#cluster, partitionIds))) {
      this.#leaderlessSinceMs = undefined;
      return true;
    }
    this.#leaderlessSinceMs ??= this.#clock.monotonicMs();
    return this.#clock.monotonicMs() - this.#leaderlessSinceMs < LEADERLESS_MS;
  }

  /** Returns the answers of this machine's other nodes, with `undefined` for one that is away. */
  async #askNeighbours(): Promise<readonly (CaughtUp | undefined)[]> {
    const { calls } = this.#cluster;
    const neighbours = listNeighbours(this.#cluster);
    const answers = neighbours.map(({ nodeId, isAlive }) =>
      calls
        .call({ nodeId, service: CAUGHT_UP_SERVICE }, encodeJson({}), {
          timeoutMs: NEIGHBOUR_TIMEOUT_MS,
        })
        .then(
          (answer) => {
            this.#heard.add(nodeId);
            return decodeJson<CaughtUp>(answer);
          },
          () => (isAlive || this.#heard.has(nodeId) ? ("nobody" as const) : undefined),
        ),
    );
    // A node that does not count still answers probes, so the others follow it once it is ready.
    return (await Promise.all(answers)).filter(
      (answer, index) => answer === "machine" || countsForMachine(this.#cluster, neighbours[index]),
    );
  }
}

function listNeighbours({ membership }: Cluster) {
  const { machine, nodeId: own } = membership.self;
  if (machine === undefined) return [];
  return membership
    .nodes()
    .filter((node) => node.machine === machine && node.nodeId !== own)
    .filter(({ storageState }) => storageState !== "gone");
}

/**
 * A node that leaves may hold nothing. So nobody waits for it, and it does not speak for one that
 * is away, unless all nodes of its machine leave.
 */
function countsForMachine(cluster: Cluster, node?: { readonly workerState: string }): boolean {
  const isActive = (each: typeof node) => each?.workerState === "active";
  return isActive(node) || ![cluster.membership.self, ...listNeighbours(cluster)].some(isActive);
}

function describeMissing({ partitionIds, replacedNodeIds }: MissingVotes): string {
  if (replacedNodeIds.length > 0) {
    const nodes = replacedNodeIds.map((nodeId) => `N${nodeId}`).join(", ");
    return (
      `this node replaces ${nodes}, whose replicas are not all rebuilt yet. A partition that is ` +
      'frozen or has lost its majority needs an operator: see "stet cluster health"'
    );
  }
  const groups = partitionIds.map((id) => (id < 0 ? "the metadata" : `partition ${id}`));
  if (groups.length === 0) return CATCHING_UP;
  const more = groups.length > 1 ? ` and ${groups.length - 1} more` : "";
  return `${CATCHING_UP}, with ${groups[0]}${more}. If that lasts, see "stet cluster health"`;
}

/** False only if every live node says that it leads none of these partitions. */
async function mayHaveLeader(cluster: Cluster, partitionIds: readonly number[]): Promise<boolean> {
  const isFollowing = cluster
    .groups()
    .some(
      (each) => partitionIds.includes(each.group - 1) && each.leaderId !== 0 && !each.isStopped,
    );
  if (isFollowing || isCutOff(cluster)) return true;
  const living = listLiving(cluster);
  const reports = await requestNodeReports(cluster.calls, living);
  if (reports.length < living.length) return true;
  return reports
    .flatMap(({ replicas }) => replicas)
    .some(
      (each) =>
        partitionIds.includes(each.partitionId) && each.role === "leader" && !each.isStopped,
    );
}

function listLiving({ membership }: Cluster): number[] {
  return membership.nodes().flatMap(({ nodeId, isAlive }) => (isAlive ? [nodeId] : []));
}

/**
 * True if this node cannot follow its groups, while most machines can. A cause that all of them
 * share, such as a record that stops every replica, must not take all nodes from a balancer.
 */
async function isBrokenAlone(cluster: Cluster): Promise<boolean> {
  if (keepsUp({ storageState: cluster.storageState, replicas: cluster.groups() })) return false;
  const well = (await requestNodeReports(cluster.calls, listLiving(cluster))).filter(keepsUp);
  return areMostOthers(cluster, (nodeId) => well.some((report) => report.nodeId === nodeId));
}

function keepsUp(node: {
  readonly storageState: string;
  readonly replicas: readonly { readonly isStopped: boolean }[];
}): boolean {
  return node.storageState === "ready" && !node.replicas.some(({ isStopped }) => isStopped);
}

/** True if most machines are up and may lead. */
function areMostWell(cluster: Cluster): boolean {
  const unable = cluster.fitness
    .peers()
    .filter(({ vitals }) => vitals.unfitness || vitals.declines);
  return areMostOthers(cluster, (nodeId) => !unable.some((peer) => peer.nodeId === nodeId));
}

/** True if all nodes of most machines are up and well. This node's machine counts against that. */
function areMostOthers({ membership }: Cluster, isWell: (nodeId: number) => boolean): boolean {
  const nodes = membership.nodes().filter(({ storageState }) => storageState !== "gone");
  const unwell = nodes.filter(({ nodeId, isAlive }) => !isAlive || !isWell(nodeId));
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
  const living = new Set(listLiving(cluster));
  const hasMajority = (nodeIds: readonly number[]) =>
    nodeIds.filter((nodeId) => living.has(nodeId)).length > nodeIds.length / 2;
  if (hasMajority(cluster.groups()[0]?.confState.voters ?? [])) return false;
  const { partitions } = cluster.table;
  const served = partitions.filter(({ replicas }) =>
    hasMajority(replicas.map((one) => one.nodeId)),
  );
  return served.length < partitions.length / 2;
}
