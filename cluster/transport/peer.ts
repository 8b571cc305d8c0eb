import { ClusterError } from "#base/cluster-error";
import type { Message } from "#raft";
import { CallClient } from "./call-client.ts";
import { FailureDetector } from "./failure-detector.ts";
import { FrameQueue } from "./frame-queue.ts";
import { isRefusedConnection, type NodeStream } from "./grpc.ts";
import type { Hello } from "./hello.ts";
import { IdlePingNegotiation } from "./idle-ping-negotiation.ts";
import type { SharedLinkDependencies } from "./link-environment.ts";
import type { NodeCallOptions } from "./node-calls.ts";
import type { PeerAddress, PeerChangeCause, PeerState, PeerStatus } from "./node-peers.ts";
import { PeerDialer, type PeerStreams, unreachableError } from "./peer-dialer.ts";
import { GossipThrottle, type PeerFailureReport } from "./peer-gossip.ts";
import {
  type Ping,
  REQUESTED_PING_RATES,
  readRaftBatch,
  writePing,
  writeRaftMessage,
} from "./raft-codec.ts";

/**
 * A silent peer that returns within this time was only slow, so declaring it down was a false
 * alarm.
 */
const SLOW_MS_MAX = 2_500;
/**
 * Raft messages that carry log entries are dropped while this many bytes are queued for the peer.
 */
const CROWDED_BYTES = 8 * 1024 * 1024;
/** On an idle link, pings resume once a call has waited this fraction of the ping interval. */
const PROMPT_SHARE = 0.5;
/** Nodes that start together on one machine may starve each other of CPU for this long. */
const CROWDED_START_MS = 10_000;
/** After a long pause, a node needs up to this long to work off its backlog and connect again. */
const THAW_MS = 10_000;
/**
 * A peer counts as catching up on a backlog, so that its pings may be late, if it is busy for at
 * least `busyShare` of the time within `withinMs` of coming back up.
 */
const CATCHING_UP = { busyShare: 0.9, withinMs: 60_000 };

/** Message types that maintain or elect a leader. Like pings, they overtake queued entries. */
const URGENT: ReadonlySet<Message["type"]> = new Set([
  "heartbeat",
  "heartbeat-response",
  "pre-vote",
  "pre-vote-response",
  "vote",
  "vote-response",
]);

/** A stream that the peer has opened to this node. */
export interface InboundPeerStream {
  close(): void;
}

/** The stream of Raft messages that the peer has opened to this node. */
export interface InboundRaftStream extends InboundPeerStream {
  /** Returns the bytes received so far, including those of incomplete messages. */
  bytesRead(): number;
}

/**
 * The link to one other node: the streams in both directions, and its liveness. `GrpcNodeTransport`
 * holds one per node and calls `tick`.
 *
 * The peer is up while this node can connect to it and receives its messages. Each node sends over
 * streams that it opens itself, so a peer that is up is reachable in both directions.
 * `FailureDetector` decides when it is silent, and `IdlePingNegotiation` decides when pings may be
 * rare.
 */
export class Peer {
  readonly nodeId: number;
  readonly #environment: SharedLinkDependencies;
  readonly #dialer: PeerDialer;
  readonly #detector: FailureDetector;
  readonly #rest: IdlePingNegotiation;
  /**
   * On an idle link, the time since which this node has expected to hear from the peer, as after a
   * call. If regular pings resume, the peer's silence is measured from this time.
   */
  #awaitedSinceMs: number | undefined;
  readonly #raft: FrameQueue;
  readonly #calls: CallClient;
  readonly #inbound = new Set<InboundPeerStream>();
  #inboundRaft: InboundRaftStream | undefined;
  /** Bytes read from the inbound Raft stream, as of the last message or tick. */
  #bytesRead = 0;
  #outboundRaft: NodeStream | undefined;
  /** Bytes read from the outbound Raft connection, as of the last tick. */
  #bytesReturned = 0;
  #state: Exclude<PeerState, "unused"> = "connecting";
  /** True if the peer is assumed to be alive until a connection attempt shows otherwise. */
  #isAssumed = false;
  #isLinked = true;
  #isWatched = true;
  /**
   * True if anything other than pings was exchanged with the peer since the last tick. `#usedAtMs`
   * is the time of the last such traffic.
   */
  #isInUse = true;
  #usedAtMs = 0;
  #machine: string | undefined;
  readonly #gossipThrottle = new GossipThrottle();
  /** When the peer was declared down for silence. Cleared by a restart or another failure. */
  #silencedAtMs: number | undefined;
  #returnedAtMs = Number.NEGATIVE_INFINITY;
  #generation: number;
  #lastPing: { readonly sentAtUs: number; readonly receivedAtUs: number } | undefined;
  #rttMs = 0;
  #busyShare = 0;
  #received = 0;
  #dropped = 0;
  #callsSent = 0;

