/** Keeps a stopping node up while callers or the results of steps, also a peer's, need it. */
import { sleep } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import type { Cluster } from "#cluster";
import type { PartitionHost } from "#runtime/partition/index";
import { watchSilence } from "./peer-silence.ts";

const PHASE_SERVICE = "node.stop-phase";
/** The last reports get at least this long, and no longer if their majority is gone. */
export const LAST_REPORTS_MS = 3_000;
const POLL_MS = { own: 10, peers: 50, callers: 200 } as const;
const ANSWER_MS_MAX = 500;
/** A peer that is silent for this long counts as lost, and not as very busy. */
const SILENT_MS_MAX = 5_000;
/** The log mentions a wait for other nodes after this time. */
const QUIET_MS = 1_000;

/**
 * A node that is `finishing` has been told to stop, and waits for the steps that ran then. One that
 * is `closing` has only short calls and its last reports left.
 */
type StopPhase = "running" | "finishing" | "closing" | "finished";

interface StopParts {
  readonly cluster: Cluster;
  readonly host: PartitionHost;
  readonly world: { readonly clock: Clock; readonly scheduler: Scheduler };
  readonly logger: Logger;
}

/**
 * A node first finishes its own steps, which waits for no other node's steps. Then it stays while
 * a peer is finishing, unless the nodes that keep running are a majority everywhere. So nodes that
 * stop together end together, and a rolling restart waits for nobody.
 */
export class StopCoordinator {
  phase: StopPhase = "running";
  readonly #parts: StopParts;
  /** The last answer of each peer. It holds while the peer is alive and too busy to answer. */
  readonly #peers = new Map<number, StopPhase>();
  readonly #silentMsOf: (nodeId: number) => number;

  constructor(parts: StopParts) {
    this.#parts = parts;
    this.#silentMsOf = watchSilence(parts.cluster.transport, parts.world.clock);
    parts.cluster.calls.register(PHASE_SERVICE, async () => encodeJson({ phase: this.phase }));
  }

