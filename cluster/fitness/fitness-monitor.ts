import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Conditions } from "#base/conditions";
import type { Logger } from "#base/logger";
import { delayAlignedToSecondMs } from "#base/next-second";
import type { PeerChange, ReceivedPing, Unfitness, Vitals, VitalsExchange } from "#transport";
import { machineOf } from "../membership/machines.ts";
import type { Membership } from "../membership/membership.ts";
import { describeUnfitness } from "./describe-unfitness.ts";
import { DiskMeter } from "./disk-meter.ts";
import type { ClockComparer, Fitness, PeerVitals, ServerVitals } from "./fitness.ts";
import { type JudgedNode, judgeFitness, STALL_MS_MIN } from "./judge-fitness.ts";
import { LinkMeter } from "./link-meter.ts";
import { Probation } from "./probation.ts";

/** The part of `ClusterOptions` that a `FitnessMonitor` uses. */
export interface FitnessMonitorOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly conditions?: Conditions;
  readonly busyShare?: () => number;
  readonly serverVitals?: () => ServerVitals;
  readonly clocks?: ClockComparer;
}

/** The node that a `FitnessMonitor` watches. */
export interface MonitoredNode {
  readonly membership: Membership;
  /** Returns the nodes that share a group with this one, and so could lead in its place. */
  closeNodes(): ReadonlySet<number>;
  /** Returns `Vitals.declines`. */
  declines(): boolean;
  /** Returns the age of the log's unfinished write, or 0. */
  writingMs(): number;
  /** Starts a small write of the log. Returns false if one is running already. */
  probeDisk(): boolean;
  /** Resolves with whether a peer has answered a request of some kilobytes in time. */
  probeLink(nodeId: number, timeoutMs: number): Promise<boolean>;
  /** Called after each verdict. */
  onJudged(): void;
}

interface KnownPeer {
  readonly link: LinkMeter;
  vitals: Vitals | undefined;
  heardAtMs: number;
}

/** A node counts as short of CPU beyond this share of busy time, and for a while after a pause. */
const BUSY_SHARE_MAX = 0.85;
const PAUSE_LASTS_MS = 2_000;
/**
 * The vitals of a peer that is down still count for a while, since a bad link comes and goes. Those
 * of a living one expire too, since the transport closes a connection that is not used.
 */
const VITALS_LAST_MS = { down: 10_000, alive: 60_000 } as const;
/** A peer is prompt while its last ping is younger than this. */
const PROMPT_MS = 1_000;
/** The probe of a link gets this long, plus two round trips. */
const LINK_PROBE_MS = 500;
const DEPLOYMENTS_MAX = 16;
const NO_IDS: readonly string[] = [];

/**
 * Measures this node, exchanges vitals with its peers, and asks `judgeFitness` every second whether
 * the node may lead. Each node judges only itself, and the others take its word. A node without
 * peers measures nothing and has no timer.
 */
export class FitnessMonitor implements Fitness, VitalsExchange {
  unfitness: Unfitness | undefined;
  needsPings = false;
  /** Called when a peer says that its disk hangs, and when it no longer does. */
  onPeerHung: ((nodeId: number, isHung: boolean) => void) | undefined;
  readonly disk = new DiskMeter();
  readonly #options: FitnessMonitorOptions;
  readonly #peers = new Map<number, KnownPeer>();
  readonly #probation = new Probation();
  #node: MonitoredNode | undefined;
  #timer: ScheduledCall | undefined;
  /** The fault for which the node is on probation. */
  #fault: Unfitness | undefined;
  #lateSeconds = 0;
  #pausedAtMs = Number.NEGATIVE_INFINITY;
  /** The longest pause of the latest series. */
  #pauseMs = 0;
  #isProbingLinks = false;
  #hasFailedProbe = false;

  constructor(options: FitnessMonitorOptions) {
    this.#options = options;
  }

  /** True while the log's write hangs, whatever the disks of the other nodes do. */
  get isStalled(): boolean {
    return this.disk.stallMs >= STALL_MS_MIN;
  }

  start(node: MonitoredNode): void {
    this.#node = node;
    this.#schedule();
    this.judge();
  }

  close(): void {
    this.#node = undefined;
    this.#timer?.cancel();
  }