  constructor(environment: SharedLinkDependencies, nodeId: number, peer: PeerAddress) {
    const { address, generation, machine } = peer;
    const { defer, scheduler, settings } = environment;
    this.#environment = environment;
    this.nodeId = nodeId;
    this.#generation = generation;
    this.#detector = new FailureDetector(settings.silenceMs);
    this.#detector.restart(environment.clock.monotonicMs());
    this.#machine = machine;
    this.#expectCrowd();
    this.#rest = new IdlePingNegotiation(settings, () => this.#restEnded());
    this.#raft = new FrameQueue({ bytesMax: settings.raftQueueBytesMax, defer });
    this.#calls = new CallClient({ node: `node ${nodeId}`, scheduler, defer, limits: settings });
    this.#dialer = new PeerDialer(
      environment,
      { nodeId, address },
      {
        check: (hello) => this.#check(hello),
        onOpen: (streams) => this.#opened(streams),
        onCalls: (bytes) => this.#receiveCalls(bytes),
        onLost: (error) => this.#lost(error),
        onFailed: (error) => this.#failed(error),
      },
    );
  }

  get generation(): number {
    return this.#generation;
  }

  get address(): string {
    return this.#dialer.address;
  }

  /** The name of the peer's machine, unless the peer is alone there. */
  get machine(): string | undefined {
    return this.#machine;
  }

  get isAlive(): boolean {
    return this.#state === "up" || (this.#isAssumed && this.#state === "connecting");
  }

  get isDown(): boolean {
    return this.#state === "down";
  }

  /** True while the peer is assumed to be alive, and is not connected for lack of traffic. */
  get #isUnused(): boolean {
    return this.#isAssumed && this.#dialer.isUnused;
  }

  /**
   * Sets whether the peer is kept connected without traffic (`isLinked`), and whether it is pinged
   * regularly to detect failure quickly (`isWatched`).
   */
  assign({ isLinked, isWatched }: { isLinked: boolean; isWatched: boolean }): void {
    this.#isLinked = isLinked;
    this.#isWatched = isWatched;
    if (!this.#dialer.isUnused) return;
    if (isLinked || this.#state === "down") this.start();
    else this.#isAssumed = this.address !== "";
  }

  /** Starts to connect. A peer without an address has to connect to this node first. */
  start(): void {
    if (this.address === "") return;
    if (this.#isUnused) this.#detector.restart(this.#nowMs());
    this.#dialer.hurry();
  }

  /**
   * Updates the peer's address, generation and machine.
   *
   * If `generation` is 0 (unknown), the address that the peer has announced itself is kept, unless
   * the peer is down.
   */
  update({ address, generation, machine }: PeerAddress): void {
    if (machine !== undefined && machine !== this.#machine) {
      this.#machine = machine;
      this.#expectCrowd();
    }
    const isNeeded = generation === 0 && this.#state === "down";
    if (generation < this.#generation && !isNeeded) return;
    if (generation > this.#generation) this.#renew(generation);
    if (address !== "") this.#dialer.moveTo(address);
  }

  /** Reconnects, because this node's identity has changed. */
  reconnect(): void {
    if (this.address !== "" && !this.#isUnused) this.#dialer.restart();
  }

  send(group: number, message: Message): void {
    // Drop messages with log entries while the send queue is long. Otherwise large entries of many
    // Raft groups would evict each other forever. Raft resends the dropped entries after the queued
    // ones are sent.
    const isCrowdedOut = message.entries.length > 0 && this.#raft.queuedBytes >= CROWDED_BYTES;
    if (this.#state === "down" || isCrowdedOut) {
      this.#dropped++;
      return;
    }
    this.noteUse();
    if (this.#isUnused) this.start();
    writeRaftMessage(this.#raft.writer, group, message);
    if (URGENT.has(message.type)) this.#raft.addedUrgent();
    else this.#raft.added();
  }

  flush(): void {
    this.#raft.flush();
  }

  call(service: string, payload: Uint8Array, options: NodeCallOptions): Promise<Uint8Array> {
    this.noteUse();
    if (this.#isUnused) this.start();
    if (!this.#dialer.isOpen && (this.#state === "down" || !this.#dialer.isDialing)) {
      return Promise.reject(this.#unreachable("it is down"));
    }
    this.#callsSent++;
    if (this.#rest.isResting && this.#awaitedSinceMs === undefined) {
      this.#awaitedSinceMs = this.#nowMs();
      this.#environment.hurryTick();
    }
    return this.#calls.call(service, payload, options);
  }

  /** Records traffic other than pings, in either direction. */
  noteUse(): void {
    this.#isInUse = true;
  }

  /** Registers the Raft stream that the peer has opened, and closes any earlier stream. */
  setInboundRaft(inbound: InboundRaftStream): void {
    this.#inboundRaft?.close();
    this.#inboundRaft = inbound;
    this.#bytesRead = inbound.bytesRead();
    this.#lastPing = undefined;
    this.#resetRest();
    this.#detector.hear(this.#nowMs());
    // The peer has connected to this node, so it is probably reachable too. Dial it now.
    this.start();
    this.#checkUp();
  }

  /** Registers a stream that the peer has opened, so that it is closed when the peer goes down. */
  addInbound(inbound: InboundPeerStream): void {
    this.#inbound.add(inbound);
  }

  /** Unregisters an inbound stream that has ended. */
  removeInbound(inbound: InboundPeerStream): void {
    this.#inbound.delete(inbound);
    if (this.#inboundRaft === inbound) this.#inboundRaft = undefined;
  }

  /** Handles a batch from the peer's Raft stream. Throws `WireFormatError` if it is malformed. */
  receiveRaft(batch: Uint8Array): void {
    this.#detector.hear(this.#nowMs());
    this.#bytesRead = this.#inboundRaft?.bytesRead() ?? 0;
    readRaftBatch(batch, {
      message: (group, message) => {
        this.#received++;
        this.noteUse();
        this.#environment.deliver(group, message, this.nodeId);
      },
      ping: (ping) => this.#receivePing(ping),
    });
  }

  /** Returns the time of the next silence check, if no message arrives before then. */
  dueAtMs(nowMs: number): number {
    const isAtEase = this.#state === "down" || this.#rest.isResting || this.#isUnused;
    if (isAtEase) return Number.POSITIVE_INFINITY;
    const { suspectedAtMs: doubtBeginsAtMs, deadlineMs } = this.#detector;
    return nowMs > doubtBeginsAtMs ? deadlineMs : doubtBeginsAtMs;
  }

  /** True while the peer gets regular pings. */
  get isPinged(): boolean {
    const isAwaited = this.#awaitedSinceMs !== undefined;
    return this.#dialer.isOpen && (isAwaited || !this.#rest.isResting);
  }

  /**
   * Sends a ping if one is due, and checks for silence. Called at least once per `pingMs`, unless
   * the link is idle.
   *
   * @param pauseMs the time for which this node itself was paused since the last tick
   */
  tick(pauseMs: number): void {
    if (this.#isUnused) return;
    const nowMs = this.#nowMs();
    const { settings } = this.#environment;
    this.#detector.discountPause(pauseMs);
    // If this node was paused for longer than the silence timeout, the peer has probably declared
    // it down, and needs time to reconnect.
    if (pauseMs > settings.silenceMs) this.#detector.expectDelay(nowMs + THAW_MS);
    // A large message is arriving and delays pings and echoes, but the peer is healthy.
    const bytesRead = this.#inboundRaft?.bytesRead() ?? 0;
    if (bytesRead > this.#bytesRead) this.#detector.restart(nowMs);
    this.#bytesRead = bytesRead;
    // A large message delays ping echoes, so count the peer's flow control updates as echoes.
    const bytesReturned = this.#outboundRaft?.bytesRead ?? 0;
    if (bytesReturned > this.#bytesReturned) this.#detector.echo(nowMs);
    this.#bytesReturned = bytesReturned;
    const isWaitedFor = this.#calls.pendingCount > 0 || this.#raft.queuedBytes > 0;
    // A very recent call needs no pings yet: its response is probably in flight.
    const promptMs = settings.pingMs * PROMPT_SHARE;
    const isPrompt = nowMs - (this.#awaitedSinceMs ?? Number.NEGATIVE_INFINITY) < promptMs;
    const isLate = isWaitedFor && !isPrompt;
    const isMissing = this.#rest.isResting
      ? this.#rest.isOverdue(nowMs, this.#detector.heardAtMs)
      : nowMs > this.#detector.suspectedAtMs;
    if (this.#isWatched || isLate || isMissing || this.#state !== "up") this.#rest.need(nowMs);
    if (this.#dialer.isOpen && this.#rest.isPingDue(nowMs)) this.#sendPing(nowMs);
    if (!isWaitedFor || !isPrompt) this.#awaitedSinceMs = undefined;
    if (this.#isInUse || isWaitedFor || this.#isLinked) this.#usedAtMs = nowMs;
    this.#isInUse = false;
    if (this.#state === "down") return;
    if (this.#rest.isResting) {
      if (nowMs - this.#usedAtMs > settings.idleMs) this.#retire();
      return;
    }
    if (this.#detector.isSilent(nowMs)) this.#goDown("silent");
    else if (this.#state === "up" && nowMs > this.#detector.suspectedAtMs) {
      this.#environment.spread({ nodeId: this.nodeId, kind: "silent", isOwn: true });
    }
  }

  /** True if a report of this kind about the peer should be gossiped now. */
  isGossipDue(kind: PeerFailureReport["kind"]): boolean {
    return this.#gossipThrottle.isDue(kind, this.#nowMs());
  }

  /**
   * Tells the peer that another node seems to have failed. An idle link carries only reports of
   * nodes that this node has itself found silent, since the peer would otherwise miss those.
   */
  tell(report: PeerFailureReport): void {
    const isMissed = report.isOwn && report.kind === "silent";
    if (this.#state !== "up" || !this.#dialer.isOpen) return;
    if (isMissed || !this.#rest.isResting) this.#sendPing(this.#nowMs(), report);
  }

  /** Pings a rarely pinged peer, because it or a node on its machine was reported silent. */
  check(): void {
    if (this.#state !== "up" || !this.#dialer.isOpen || !this.#rest.isResting) return;
    const nowMs = this.#nowMs();
    this.#awaitedSinceMs ??= this.#detector.doubtedSinceMs(nowMs);
    this.#rest.need(nowMs);
    this.#sendPing(nowMs);
  }

  /**
   * Handles another node's report that the peer is down. An unused peer, which has no connection,
   * is marked down and dialed. For any other peer, this node relies on its own failure detector.
   */
  doubt(): void {
    if (!this.#isUnused) return;
    this.#change("down", "silent");
    this.start();
  }

  /** Closes all streams, and fails the pending calls. */
  close(makeError: () => Error): void {
    this.#dialer.close();
    this.#closeInbound();
    this.#raft.detach();
    this.#raft.clear();
    this.#calls.fail(makeError);
    if (this.#state !== "down") this.#change("down", "removed");
  }

  status(): PeerStatus {
    return {
      nodeId: this.nodeId,
      state: this.#isUnused ? "unused" : this.#state,
      address: this.address,
      generation: this.#generation,
      rttMs: this.#rttMs,
      busyShare: this.#busyShare,
      queuedBytes: this.#raft.queuedBytes + this.#calls.queuedBytes,
      raftMessagesSent: this.#raft.sentFrames,
      raftMessagesDropped: this.#raft.droppedFrames + this.#dropped,
      raftMessagesReceived: this.#received,
      raftBatchesSent: this.#raft.sentBatches,
      callsSent: this.#callsSent,
      callsPending: this.#calls.pendingCount,
    };
  }

  #check({ identity }: Hello): ClusterError | undefined {
    const details = { address: this.address, nodeId: this.nodeId, answered: identity.nodeId };
    if (identity.nodeId !== this.nodeId) {
      const text = `Node ${identity.nodeId} answers at the address of node ${this.nodeId}`;
      return new ClusterError("NODE_MISMATCH", text, { details });
    }
    if (identity.generation < this.#generation) {
      const text = `An older incarnation of node ${this.nodeId} answers at its address`;
      return new ClusterError("STALE_GENERATION", text, { details });
    }
    if (identity.generation > this.#generation) this.#renew(identity.generation);
    return undefined;
  }

  #opened({ raft, calls }: PeerStreams): void {
    this.#lastPing = undefined;
    this.#calls.attach(calls);
    this.#raft.attach(raft);
    this.#outboundRaft = raft;
    this.#bytesReturned = raft.bytesRead;
    this.#resetRest();
    this.noteUse();
    this.#sendPing(this.#nowMs());
    this.#environment.hurryTick();
    if (this.#state === "up") this.#change("up", "reconnected");
    else this.#checkUp();
  }

  #lost(error: ClusterError): void {
    this.#environment.logger.debug("Connection lost", { nodeId: this.nodeId, error });
    this.#raft.detach();
    this.#resetRest();
    this.#calls.fail(() => this.#unreachable("the connection was lost"));
  }

  #failed(error: ClusterError): void {
    this.#calls.fail(() => this.#unreachable(error.message));
    if (error.code !== "NODE_UNREACHABLE") this.#environment.refused(error, this.address);
    if (isRefusedConnection(error) && this.#state !== "down") this.#goDown("refused");
  }

  /** Marks the peer as up once both the outbound streams and its inbound Raft stream are open. */
  #checkUp(): void {
    if (this.#state === "up" || !this.#dialer.isOpen || this.#inboundRaft === undefined) return;
    const nowMs = this.#nowMs();
    const silencedAtMs = this.#silencedAtMs ?? Number.NEGATIVE_INFINITY;
    if (nowMs - silencedAtMs < SLOW_MS_MAX) this.#detector.noteFalseAlarm(nowMs);
    else if (this.#silencedAtMs !== undefined) this.#returnedAtMs = nowMs;
    this.#detector.restart(nowMs);
    this.#change("up", "connected");
  }

  /** Switches to a newer generation of the peer, dropping the old streams and queued messages. */
  #renew(generation: number): void {
    const isKnown = this.#generation !== 0;
    this.#generation = generation;
    this.#silencedAtMs = undefined;
    this.#expectCrowd();
    if (!isKnown) return;
    this.#returnedAtMs = this.#nowMs();
    this.#closeInbound();
    this.#raft.clear();
    if (this.#dialer.isOpen) this.#dialer.restart();
    if (this.#state === "up") {
      this.#change("down", "restarted");
      this.#state = "connecting";
      this.#detector.restart(this.#nowMs());
    }
  }

  #goDown(cause: PeerChangeCause): void {
    this.#dialer.reset();
    this.#closeInbound();
    this.#raft.clear();
    // Fail the calls that wait for a connection. Sent calls failed when their connection ended.
    this.#calls.fail(() => this.#unreachable(`it is down (${cause})`));
    this.#silencedAtMs = cause === "silent" ? this.#nowMs() : undefined;
    this.#change("down", cause);
  }

  #change(state: "up" | "down", cause: PeerChangeCause): void {
    this.#state = state;
    this.#isAssumed = false;
    const { nodeId, generation } = this;
    this.#environment.peerChanged({ nodeId, isAlive: state === "up", cause, generation });
  }

  #closeInbound(): void {
    const inbound = [...this.#inbound];
    this.#inbound.clear();
    this.#inboundRaft = undefined;
    for (const stream of inbound) stream.close();
  }

  #receiveCalls(bytes: Uint8Array): void {
    try {
      this.#calls.receive(bytes);
    } catch (error) {
      this.#environment.logger.error("Reply of a node is not readable", {
        nodeId: this.nodeId,
        error,
      });
      this.#dialer.reset();
    }
  }

  #sendPing(nowMs: number, report?: PeerFailureReport): void {
    const need = this.#rest.tell(nowMs);
    const nowUs = Math.round(nowMs * 1000);
    const last = this.#lastPing;
    writePing(this.#raft.writer, {
      sentAtUs: nowUs,
      echoedUs: last?.sentAtUs ?? 0,
      heldUs: last === undefined ? 0 : nowUs - last.receivedAtUs,
      busyPermille: Math.round(this.#environment.busyShare() * 1000),
      need,
      silentNode: report?.kind === "silent" ? report.nodeId : 0,
      lostNode: report?.kind === "lost" ? report.nodeId : 0,
    });
    this.#raft.addedUrgent(0);
    this.#raft.flush();
  }

  #receivePing(ping: Ping): void {
    const { sentAtUs, echoedUs, heldUs, busyPermille, need, silentNode, lostNode } = ping;
    this.#busyShare = busyPermille / 1000;
    const nowMs = this.#nowMs();
    const nowUs = Math.round(nowMs * 1000);
    this.#lastPing = { sentAtUs, receivedAtUs: nowUs };
    const isNew = nowMs - this.#returnedAtMs < CATCHING_UP.withinMs;
    if (isNew && this.#busyShare >= CATCHING_UP.busyShare) {
      this.#detector.expectDelay(nowMs + SLOW_MS_MAX);
    }
    const wasResting = this.#rest.isResting;
    this.#rest.hear(need);
    if (this.#isUnused && need !== REQUESTED_PING_RATES.rest) this.start();
    // If the peer has just resumed regular pings, it is now timing this node's silence, so reply
    // immediately.
    const isAwaited = wasResting && !this.#rest.isResting;
    const isAnswered = isAwaited || this.#rest.isAnswerDue(nowMs);
    if (isAnswered && this.#dialer.isOpen) this.#sendPing(nowMs);
    const { spread } = this.#environment;
    if (silentNode !== 0) spread({ nodeId: silentNode, kind: "silent", isOwn: false });
    if (lostNode !== 0) spread({ nodeId: lostNode, kind: "lost", isOwn: false });
    // Ignore an echo from an earlier generation of this node, which used another clock.
    if (echoedUs === 0 || echoedUs > nowUs) return;
    this.#detector.echo(echoedUs / 1000);
    this.#rttMs = Math.max(nowUs - echoedUs - heldUs, 0) / 1000;
  }

  /**
   * Restarts the failure detector when an idle link resumes regular pings. The peer's silence is
   * measured from when this node began to expect a message from it, or else from now.
   */
  #restEnded(): void {
    this.#detector.restart(this.#awaitedSinceMs ?? this.#nowMs());
    this.#environment.hurryTick();
  }

  /** Closes the connection after a long idle time. The peer is assumed to be alive. */
  #retire(): void {
    this.#dialer.retire();
    this.#raft.detach();
    this.#calls.fail(() => this.#unreachable("it was not used"));
    this.#outboundRaft = undefined;
    this.#lastPing = undefined;
    this.#state = "connecting";
    this.#isAssumed = true;
    this.#rest.reset();
  }

  /** Resumes regular pings, until both nodes state again that they do not need them. */
  #resetRest(): void {
    if (this.#isWatched) this.#rest.need(this.#nowMs());
    this.#rest.reset();
  }

  /** Extends the failure timeout of a peer on this machine, as starting nodes compete for CPU. */
  #expectCrowd(): void {
    const isNeighbour = this.#machine !== undefined && this.#machine === this.#environment.machine;
    if (isNeighbour) this.#detector.beLenient(this.#nowMs() + CROWDED_START_MS);
  }

  #unreachable(reason: string): ClusterError {
    return unreachableError(`node ${this.nodeId}`, reason);
  }

  #nowMs(): number {
    return this.#environment.clock.monotonicMs();
  }
}