  /** Resolves when the last results of this node's steps are in their logs, or cannot get there. */
  async awaitLastReports(endMs: number): Promise<void> {
    const { host, world, logger } = this.#parts;
    const earliestMs = world.clock.monotonicMs() + LAST_REPORTS_MS;
    const isAlive = (node: number) => this.#isSelf(node) || this.#silentMsOf(node) < SILENT_MS_MAX;
    let logAtMs = world.clock.monotonicMs() + QUIET_MS;
    for (;;) {
      const partitions = host.partitionIds.filter((id) => host.processor(id)?.hasUnappliedReports);
      if (partitions.length === 0) return;
      const mayCommit = partitions.some((id) => this.#hasMajority(id, isAlive));
      if (world.clock.monotonicMs() >= Math.max(earliestMs, mayCommit ? endMs : 0)) {
        logger.warn("Stopping before the last results are stored; their steps run again", {
          partitions,
        });
        return;
      }
      if (world.clock.monotonicMs() >= logAtMs) {
        logAtMs = Number.POSITIVE_INFINITY;
        logger.info("Waiting until the last results are stored; check the disks", { partitions });
      }
      await sleep(world.scheduler, POLL_MS.own);
    }
  }

  /** Resolves when no result of a step waits here while a peer is down, or at `endMs`. */
  async awaitMissingPeers(endMs: number): Promise<void> {
    const { host, world, cluster } = this.#parts;
    const isWaiting = () =>
      host.partitionIds.some((id) => host.processor(id)?.hasUnappliedReports) &&
      cluster.membership.nodes().some((node) => !node.isAlive && node.storageState !== "gone");
    while (this.phase === "running" && world.clock.monotonicMs() < endMs && isWaiting())
      await sleep(world.scheduler, POLL_MS.peers);
  }

  /** Resolves when no long step of a peer can still make calls to this node, or at `endMs`. */
  readonly serveUntil = (endMs: number): Promise<void> => {
    this.phase = "closing";
    return this.awaitPeers(endMs, ["finishing"]);
  };

  /** Resolves when no steps of the nodes in these phases need this one, or at `endMs`. */
  async awaitPeers(endMs: number, phases: StopPhase[] = ["finishing", "closing"]): Promise<void> {
    const { host, world, logger } = this.#parts;
    const leadsForOthers = (id: number) => host.processor(id)?.leader?.elsewhere.hasAny;
    let logAtMs = world.clock.monotonicMs() + QUIET_MS;
    while (world.clock.monotonicMs() < endMs) {
      const nodes = await this.#findDependentPeers(phases);
      if (nodes.length === 0 && !host.partitionIds.some(leadsForOthers)) return;
      if (world.clock.monotonicMs() >= logAtMs) {
        logAtMs = Number.POSITIVE_INFINITY;
        logger.info("Waiting for the steps of other nodes, whose results need this one", { nodes });
      }
      await sleep(world.scheduler, POLL_MS.peers);
    }
  }

  /**
   * Resolves when no caller waits at this node, or at `endMs`. This node runs no more handlers, so
   * it gives up early unless the others go on without it: waiting would only prolong an outage.
   */
  async awaitCallers(hasCallers: () => boolean, endMs: number): Promise<void> {
    const { host, world, logger } = this.#parts;
    const { clock, scheduler } = world;
    let servedAtMs = clock.monotonicMs();
    let logAtMs = servedAtMs + QUIET_MS;
    while (hasCallers() && clock.monotonicMs() < Math.min(endMs, servedAtMs + SILENT_MS_MAX)) {
      await sleep(scheduler, POLL_MS.callers);
      await this.#askPeers();
      const isLeading = host.partitionIds.some((id) => host.processor(id)?.leader !== undefined);
      if (isLeading || this.#isNeeded() || ![...this.#peers.values()].includes("running")) continue;
      servedAtMs = clock.monotonicMs();
      if (servedAtMs >= logAtMs) {
        logAtMs = Number.POSITIVE_INFINITY;
        logger.info("Waiting for calls whose callers are connected to this node");
      }
    }
  }

  async #findDependentPeers(phases: readonly StopPhase[]): Promise<number[]> {
    await this.#askPeers();
    const { host, cluster } = this.#parts;
    // During a move, the table does not say which replicas have a vote.
    const isMoving = host.partitionIds.some((id) => cluster.table.find(id)?.leaving?.length);
    if (!isMoving && !this.#isNeeded()) return [];
    return [...this.#peers].flatMap(([node, phase]) => (phases.includes(phase) ? [node] : []));
  }

  /** Every partition here counts, since a step may write to any, as when it appends to a stream. */
  #isNeeded(): boolean {
    const { host, cluster } = this.#parts;
    const stays = (node: number) => this.#peers.get(node) === "running";
    return host.partitionIds.some(
      (id) => cluster.table.find(id) !== undefined && !this.#hasMajority(id, stays),
    );
  }

  async #askPeers(): Promise<void> {
    const nodes = this.#parts.cluster.membership.nodes();
    const peers = nodes.filter(({ nodeId }) => !this.#isSelf(nodeId));
    await Promise.all(peers.map(({ nodeId }) => this.#ask(nodeId)));
  }

  async #ask(nodeId: number): Promise<void> {
    const { calls, transport } = this.#parts.cluster;
    if (!transport.isAlive(nodeId)) {
      if (this.#silentMsOf(nodeId) >= SILENT_MS_MAX) this.#peers.delete(nodeId);
      return;
    }
    try {
      const target = { nodeId, service: PHASE_SERVICE };
      const answer = await calls.call(target, encodeJson({}), { timeoutMs: ANSWER_MS_MAX });
      this.#peers.set(nodeId, decodeJson<{ readonly phase: StopPhase }>(answer).phase);
    } catch (error) {
      // A peer that is too busy to answer may be finishing. One that is starting, or of a version
      // before 0.6.0, refuses the call, and waits for no steps.
      const isSlow = (error as { readonly code?: string }).code === "CALL_TIMED_OUT";
      if (!isSlow) this.#peers.delete(nodeId);
      else if ((this.#peers.get(nodeId) ?? "running") === "running")
        this.#peers.set(nodeId, "finishing");
    }
  }

  #hasMajority(partitionId: number, counts: (node: number) => boolean): boolean {
    const replicas = this.#parts.cluster.table.find(partitionId)?.replicas ?? [];
    return replicas.filter(({ nodeId }) => counts(nodeId)).length > replicas.length / 2;
  }

  #isSelf(nodeId: number): boolean {
    return nodeId === this.#parts.cluster.membership.self.nodeId;
  }
}
