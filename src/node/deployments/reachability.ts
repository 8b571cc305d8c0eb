import type { Clock } from "#base/clock";
import { type Cluster, machineOf, type ServerVitals } from "#cluster";
import type { DeploymentId } from "#core/model/index";
import type { DeploymentReach } from "#runtime/invoker/index";

export interface ReachabilityOptions {
  readonly clock: Clock;
  /** Resolves with whether a deployment answers. Returns undefined if it is not registered. */
  probe(id: DeploymentId): Promise<boolean> | undefined;
  dialsIn(id: DeploymentId): boolean;
  /** Returns the deployments to which requests wait for a connection. */
  connecting(): readonly DeploymentId[];
  /** Returns the deployments whose repair ends the back-off of some calls. */
  awaited(): readonly DeploymentId[];
  /** Called when a probe that began at this monotonic time has got an answer. */
  onReached(id: DeploymentId, sinceMs: number): void;
  /** Called when a probe has failed, and no call has succeeded while it ran. */
  onFailed(id: DeploymentId, isAwaited: boolean): void;
}

/** What this node knows of a deployment that it or a peer fails to reach. */
interface Watched {
  /** When this node's own calls began to fail, and when one failed last. */
  failures: { readonly sinceMs: number; lastMs: number } | undefined;
  /** The end of the last probe or call, if that has reached the deployment. */
  reachedAtMs: number | undefined;
  probeAtMs: number;
  isProbing: boolean;
  /** The failed probes in a row during which a majority has reached the deployment. */
  contradictions: number;
}

/** A probe begins with the second tick after the last one, or with the next if calls wait. */
const PROBE_INTERVAL_MS = 1_500;
export const PROBE_TIMEOUT_MS = 1_900;
/** Fewer failed probes could only have seen the start or the end of an outage before the others. */
const CONTRADICTIONS_MIN = 3;
/** Handlers that dial in find the nodes one by one, so the last node gives them 20 seconds. */
const DIAL_IN_CONTRADICTIONS_MIN = 10;
/** The others have said within this time whether they reach a deployment. */
const ANSWER_MS = 10_000;
/** A failed call keeps the probes going for this long, which exceeds the usual back-off. */
const FAILURE_LASTS_MS = 120_000;
/** For this long after a good probe, a failed call is not blamed on this node's network. */
const REACHED_LASTS_MS = 15_000;
/** The vitals hold this many ids in each list. */
const LISTED_MAX = 16;
/** The calls of further deployments wait until they are due, or another call gets a response. */
const WATCHED_MAX = 256;
/** Fewer machines have no majority that could reach what one of them does not. */
const MACHINES_MIN = 3;
const NOTHING: ServerVitals = { doubted: [], unreachable: [], reached: [] };

/**
 * Finds out whether only this node fails to reach a deployment, and says so in its vitals.
 *
 * A node whose calls fail lists the deployment as *doubted*, and probes it. Its peers then probe
 * too, and list it as *reached* while that works. If the node's probes still fail, it lists it as
 * *unreachable*, and `judgeFitness` makes it unfit. It probes until it is well, or until no call
 * needs the deployment and no peer reaches it. Without failures, no node sends a probe.
 *
 * The same probes tell the invoker when a deployment is down and back, in clusters of any size.
 */
export class DeploymentReachability implements DeploymentReach {
  vitals = NOTHING;
  readonly #options: ReachabilityOptions;
  readonly #watched = new Map<DeploymentId, Watched>();
  #cluster: Pick<Cluster, "fitness" | "membership"> | undefined;
  #connecting: readonly DeploymentId[] = [];
  #awaited: ReadonlySet<DeploymentId> = new Set();
  /** The deployments that a majority of the machines reaches. */
  #reachedByOthers: ReadonlySet<string> = new Set();

  constructor(options: ReachabilityOptions) {
    this.#options = options;
  }