  vitals(): Vitals {
    return this.#vitals(this.#isShortOfCpu());
  }

  vitalsFor(nodeId: number): Vitals {
    return this.#vitals(this.#isShortOfCpu() || this.#peers.get(nodeId)?.link.isCrowded === true);
  }

  /** Returns the vitals of a peer's last ping, however old that is. */
  vitalsOf(nodeId: number): Vitals | undefined {
    return this.#peers.get(nodeId)?.vitals;
  }

  isHung(nodeId: number): boolean {
    const unfitness = this.vitalsOf(nodeId)?.unfitness;
    return unfitness?.cause === "disk-hung" && !unfitness.isRecovering;
  }

  notePing(nodeId: number, ping: ReceivedPing): void {
    const peer = this.#peers.get(nodeId) ?? this.#addPeer(nodeId);
    const wasHung = this.isHung(nodeId);
    peer.vitals = ping.vitals;
    peer.heardAtMs = this.#options.clock.monotonicMs();
    peer.link.notePing(ping);
    this.#options.clocks?.notePing(nodeId, ping);
    if (this.isHung(nodeId) !== wasHung) this.onPeerHung?.(nodeId, !wasHung);
  }

  notePause(pauseMs: number): void {
    this.#pauseMs = Math.max(pauseMs, this.#pausedMs);
    this.#pausedAtMs = this.#options.clock.monotonicMs();
    for (const { link } of this.#peers.values()) {
      link.excuse();
      link.excusePause(pauseMs);
    }
  }

  noteGap(nodeId: number): void {
    this.#peers.get(nodeId)?.link.noteGap();
  }

  canSpare(nodeId: number): boolean {
    const node = this.#node;
    if (node === undefined) return false;
    const peers = this.peers().filter(({ ageMs }) => ageMs < PROMPT_MS);
    const others = this.#closePeers(node, peers);
    const spared = others.find((other) => other.nodeId === nodeId)?.machine;
    const machinesOf = (nodes: readonly JudgedNode[]) =>
      new Set([machineOf(node.membership.self), ...nodes.map(({ machine }) => machine)]).size;
    const prompt = others.filter(({ machine, vitals }) => machine !== spared && vitals);
    return machinesOf(prompt) > machinesOf(others) / 2 && prompt.length > 0;
  }

  noteRest(nodeId: number): void {
    this.#peers.get(nodeId)?.link.noteRest();
  }

  notePeerChange({ nodeId, cause }: PeerChange): void {
    if (cause === "silent" || cause === "reconnected") this.noteGap(nodeId);
    // The process is gone, and its vitals with it.
    else if (cause !== "connected") this.#peers.delete(nodeId);
  }

