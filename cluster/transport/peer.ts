import { ClusterError } from "#base/cluster-error";
import type { Message } from "#raft";
import { FailureDetector } from "./failure-detector.ts";
import { FlowWatch } from "./flow-watch.ts";
import { isRefusedConnection, type NodeStream } from "./grpc.ts";
import type { Hello } from "./hello.ts";
import { IdlePingNegotiation } from "./idle-ping-negotiation.ts";
import type { InboundPeerStream, InboundRaftStream } from "./inbound-peer-stream.ts";
import type { SharedLinkDependencies } from "./link-environment.ts";
import type { Parts } from "./message-parts.ts";
import type { NodeCallOptions } from "./node-calls.ts";
import type { PeerAddress, PeerChangeCause, PeerState, PeerStatus } from "./node-peers.ts";
import { PeerDialer, type PeerStreams, unreachableError } from "./peer-dialer.ts";
import { GossipThrottle, type PeerFailureReport } from "./peer-gossip.ts";
import { PeerOutput } from "./peer-output.ts";
import { type Ping, REQUESTED_PING_RATES, readRaftBatch } from "./raft-codec.ts";

/** A silent peer that returns within this time, plus a dial's round trips, was a false alarm. */
const SLOW_MS_MAX = 2_500;
/** On an idle link, pings resume once a call has waited this fraction of the ping interval. */
const PROMPT_SHARE = 0.5;
/** Nodes that start together on one machine may starve each other of CPU for this long. */
const CROWDED_START_MS = 10_000;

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
  readonly #flow: FlowWatch;
  readonly #rest: IdlePingNegotiation;
  /**
   * On an idle link, the time since which this node has expected to hear from the peer, as after a
   * call. If regular pings resume, the peer's silence is measured from this time.
   */
  #awaitedSinceMs: number | undefined;
  readonly #output: PeerOutput;
  readonly #inbound = new Set<InboundPeerStream>();
  #inboundRaft: InboundRaftStream | undefined;
  /** The inbound stream whose calls were answered over the outbound stream. */
  #answered: InboundRaftStream | undefined;
  #outboundRaft: NodeStream | undefined;
  #state: Exclude<PeerState, "unused"> = "connecting";
  /** True if the peer is assumed to be alive until a connection attempt shows otherwise. */
  #isAssumed = false;
  #isBeingVerified = false;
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
  #generation: number;
  #lastPing: { readonly sentAtUs: number; readonly receivedAtUs: number } | undefined;
  #rttMs = 0;
  #busyShare = 0;
  #received = 0;
  #dropped = 0;
  #callsSent = 0;

  constructor(environment: SharedLinkDependencies, nodeId: number, peer: PeerAddress) {
    const { address, generation, machine } = peer;
    const { settings } = environment;
    this.#environment = environment;
    this.nodeId = nodeId;
    this.#generation = generation;
    this.#detector = new FailureDetector(settings.silenceMs);
    this.#detector.restart(environment.clock.monotonicMs());
    this.#flow = new FlowWatch(settings);
    this.#machine = machine;
    this.#expectCrowd();
    this.#rest = new IdlePingNegotiation(settings, () => this.#restEnded());
    this.#output = new PeerOutput(environment, nodeId);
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

  get latencyMs(): number {
    return this.#detector.latency.ms;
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
    const hasRestarted = this.#generation !== 0 && generation > this.#generation;
    if (generation > this.#generation) this.#renew(generation);
    if (hasRestarted) this.#dialer.forgetFailures();
    if (address !== "") this.#dialer.moveTo(address);
  }

  /** Reconnects, because this node's identity has changed. */
  reconnect(): void {
    if (this.address !== "" && !this.#isUnused) this.#dialer.restart();
  }

  send(group: number, message: Message): void {
    if (this.#state === "down" || !this.#output.queueMessage(group, message)) {
      this.#dropped++;
      return;
    }
    this.noteUse();
    if (this.#isUnused) this.start();
  }

  flush(): void {
    this.#output.flush();
  }

  /** Runs a function just before the next message to the peer is put together. */
  defer(run: () => void): void {
    this.#output.defer(run);
  }

  /** Sends responses with the next message to the peer. Returns false if that is not possible. */
  respond(inbound: InboundRaftStream, responses: Parts, onWritten: () => void): boolean {
    if (!this.#output.takeResponses(responses, onWritten)) return false;
    this.#answered = inbound;
    this.noteUse();
    return true;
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
    return this.#output.calls.call(service, payload, options);
  }

  /** Records traffic other than pings, in either direction. */
  noteUse(): void {
    this.#isInUse = true;
  }

  /** Registers the Raft stream that the peer has opened, and closes any earlier stream. */
  setInboundRaft(inbound: InboundRaftStream): void {
    this.#inboundRaft?.close();
    this.#inboundRaft = inbound;
    this.#flow.bytesRead = inbound.bytesRead();
    this.#flow.restart(this.#nowMs());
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
  receiveRaft(batch: Uint8Array, inbound: InboundRaftStream): void {
    this.#detector.hear(this.#nowMs());
    this.#flow.bytesRead = this.#inboundRaft?.bytesRead() ?? 0;
    readRaftBatch(batch, {
      message: (group, message) => {
        this.#received++;
        this.noteUse();
        this.#environment.deliver(group, message, this.nodeId);
      },
      ping: (ping) => this.#receivePing(ping),
      requests: inbound.receiveRequests,
      responses: (bytes) => this.#output.calls.receive(bytes),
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
    const { settings, vitals } = this.#environment;
    this.#detector.discountPause(pauseMs, nowMs);
    this.#flow.discountPause(pauseMs);
    // A large transfer on either connection delays pings and echoes, but the peer is healthy.
    const bytesRead = this.#inboundRaft?.bytesRead() ?? 0;
    const isFlowing = this.#flow.advance(bytesRead, this.#outboundRaft?.bytesRead ?? 0);
    if (isFlowing) this.#detector.restart(nowMs);
    const isWaitedFor = this.#output.calls.pendingCount > 0 || this.#output.raft.queuedBytes > 0;
    // A very recent call needs no pings yet: its response is probably in flight.
    const promptMs = settings.pingMs * PROMPT_SHARE;
    const isPrompt = nowMs - (this.#awaitedSinceMs ?? Number.NEGATIVE_INFINITY) < promptMs;
    const isLate = isWaitedFor && !isPrompt;
    const isMissing = this.#rest.isResting
      ? this.#rest.isOverdue(nowMs, this.#detector.heardAtMs)
      : nowMs > this.#detector.suspectedAtMs;
    const isWatched = this.#isWatched || (this.#isLinked && vitals?.needsPings === true);
    if (isWatched || isLate || isMissing || this.#state !== "up") this.#rest.need(nowMs);
    if (this.#dialer.isOpen && this.#rest.isPingDue(nowMs)) this.#sendPing(nowMs);
    if (!isWaitedFor || !isPrompt) this.#awaitedSinceMs = undefined;
    if (this.#isInUse || isWaitedFor || this.#isLinked) this.#usedAtMs = nowMs;
    this.#isInUse = false;
    if (this.#state !== "up" || this.#rest.isResting) this.#flow.restart(nowMs);
    if (this.#state === "down") return;
    if (this.#rest.isResting) {
      vitals?.noteRest(this.nodeId);
      if (nowMs - this.#usedAtMs > settings.idleMs) this.#retire();
      return;
    }
    const hasGap = this.#state === "up" && this.#flow.hasGap(nowMs, this.#detector.heardAtMs);
    if (hasGap) vitals?.noteGap(this.nodeId);
    // A reset frees the calls that are stuck, so that they find the new leaders.
    const isClogged = isFlowing && this.#flow.isClogged(nowMs) && vitals?.canSpare(this.nodeId);
    if (isClogged) this.#flow.noteReset(nowMs);
    if (isClogged || this.#detector.isSilent(nowMs)) this.#goDown("silent");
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

  /** Connects to an unused peer. It still counts as alive, unless the attempt shows otherwise. */
  verify(): void {
    if (!this.#isUnused) return;
    this.#isBeingVerified = true;
    this.start();
  }

  /** True from `verify` until the listeners have learned whether the peer is up or down. */
  get isBeingVerified(): boolean {
    return this.#isBeingVerified;
  }

  /** Closes all streams, and fails the pending calls. */
  close(makeError: () => Error): void {
    this.#dialer.close();
    this.#closeInbound();
    this.#output.detach(makeError);
    this.#output.raft.clear();
    if (this.#state !== "down") this.#change("down", "removed");
  }

  status(): PeerStatus {
    return {
      nodeId: this.nodeId,
      state: this.#isUnused ? "unused" : this.#state,
      address: this.address,
      generation: this.#generation,
      rttMs: this.#rttMs,
      dialError: this.#dialer.error,
      isHeard: this.#inboundRaft !== undefined && this.#detector.isHeard(this.#nowMs()),
      busyShare: this.#busyShare,
      queuedBytes: this.#output.raft.queuedBytes + this.#output.calls.queuedBytes,
      raftMessagesSent: this.#output.raft.sentFrames,
      raftMessagesDropped: this.#output.raft.droppedFrames + this.#dropped,
      raftMessagesReceived: this.#received,
      raftBatchesSent: this.#output.raft.sentBatches,
      callsSent: this.#callsSent,
      callsPending: this.#output.calls.pendingCount,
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

  #opened(streams: PeerStreams): void {
    const { raft } = streams;
    this.#lastPing = undefined;
    this.#detector.latency.add(this.#dialer.greetingMs);
    this.#output.attach(streams);
    this.#outboundRaft = raft;
    this.#flow.bytesReturned = raft.bytesRead;
    this.#resetRest();
    this.noteUse();
    this.#sendPing(this.#nowMs());
    this.#environment.hurryTick();
    if (this.#state === "up") this.#change("up", "reconnected");
    else this.#checkUp();
  }

  #lost(error: ClusterError): void {
    this.#environment.logger.debug("Connection lost", { nodeId: this.nodeId, error });
    this.#resetRest();
    this.#output.detach(() => this.#unreachable("the connection was lost"));
    // Responses may be lost. The peer fails its pending calls when its own stream ends.
    this.#answered?.close();
    this.#answered = undefined;
  }

  #failed(error: ClusterError): void {
    this.#output.calls.fail(() => this.#unreachable(error.message));
    if (error.code !== "NODE_UNREACHABLE") this.#environment.refused(error, this.address);
    if (isRefusedConnection(error) && this.#state !== "down") this.#goDown("refused");
  }

  /** Marks the peer as up once both the outbound streams and its inbound Raft stream are open. */
  #checkUp(): void {
    if (this.#state === "up" || !this.#dialer.isOpen || this.#inboundRaft === undefined) return;
    const nowMs = this.#nowMs();
    const silencedAtMs = this.#silencedAtMs ?? Number.NEGATIVE_INFINITY;
    const slowMs = SLOW_MS_MAX + 3 * this.latencyMs;
    if (nowMs - silencedAtMs < slowMs) this.#detector.noteFalseAlarm(nowMs);
    else if (this.#silencedAtMs !== undefined) this.#detector.recovery.noteReturn(nowMs);
    // The first ping of the peer follows a round trip after its greeting.
    this.#detector.restart(nowMs + this.latencyMs);
    this.#change("up", "connected");
  }

  /** Switches to a newer generation of the peer, dropping the old streams and queued messages. */
  #renew(generation: number): void {
    const isKnown = this.#generation !== 0;
    this.#generation = generation;
    this.#silencedAtMs = undefined;
    this.#expectCrowd();
    if (!isKnown) return;
    this.#detector.recovery.noteRestart(this.#nowMs());
    this.#closeInbound();
    this.#output.raft.clear();
    if (this.#dialer.isOpen) this.#dialer.restart();
    if (this.#state === "up") {
      this.#change("down", "restarted");
      this.#state = "connecting";
      this.#detector.restart(this.#nowMs());
    }
  }

  #goDown(cause: PeerChangeCause): void {
    this.#dialer.reset();
    this.#closeInbound(cause);
    this.#output.raft.clear();
    // Fail the calls that wait for a connection. Sent calls failed when their connection ended.
    this.#output.calls.fail(() => this.#unreachable(`it is down (${cause})`));
    this.#silencedAtMs = cause === "silent" ? this.#nowMs() : undefined;
    this.#change("down", cause);
  }

  #change(state: "up" | "down", cause: PeerChangeCause): void {
    this.#state = state;
    this.#isAssumed = false;
    const { nodeId, generation } = this;
    this.#environment.peerChanged({ nodeId, isAlive: state === "up", cause, generation });
    this.#isBeingVerified = false;
  }

  #closeInbound(cause?: PeerChangeCause): void {
    this.#inboundRaft = undefined;
    for (const stream of [...this.#inbound]) {
      if (cause === "silent" && stream.suspect !== undefined) stream.suspect();
      else if (this.#inbound.delete(stream)) stream.close();
    }
  }

  #receiveCalls(bytes: Uint8Array): void {
    try {
      this.#output.calls.receive(bytes);
    } catch (error) {
      this.#environment.logger.error("Could not decode a reply from a peer", {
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
    this.#output.sendPing({
      sentAtUs: nowUs,
      echoedUs: last?.sentAtUs ?? 0,
      heldUs: last === undefined ? 0 : nowUs - last.receivedAtUs,
      busyPermille: Math.round(this.#environment.busyShare() * 1000),
      need,
      silentNode: report?.kind === "silent" ? report.nodeId : 0,
      lostNode: report?.kind === "lost" ? report.nodeId : 0,
      downNodes: this.#environment.downNodes(),
      vitals: this.#environment.vitals?.vitalsFor(this.nodeId),
    });
  }

  #receivePing(ping: Ping): void {
    const { sentAtUs, echoedUs, heldUs, busyPermille, need, silentNode, lostNode } = ping;
    this.#busyShare = busyPermille / 1000;
    const nowMs = this.#nowMs();
    const nowUs = Math.round(nowMs * 1000);
    this.#lastPing = { sentAtUs, receivedAtUs: nowUs };
    // Ignore an echo from an earlier generation of this node, which used another clock.
    const echoedAtMs = echoedUs === 0 || echoedUs > nowUs ? undefined : echoedUs / 1000;
    this.#detector.recovery.notePing(nowMs, { echoedAtMs, busyShare: this.#busyShare });
    this.#flow.notePing(nowMs, echoedAtMs);
    const wasResting = this.#rest.isResting;
    this.#rest.hear(need);
    if (this.#isUnused && need !== REQUESTED_PING_RATES.rest) this.start();
    // If the peer has just resumed regular pings, it is now timing this node's silence, so reply
    // immediately.
    const isAwaited = wasResting && !this.#rest.isResting;
    const isAnswered = isAwaited || this.#rest.isAnswerDue(nowMs);
    if (isAnswered && this.#dialer.isOpen) this.#sendPing(nowMs);
    const { spread, verify } = this.#environment;
    if (silentNode !== 0) spread({ nodeId: silentNode, kind: "silent", isOwn: false });
    if (lostNode !== 0) spread({ nodeId: lostNode, kind: "lost", isOwn: false });
    for (const nodeId of ping.downNodes) verify(nodeId);
    const rttMs = echoedAtMs && Math.max(nowUs - echoedUs - heldUs, 0) / 1000;
    const received = { vitals: ping.vitals, rttMs, echoedAtMs, bytesRead: this.#flow.bytesRead };
    this.#environment.vitals?.notePing(this.nodeId, received);
    if (echoedAtMs !== undefined) this.#detector.echo(echoedAtMs);
    this.#rttMs = rttMs ?? this.#rttMs;
    if (rttMs !== undefined) this.#detector.latency.add(rttMs);
  }

  /**
   * Restarts the failure detector when an idle link resumes regular pings. The peer's silence is
   * measured from when this node began to expect a message from it, or else from now.
   */
  #restEnded(): void {
    this.#detector.restart(this.#awaitedSinceMs ?? this.#nowMs());
    this.#flow.restart(this.#nowMs());
    this.#environment.hurryTick();
  }

  /** Closes the connection after a long idle time. The peer is assumed to be alive. */
  #retire(): void {
    this.#dialer.retire();
    this.#output.detach(() => this.#unreachable("it was not used"));
    this.#answered = undefined;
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