  noteFailure(id: DeploymentId): void {
    if (this.#cluster !== undefined) this.watch(id);
  }

  watch(id: DeploymentId): void {
    const watched = this.#entryOf(id);
    if (watched === undefined) return;
    const nowMs = this.#options.clock.monotonicMs();
    watched.failures ??= { sinceMs: nowMs, lastMs: nowMs };
    watched.failures.lastMs = nowMs;
  }

  /** A call that has worked outweighs the probes, which an overloaded node may see time out. */
  noteSuccess(id: DeploymentId): void {
    const watched = this.#watched.size === 0 ? undefined : this.#watched.get(id);
    if (watched === undefined) return;
    watched.reachedAtMs = this.#options.clock.monotonicMs();
    watched.contradictions = 0;
  }

  isReachedElsewhere(id: DeploymentId): ReturnType<DeploymentReach["isReachedElsewhere"]> {
    if (this.#cluster === undefined) return undefined;
    const { failures, reachedAtMs = -Infinity } = this.#watched.get(id) ?? {};
    const nowMs = this.#options.clock.monotonicMs();
    if (failures === undefined || nowMs - reachedAtMs < REACHED_LASTS_MS) return "no";
    if (this.#reachedByOthers.has(id)) return "yes";
    return nowMs - failures.sinceMs < ANSWER_MS ? "maybe" : "no";
  }

  /** The node calls this every second. */
  tick(cluster: Pick<Cluster, "fitness" | "membership">): void {
    const machines = Map.groupBy(cluster.membership.nodes(), machineOf);
    this.#cluster = machines.size < MACHINES_MIN ? undefined : cluster;
    const peers = this.#cluster?.fitness.peers() ?? [];
    // A host that drops packets fails a call only after the connect timeout, which is too late.
    const connecting = this.#cluster === undefined ? [] : this.#options.connecting();
    for (const id of connecting) if (this.#connecting.includes(id)) this.noteFailure(id);
    this.#connecting = connecting;
    const asked = new Set(peers.flatMap(({ vitals }) => vitals.doubted) as DeploymentId[]);
    for (const id of asked) this.#entryOf(id);
    this.#awaited = new Set(this.#options.awaited());
    for (const id of this.#awaited) this.watch(id);
    if (this.#watched.size === 0) return;
    const hasReached = (id: string, nodes: readonly { readonly nodeId: number }[]) =>
      peers.some(
        ({ nodeId, vitals }) =>
          vitals.reached.includes(id) && nodes.some((node) => node.nodeId === nodeId),
      );
    const others = [...machines].filter(([name]) => name !== machineOf(cluster.membership.self));
    this.#reachedByOthers = new Set(
      [...this.#watched.keys()].filter(
        (id) => others.filter(([, nodes]) => hasReached(id, nodes)).length > machines.size / 2,
      ),
    );
    for (const [id, watched] of this.#watched) this.#review(id, watched, asked.has(id));
    this.#publish();
  }

  #entryOf(id: DeploymentId): Watched | undefined {
    if (!this.#watched.has(id) && this.#watched.size < WATCHED_MAX) {
      const fresh = { failures: undefined, reachedAtMs: undefined, contradictions: 0 };
      this.#watched.set(id, { ...fresh, probeAtMs: 0, isProbing: false });
    }
    return this.#watched.get(id);
  }

  #review(id: DeploymentId, watched: Watched, isAsked: boolean): void {
    const nowMs = this.#options.clock.monotonicMs();
    const { failures, reachedAtMs } = watched;
    const isContradicted = this.#reachedByOthers.has(id);
    if (!isContradicted) watched.contradictions = 0;
    const isOver =
      reachedAtMs === undefined
        ? nowMs - (failures?.lastMs ?? 0) > FAILURE_LASTS_MS && !isContradicted
        : reachedAtMs >= (failures?.lastMs ?? 0);
    if (isOver) watched.failures = undefined;
    if (watched.failures === undefined && !isAsked) {
      if (nowMs - (reachedAtMs ?? -Infinity) >= REACHED_LASTS_MS) this.#watched.delete(id);
    } else if (!watched.isProbing && nowMs >= watched.probeAtMs) {
      const isUrgent = this.#awaited.has(id) && !isContradicted;
      watched.probeAtMs = isUrgent ? nowMs : nowMs + PROBE_INTERVAL_MS;
      void this.#probe(id, watched, isContradicted);
    }
  }

  async #probe(id: DeploymentId, watched: Watched, isContradicted: boolean): Promise<void> {
    const { clock, onReached, onFailed } = this.#options;
    const startedAtMs = clock.monotonicMs();
    watched.isProbing = true;
    // A node that cannot send the probe, for lack of the registry or a key, has nothing to tell.
    const isReached = await (async () => await this.#options.probe(id))().catch(() => undefined);
    watched.isProbing = false;
    if (isReached === undefined) this.#watched.delete(id);
    if (isReached === false && (watched.reachedAtMs ?? -Infinity) < startedAtMs)
      onFailed(id, this.#awaited.has(id) && !isContradicted);
    watched.reachedAtMs = isReached ? clock.monotonicMs() : undefined;
    if (isReached) onReached(id, startedAtMs);
    watched.contradictions = isReached === false && isContradicted ? watched.contradictions + 1 : 0;
    // The others may stop to ask before this node is well.
    if (watched.contradictions > 0) this.noteFailure(id);
    this.#publish();
  }

  #publish(): void {
    const idsOf = (isListed: (watched: Watched, id: DeploymentId) => boolean) =>
      [...this.#watched]
        .flatMap(([id, watched]) => (isListed(watched, id) ? id : []))
        .slice(0, LISTED_MAX);
    const nowMs = this.#options.clock.monotonicMs();
    const isFresh = (atMs = -Infinity) => nowMs - atMs < 2 * PROBE_INTERVAL_MS + PROBE_TIMEOUT_MS;
    this.vitals = {
      doubted: idsOf(({ failures, reachedAtMs }) => !!failures && reachedAtMs === undefined),
      unreachable: idsOf(
        ({ contradictions }, id) =>
          contradictions >= CONTRADICTIONS_MIN &&
          (contradictions >= DIAL_IN_CONTRADICTIONS_MIN || !this.#options.dialsIn(id)),
      ),
      reached: idsOf(({ reachedAtMs }) => isFresh(reachedAtMs)),
    };
  }
}