  peers(): readonly PeerVitals[] {
    const nowMs = this.#options.clock.monotonicMs();
    const nodes = this.#node?.membership.nodes();
    return [...this.#peers].flatMap(([nodeId, { vitals, heardAtMs }]) => {
      const ageMs = nowMs - heardAtMs;
      const isAlive = nodes?.some((node) => node.nodeId === nodeId && node.isAlive);
      if (vitals === undefined || ageMs >= VITALS_LAST_MS[isAlive ? "alive" : "down"]) return [];
      return { nodeId, ageMs, vitals: { ...vitals, wallMs: Math.round(vitals.wallMs + ageMs) } };
    });
  }

  judge(): void {
    const node = this.#node;
    if (node === undefined) return;
    const peers = this.peers();
    const { self } = node.membership;
    const others = this.#closePeers(node, peers);
    const machine = machineOf(self);
    this.#lateSeconds = this.#secondsOfQuorum(others, machine, "lateSeconds");
    const confirmed = this.#secondsOfQuorum(others, machine, "confirmedSeconds");
    const lateSeconds = Math.max(confirmed, secondsOfSiblings(node.membership, peers));
    const vitals = { ...this.vitals(), lateSeconds };
    const own = { nodeId: self.nodeId, machine, isAlive: true, vitals };
    const verdict = judgeFitness([own, ...others]).get(self.nodeId);
    const nowMs = this.#options.clock.monotonicMs();
    const before = this.unfitness;
    if (typeof verdict === "object") {
      this.#probation.noteFault(nowMs);
      this.#fault = verdict;
      this.unfitness = verdict;
    } else {
      if (this.#probation.isServed(nowMs)) this.#endProbation(node, others);
      const isLinkBad = this.#lateSeconds > 0 || this.#hasFailedProbe;
      const isRecovering = this.#fault?.cause !== "link" || !isLinkBad;
      this.unfitness = verdict && this.#fault && { ...this.#fault, isRecovering };
    }
    // A link that rests measures nothing, so a node also pings when a peer needs it as a witness.
    this.needsPings =
      vitals.doubtsDisk ||
      vitals.doubted.length > 0 ||
      this.#probation.isActive ||
      [...this.#peers.values()].some(({ link }) => link.lateSeconds > 0) ||
      peers.some((peer) => peer.vitals.lateSeconds > 0);
    this.#report(before, [{ nodeId: self.nodeId, vitals: this }, ...peers]);
    node.onJudged();
  }

  #vitals(isLoaded: boolean): Vitals {
    const { disk, unfitness } = this;
    const server = this.#options.serverVitals?.();
    const time = this.#options.clocks?.read();
    return {
      wallMs: Math.max(Math.round(time?.wallMs ?? this.#options.clock.nowMs()), 0),
      isClockConfirmed: time?.isClockConfirmed,
      stallMs: disk.stallMs,
      syncMs: disk.syncMs,
      doubtsDisk: this.#doubtsDisk,
      lateSeconds: this.#lateSeconds,
      isLoaded,
      pausedMs: this.#pausedMs,
      doubted: server?.doubted.slice(0, DEPLOYMENTS_MAX) ?? NO_IDS,
      unreachable: server?.unreachable.slice(0, DEPLOYMENTS_MAX) ?? NO_IDS,
      reached: server?.reached.slice(0, DEPLOYMENTS_MAX) ?? NO_IDS,
      declines: this.#node?.declines() ?? false,
      isOnProbation: this.#probation.isActive,
      unfitness,
    };
  }

  get #doubtsDisk(): boolean {
    const cause = this.#fault?.cause;
    return this.disk.isInDoubt || cause === "disk-hung" || cause === "disk-slow";
  }

  get #pausedMs(): number {
    const isRecent = this.#options.clock.monotonicMs() - this.#pausedAtMs < PAUSE_LASTS_MS;
    return isRecent ? this.#pauseMs : 0;
  }

  #isShortOfCpu(): boolean {
    return this.#pausedMs > 0 || (this.#options.busyShare?.() ?? 0) > BUSY_SHARE_MAX;
  }

  #addPeer(nodeId: number): KnownPeer {
    const peer = { link: new LinkMeter(), vitals: undefined, heardAtMs: 0 };
    this.#peers.set(nodeId, peer);
    this.#schedule();
    return peer;
  }

  #schedule(): void {
    const isNeeded = this.#peers.size > 0 || this.#probation.isActive;
    if (this.#timer !== undefined || this.#node === undefined || !isNeeded) return;
    const { clock, scheduler } = this.#options;
    this.#timer = scheduler.after(delayAlignedToSecondMs(clock.monotonicMs()), () => {
      this.#timer = undefined;
      if (this.#node !== undefined) this.#endSecond(this.#node);
      this.#schedule();
    });
  }

  #endSecond(node: MonitoredNode): void {
    const isShortOfCpu = this.#isShortOfCpu();
    const hasWritten = this.disk.endSecond(node.writingMs(), isShortOfCpu);
    const nowMs = this.#options.clock.monotonicMs();
    const close = node.closeNodes();
    for (const { nodeId, isAlive } of node.membership.nodes()) {
      // Only close nodes ping regularly, and a node that is down says nothing about the link.
      if (isAlive && close.has(nodeId)) this.#peers.get(nodeId)?.link.expectEcho(nowMs);
    }
    for (const { link } of this.#peers.values()) {
      if (isShortOfCpu) link.excuse();
      link.endSecond();
    }
    this.judge();
    const isAsked = this.#doubtsDisk || this.peers().some(({ vitals }) => vitals.doubtsDisk);
    if (isAsked && !hasWritten && node.probeDisk()) this.disk.noteProbe();
  }

  #closePeers(node: MonitoredNode, peers: readonly PeerVitals[]): JudgedNode[] {
    const close = node.closeNodes();
    const { membership } = node;
    return membership.nodes().flatMap((each) => {
      const { nodeId, isAlive } = each;
      if (nodeId === membership.self.nodeId || !close.has(nodeId)) return [];
      const vitals = peers.find((peer) => peer.nodeId === nodeId)?.vitals;
      return { nodeId, machine: machineOf(each), isAlive, vitals };
    });
  }

  /**
   * Returns the figure of the worst machine among the best ones that make a majority. A machine has
   * the mean of its links, since loss is random, and the best of many links always looks good.
   */
  #secondsOfQuorum(
    others: readonly JudgedNode[],
    ownMachine: string,
    figure: "lateSeconds" | "confirmedSeconds",
  ): number {
    const remote = others.filter(({ machine }) => machine !== ownMachine);
    const means = [...Map.groupBy(remote, ({ machine }) => machine).values()].map((nodes) => {
      const figures = nodes.map(({ nodeId }) => this.#peers.get(nodeId)?.link[figure] ?? 0);
      return Math.floor(figures.reduce((sum, each) => sum + each) / figures.length);
    });
    return means.sort((left, right) => left - right)[(means.length - 1) >> 1] ?? 0;
  }

  /** Pings are prompt on a thin link that carries nothing, so it must pass a probe first. */
  #endProbation(node: MonitoredNode, others: readonly JudgedNode[]): void {
    const living = others.filter(({ isAlive }) => isAlive);
    const end = (): void => {
      this.#probation.end();
      this.#fault = undefined;
      this.#hasFailedProbe = false;
    };
    if (this.#fault?.cause !== "link" || living.length === 0) end();
    else if (!this.#isProbingLinks) {
      this.#isProbingLinks = true;
      const probes = living.map(({ nodeId }) => {
        const rttMs = Math.min(this.#peers.get(nodeId)?.link.bestRttMs ?? 0, LINK_PROBE_MS);
        return node.probeLink(nodeId, Math.ceil(LINK_PROBE_MS + 2 * rttMs));
      });
      void Promise.all(probes).then((results) => {
        this.#isProbingLinks = false;
        const nowMs = this.#options.clock.monotonicMs();
        this.#hasFailedProbe = 2 * results.filter(Boolean).length < results.length;
        if (this.#hasFailedProbe) this.#probation.noteFault(nowMs);
        else if (this.#probation.isServed(nowMs)) end();
      });
    }
  }

  /** Logs a change of this node's verdict, and reports the verdicts of all nodes to health. */
  #report(
    before: Unfitness | undefined,
    nodes: readonly { nodeId: number; vitals: Pick<Vitals, "unfitness"> }[],
  ): void {
    const { logger, conditions } = this.#options;
    const now = this.unfitness;
    if (now === undefined && before !== undefined)
      logger.info("This node is eligible for leadership again");
    else if (now && (now.cause !== before?.cause || now.isRecovering !== before.isRecovering)) {
      logger.warn("This node is ineligible for leadership", {
        cause: now.cause,
        reason: describeUnfitness(now),
      });
    }
    conditions?.replace(
      "NODE_CANNOT_LEAD",
      nodes.flatMap(({ nodeId, vitals: { unfitness } }) =>
        unfitness === undefined ? [] : { node: nodeId, detail: describeUnfitness(unfitness) },
      ),
    );
  }
}

/**
 * Returns the worst figure of this machine's other nodes that have judged their link bad. They
 * share the link, so the first to notice speaks for all. Each reports only what it has measured
 * itself, so two nodes cannot keep each other unfit.
 */
function secondsOfSiblings(membership: Membership, peers: readonly PeerVitals[]): number {
  const machine = machineOf(membership.self);
  const figures = peers
    .filter(({ ageMs, vitals }) => ageMs < PROMPT_MS && vitals.unfitness?.cause === "link")
    .filter(({ nodeId }) =>
      membership.nodes().some((each) => each.nodeId === nodeId && machineOf(each) === machine),
    )
    .map(({ vitals }) => vitals.lateSeconds);
  return Math.max(0, ...figures);
}
