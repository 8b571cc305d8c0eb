import type { Duplex } from "node:stream";
import { Semaphore } from "#async/semaphore";
import { lookUpHost } from "#async/shared-lookup";
import { assert } from "#base/assert";
import type { ScheduledCall } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { delayAlignedToSecondMs } from "#base/next-second";
import type { NodeRpcServiceName } from "#base/service-table";
import { ThrottledLog } from "#base/throttled-log";
import type { Message } from "#raft";
import { ConnectionsByAddress } from "./address-link.ts";
import { chooseMonitoredPeers, machineKeyOf } from "./contacts.ts";
import { GrpcAcceptor, type GrpcModule, loadGrpc, splitAddress } from "./grpc.ts";
import type { NodeIdentity } from "./hello.ts";
import { HostAddresses } from "./host-addresses.ts";
import { InboundStreams } from "./inbound-streams.ts";
import { allowForLatency } from "./latency.ts";
import { DEFAULT_TRANSPORT_SETTINGS, type SharedLinkDependencies } from "./link-environment.ts";
import { LocalServices } from "./local-services.ts";
import type { NodeCallHandler, NodeCallOptions } from "./node-calls.ts";
import type { PeerAddress, PeerChange, PeerStatus } from "./node-peers.ts";
import type { NodeTransport, NodeTransportOptions } from "./node-transport.ts";
import { Peer } from "./peer.ts";
import { unreachableError } from "./peer-dialer.ts";
import type { PeerFailureReport } from "./peer-gossip.ts";
import { PendingCalls } from "./pending-calls.ts";
import { acceptRaftStream } from "./raft-stream.ts";
import type { RaftMessageHandler } from "./raft-transport.ts";
import { beginsSingleStream } from "./single-stream.ts";
import { SnapshotStreamSender } from "./snapshot-sender.ts";
import type { SnapshotHandler, SnapshotTarget } from "./snapshot-transport.ts";
import type { ToolCallAuditor } from "./tool-call-auditor.ts";

/** A tick that is late by more than this means that this node itself was paused. */
const LATE_MS = 100;
/**
 * A pause longer than this is logged as a warning, because peers have declared this node down by
 * then, or are about to.
 */
const PAUSE_WARNING_MS = 1_000;
/**
 * A node that is busy for at least this fraction of the time needs to know its peers' load, since
 * it may soon offload calls to them.
 */
const BUSY_SHARE_MIN = 0.4;
/**
 * After being busy for this long, a node connects to all peers to learn their load, even without
 * other traffic.
 */
const BUSY_MS_MIN = 5_000;

/**
 * Implements the node transport over gRPC streams, with one connection per peer and direction.
 *
 * All frames for a peer from one event loop turn are sent as one message. A node without peers
 * neither loads grpc-js nor opens connections.
 */
export class GrpcNodeTransport implements NodeTransport {
  readonly #options: NodeTransportOptions;
  readonly #environment: SharedLinkDependencies;
  readonly #services: LocalServices;
  readonly #localCalls: PendingCalls;
  readonly #abandonLocal = new Map<number, () => void>();
  readonly #inbound: InboundStreams;
  readonly #addresses: ConnectionsByAddress;
  readonly #peers = new Map<number, Peer>();
  readonly #removed = new Set<number>();
  readonly #listeners = new Set<(change: PeerChange) => void>();
  readonly #sending = new Set<SnapshotSending>();
  /** The connections that do not belong to grpc-js. */
  readonly #sockets = new Set<Duplex>();
  readonly #sendTurn = new Semaphore(1);
  #identity: NodeIdentity;
  #raftHandler: RaftMessageHandler | undefined;
  #snapshotHandler: SnapshotHandler | undefined;
  #grpc: Promise<GrpcModule> | undefined;
  #acceptor: Promise<GrpcAcceptor> | undefined;
  #timer: ScheduledCall | undefined;
  #tickDueMs = 0;
  #busySinceMs: number | undefined;
  /** The round trip to the farthest peer that is alive, as of the last tick. */
  #latencyMs = 0;
  #isClosed = false;

  constructor(options: NodeTransportOptions) {
    const { clock, scheduler, defer, random, logger, security, machine } = options;
    this.#options = options;
    this.#identity = options.identity;
    this.#services = new LocalServices(security);
    this.#environment = {
      clock,
      scheduler,
      defer,
      random,
      logger,
      security,
      machine,
      vitals: options.vitals,
      settings: { ...DEFAULT_TRANSPORT_SETTINGS, ...options.settings },
      warnings: new ThrottledLog(clock, logger),
      hosts: new HostAddresses(scheduler, options.lookUp ?? lookUpHost, clock),
      busyShare: () => options.busyShare?.() ?? 0,
      identity: () => this.#identity,
      grpc: () => this.#loadGrpc(),
      deliver: (group, message, fromNode) => this.#raftHandler?.(group, message, fromNode),
      peerChanged: (change) => this.#peerChanged(change),
      hurryTick: () => this.#hurryTick(),
      spread: (report) => this.#gossip(report),
      downNodes: () =>
        [...this.#peers.values()].flatMap((peer) => (peer.isDown ? peer.nodeId : [])),
      verify: (nodeId) => this.#peers.get(nodeId)?.verify(),
      refused: (error, address) => this.#refused(error, address),
    };
    this.#localCalls = new PendingCalls(scheduler, (id) => {
      this.#abandonLocal.get(id)?.();
      this.#abandonLocal.delete(id);
    });
    this.#addresses = new ConnectionsByAddress(this.#environment);
    this.#inbound = new InboundStreams({
      environment: this.#environment,
      services: this.#services,
      admit: (identity) => this.#admit(identity),
      isPeerHost: (host) =>
        [...this.#peers.values()].some(({ address }) => splitAddress(address).host === host),
      onExpected: (caller) => this.#options.onExpected?.(caller),
      snapshotHandler: () => this.#snapshotHandler,
    });
  }

  get identity(): NodeIdentity {
    return this.#identity;
  }

  identify(identity: NodeIdentity): void {
    this.#identity = identity;
    const { nodeId } = identity;
    this.#peers.get(nodeId)?.close(() => unreachableError(`node ${nodeId}`, "it is this node"));
    this.#peers.delete(nodeId);
    for (const peer of this.#peers.values()) peer.reconnect();
  }

  watchTools(witness: ToolCallAuditor): void {
    this.#services.witness = witness;
  }

  accept(socket: Duplex): void {
    // A socket error ends the connection, and is handled by the streams on it.
    socket.on("error", () => undefined);
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    const first: Buffer | null = socket.read();
    if (first !== null && beginsSingleStream(first)) {
      this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
      acceptRaftStream(socket, first, this.#inbound, this.#environment.clock);
      return;
    }
    if (first !== null) socket.unshift(first);
    this.#acceptor ??= this.#loadGrpc().then((grpc) => new GrpcAcceptor(grpc, this.#inbound));
    this.#acceptor.then(
      (acceptor) => (this.#isClosed ? socket.destroy() : acceptor.accept(socket)),
      () => socket.destroy(),
    );
  }

  setPeer(nodeId: number, address: PeerAddress): void {
    assert(nodeId !== this.#identity.nodeId, "a node is not its own peer");
    this.#removed.delete(nodeId);
    const peer = this.#peers.get(nodeId);
    if (peer === undefined) this.#addPeer(nodeId, address);
    else peer.update(address);
  }

  removePeer(nodeId: number): void {
    this.#removed.add(nodeId);
    const peer = this.#peers.get(nodeId);
    this.#peers.delete(nodeId);
    peer?.close(() => unreachableError(`node ${nodeId}`, "it was removed"));
  }

  isAlive(nodeId: number): boolean {
    return nodeId === this.#identity.nodeId || this.#peers.get(nodeId)?.isAlive === true;
  }

  peers(): readonly PeerStatus[] {
    return [...this.#peers.values()]
      .map((peer) => peer.status())
      .sort((left, right) => left.nodeId - right.nodeId);
  }

  onPeerChange(callback: (change: PeerChange) => void): () => void {
    this.#listeners.add(callback);
    return () => this.#listeners.delete(callback);
  }

  send(nodeId: number, group: number, message: Message): void {
    this.#peers.get(nodeId)?.send(group, message);
  }

  flush(): void {
    for (const peer of this.#peers.values()) peer.flush();
  }

  onMessage(handler: RaftMessageHandler): void {
    assert(this.#raftHandler === undefined, "Raft messages have one handler");
    this.#raftHandler = handler;
  }

  register(service: NodeRpcServiceName, handler: NodeCallHandler): void {
    this.#services.register(service, handler);
  }

  call(
    { nodeId, service }: { readonly nodeId: number; readonly service: string },
    payload: Uint8Array,
    options: NodeCallOptions,
  ): Promise<Uint8Array> {
    if (this.#isClosed) return Promise.reject(closed());
    if (nodeId === this.#identity.nodeId) return this.#callSelf(service, payload, options);
    const peer = this.#peers.get(nodeId);
    if (!peer) return Promise.reject(unreachableError(`node ${nodeId}`, "it is not a peer"));
    return peer.call(service, payload, allowForLatency(options, peer.latencyMs));
  }

  callAddress(
    target: { readonly address: string; readonly service: string },
    payload: Uint8Array,
    options: NodeCallOptions & { readonly timeoutMs: number },
  ): Promise<Uint8Array> {
    if (this.#isClosed) return Promise.reject(closed());
    return this.#addresses.call(target, payload, options);
  }

  async sendSnapshot(target: SnapshotTarget, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const sending = new SnapshotSending(target);
    this.#sending.add(sending);
    let release: (() => void) | undefined;
    try {
      release = await this.#sendTurn.acquire();
      if (this.#isClosed) throw closed();
      const { nodeId } = target;
      const peer = this.#peers.get(nodeId);
      if (!peer?.isAlive) throw unreachableError(`node ${nodeId}`, "it is down");
      sending.sender = new SnapshotStreamSender(this.#environment, {
        ...target,
        address: peer.address,
      });
      await sending.sender.run(chunks);
    } finally {
      release?.();
      this.#sending.delete(sending);
    }
  }

  onSnapshot(handler: SnapshotHandler): void {
    assert(this.#snapshotHandler === undefined, "snapshots have one handler");
    this.#snapshotHandler = handler;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#listeners.clear();
    for (const { sender } of this.#sending) sender?.abort(closed());
    for (const peer of this.#peers.values()) peer.close(closed);
    for (const socket of this.#sockets) socket.destroy();
    this.#addresses.close(closed);
    this.#localCalls.rejectAll(closed);
    const acceptor = await this.#acceptor?.catch(() => undefined);
    acceptor?.close();
  }

  #loadGrpc(): Promise<GrpcModule> {
    this.#grpc ??= loadGrpc();
    return this.#grpc;
  }

  #callSelf(service: string, payload: Uint8Array, options: NodeCallOptions): Promise<Uint8Array> {
    const target = { service, node: `node ${this.#identity.nodeId}` };
    // The handler may have to call other nodes.
    return this.#localCalls.add(target, allowForLatency(options, this.#latencyMs), (id) => {
      const call = {
        onAbandoned: (callback: () => void) => void this.#abandonLocal.set(id, callback),
      };
      const caller = { nodeId: this.#identity.nodeId, kind: "members" } as const;
      const answer = this.#services.run({ service, caller }, payload, call);
      answer
        .then(
          (reply) => this.#localCalls.resolve(id, reply),
          (error: unknown) => this.#localCalls.reject(id, error as Error),
        )
        .finally(() => this.#abandonLocal.delete(id));
    });
  }

  /**
   * Returns the peer for a member that connects, adding it if it is new, or the error that refuses
   * it.
   */
  #admit(identity: NodeIdentity): Peer | ClusterError {
    const { nodeId, generation, advertisedAddress } = identity;
    const details = { nodeId, generation };
    if (this.#removed.has(nodeId)) {
      return new ClusterError("NODE_REMOVED", `Node ${nodeId} was removed`, { details });
    }
    const refusal = this.#options.admit?.(identity);
    if (refusal !== undefined) return refusal;
    const address: PeerAddress = { address: advertisedAddress, generation };
    const peer = this.#peers.get(nodeId);
    if (peer === undefined) return this.#addPeer(nodeId, address);
    if (generation < peer.generation) {
      const text = `Node ${nodeId} has been started again since, as ${peer.generation}`;
      return new ClusterError("STALE_GENERATION", text, { details });
    }
    peer.update(address);
    return peer;
  }

  #addPeer(nodeId: number, address: PeerAddress): Peer {
    const peer = new Peer(this.#environment, nodeId, address);
    this.#peers.set(nodeId, peer);
    if (!this.#isClosed) {
      this.#startTicks();
      this.#assign([peer], this.#options.closeNodes?.());
    }
    return peer;
  }

  /** Sets for each given peer whether it is kept connected and whether it is pinged regularly. */
  #assign(peers: readonly Peer[], closeNodes: ReadonlySet<number> | undefined): void {
    const own = { nodeId: this.#identity.nodeId, machine: this.#options.machine, isDown: false };
    const contacts = chooseMonitoredPeers(own, [...this.#peers.values()], closeNodes);
    for (const peer of peers) {
      const isLinked = contacts.linked.has(peer.nodeId);
      peer.assign({ isLinked, isWatched: contacts.watched.has(peer.nodeId) });
    }
  }

  /**
   * Starts the single timer that pings all peers and checks for silence. Wake-ups are most of an
   * idle node's cost.
   */
  #startTicks(): void {
    if (this.#timer === undefined) this.#scheduleTick(this.#msToNextTick());
  }

  #scheduleTick(delayMs: number): void {
    this.#tickDueMs = this.#environment.clock.monotonicMs() + delayMs;
    this.#timer = this.#environment.scheduler.after(delayMs, () => {
      this.#tick();
      if (!this.#isClosed) this.#scheduleTick(this.#msToNextTick());
    });
  }

  #tick(): void {
    const { busyShare, clock } = this.#environment;
    const lateMs = Math.round(clock.monotonicMs() - this.#tickDueMs);
    if (lateMs > PAUSE_WARNING_MS)
      this.#options.logger.warn("This node did not run", { forMs: lateMs });
    const pauseMs = lateMs > LATE_MS ? lateMs : 0;
    if (pauseMs > 0) this.#options.vitals?.notePause(pauseMs);
    const peers = [...this.#peers.values()];
    const nowMs = clock.monotonicMs();
    this.#busySinceMs = busyShare() < BUSY_SHARE_MIN ? undefined : (this.#busySinceMs ?? nowMs);
    const busyMs = nowMs - (this.#busySinceMs ?? nowMs);
    if (busyMs >= BUSY_MS_MIN) {
      for (const peer of peers) peer.assign({ isLinked: true, isWatched: true });
    } else {
      const isBusy = this.#busySinceMs !== undefined;
      this.#assign(peers, isBusy ? undefined : this.#options.closeNodes?.());
    }
    for (const peer of peers) peer.tick(pauseMs);
    this.#latencyMs = Math.max(0, ...peers.map((peer) => (peer.isAlive ? peer.latencyMs : 0)));
  }

  /**
   * Returns the delay until the next tick. It is shorter than usual if a silent peer's deadline
   * comes first.
   */
  #msToNextTick(): number {
    const peers = [...this.#peers.values()];
    const { clock, settings } = this.#environment;
    const nowMs = clock.monotonicMs();
    const end = Math.min(...peers.map((peer) => peer.dueAtMs(nowMs)));
    const leftMs = Math.floor(end - nowMs) + 1;
    const isPinging = peers.some((peer) => peer.isPinged);
    return Math.max(
      1,
      Math.min(leftMs, isPinging ? settings.pingMs : delayAlignedToSecondMs(nowMs)),
    );
  }

  /**
   * Reschedules the timer to fire within one ping interval, because an idle peer needs regular
   * pings again.
   */
  #hurryTick(): void {
    const delayMs = Math.min(this.#msToNextTick(), this.#environment.settings.pingMs);
    const dueMs = this.#environment.clock.monotonicMs() + delayMs;
    if (this.#timer === undefined || this.#isClosed || this.#tickDueMs <= dueMs) return;
    this.#timer.cancel();
    this.#scheduleTick(delayMs);
  }

  #peerChanged(change: PeerChange): void {
    const { nodeId, isAlive, cause, generation } = change;
    const text = isAlive ? "Connected with a node" : "A node is down";
    // Do not log peers as down while this node is closing, since they are healthy.
    if (!this.#isClosed) this.#options.logger.info(text, { nodeId, cause, generation });
    if (!isAlive) {
      for (const { target, sender } of this.#sending) {
        if (target.nodeId !== nodeId) continue;
        if (cause === "silent") sender?.suspect();
        else sender?.abort(unreachableError(`node ${nodeId}`, "it is down"));
      }
    }
    for (const listener of [...this.#listeners]) listener(change);
    if (this.#isClosed || (cause !== "silent" && cause !== "refused")) return;
    // A failure that another node has listed is no news, and may affect only some links.
    const isNews = this.#peers.get(nodeId)?.isBeingVerified !== true;
    if (isNews) this.#gossip({ nodeId, kind: "lost", isOwn: true });
    // This node may have monitored a whole machine through the lost node. The next tick chooses
    // again which peers to monitor, so run it soon.
    this.#hurryTick();
  }

  /**
   * Gossips a suspicion about a node to the peers that would miss it, because they ping that node
   * rarely or are not connected to it.
   */
  #gossip(report: PeerFailureReport): void {
    const { nodeId, kind } = report;
    const subject = this.#peers.get(nodeId);
    if (!subject?.isGossipDue(kind)) return;
    for (const peer of this.#peers.values()) {
      // If one node of a machine is silent, the machine's other nodes may be down too.
      if (kind === "silent" && machineKeyOf(peer) === machineKeyOf(subject)) peer.check();
      if (peer !== subject) peer.tell(report);
    }
    if (kind === "lost") subject.doubt();
  }

  #refused(error: ClusterError, address: string): void {
    const { code, message } = error;
    this.#environment.warnings.warn(`refused ${address} ${code}`, "Connection rejected by a peer", {
      address,
      code,
      reason: message,
    });
    this.#options.onRefused?.(error, address);
  }
}

/** A snapshot that is being sent, or is queued for sending. */
class SnapshotSending {
  readonly target: SnapshotTarget;
  sender: SnapshotStreamSender | undefined;

  constructor(target: SnapshotTarget) {
    this.target = target;
  }
}

function closed(): ClusterError {
  return new ClusterError("CLUSTER_CLOSED", "The node is stopping");
}
