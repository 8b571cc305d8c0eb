import { ClusterError } from "#base/cluster-error";
import type { Message } from "#raft";
import { CallClient } from "./call-client.ts";
import { FailureDetector } from "./failure-detector.ts";
import { FrameQueue } from "./frame-queue.ts";
import { isRefusedConnection, type NodeStream } from "./grpc.ts";
import type { Hello } from "./hello.ts";
import type { LinkEnvironment } from "./link-environment.ts";
import type { NodeCallOptions } from "./node-calls.ts";
import type { PeerAddress, PeerChangeCause, PeerState, PeerStatus } from "./node-peers.ts";
import { PeerDialer, type PeerStreams, unreachable } from "./peer-dialer.ts";
import { NewsLog, type PeerNews } from "./peer-news.ts";
import { PeerRest } from "./peer-rest.ts";
import { PING_NEEDS, type Ping, readRaftBatch, writePing, writeRaftMessage } from "./raft-codec.ts";

/** A silent peer that is back within that time was never away. */
const SLOW_MS_MAX = 2_500;
/** While so much waits, no entries join it. */
const CROWDED_BYTES = 8 * 1024 * 1024;
/** A call that waits for less than this share of the pause between pings needs none. */
const PROMPT_SHARE = 0.5;
/** Nodes of one machine start together and keep each other waiting for so long. */
const CROWDED_START_MS = 10_000;
/** After a long pause, a node needs up to this long to work off its backlog and connect again. */
const THAW_MS = 10_000;
/** A peer that is this busy so soon after its return applies what it has missed, in long turns. */
const CATCHING_UP = { busyShare: 0.9, withinMs: 60_000 };

/** Messages that keep or elect a leader. They pass the entries that wait, as pings do. */
const URGENT: ReadonlySet<Message["type"]> = new Set([
  "heartbeat",
  "heartbeat-response",
  "pre-vote",
  "pre-vote-response",
  "vote",
  "vote-response",
]);

/** A stream that the peer has opened to this node. */
export interface PeerInbound {
  close(): void;
}

/** Its stream of Raft messages. */
export interface PeerInboundRaft extends PeerInbound {
  /** Bytes that have come so far, those of unfinished messages too. */
  bytesRead(): number;
}

/**
 * One other node: the streams to it, the streams from it, and whether it is there.
 *
 * It is up while it can be reached and is heard. What it sends comes over streams that it opens
 * itself, so each side proves that the other can reach it.
 */
export class Peer {
  readonly nodeId: number;
  readonly #environment: LinkEnvironment;
  readonly #dialer: PeerDialer;
  readonly #detector: FailureDetector;
  readonly #rest: PeerRest;
  /** Since when its silence counts, if its rest ends before the next tick. */
  #awaitedSinceMs: number | undefined;
  readonly #raft: FrameQueue;
  readonly #calls: CallClient;
  readonly #inbound = new Set<PeerInbound>();
  #inboundRaft: PeerInboundRaft | undefined;
  /** Bytes that had come with the last message, or when the peer was last looked at. */
  #bytesRead = 0;
  #outboundRaft: NodeStream | undefined;
  /** Bytes that had come back over it when the peer was last looked at. */
  #bytesReturned = 0;
  #state: Exclude<PeerState, "unused"> = "connecting";
  /** True if it counts as alive without proof, until it was tried. */
  #isAssumed = false;
  #isLinked = true;
  #isWatched = true;
  /** Whether there was more than pings since the last tick, and when there was last. */
  #isInUse = true;
  #usedAtMs = 0;
  #machine: string | undefined;
  readonly #news = new NewsLog();
  /** When it went down for its silence, if that was the last thing to happen. */
  #silencedAtMs: number | undefined;
  #returnedAtMs = Number.NEGATIVE_INFINITY;
  #generation: number;
  #lastPing: { readonly sentAtUs: number; readonly receivedAtUs: number } | undefined;
  #rttMs = 0;
  #busyShare = 0;
  #received = 0;
  #dropped = 0;
  #callsSent = 0;

  constructor(environment: LinkEnvironment, nodeId: number, peer: PeerAddress) {
    const { address, generation, machine } = peer;
    const { defer, scheduler, settings } = environment;
    this.#environment = environment;
    this.nodeId = nodeId;
    this.#generation = generation;
    this.#detector = new FailureDetector(settings.silenceMs);
    this.#detector.restart(environment.clock.monotonicMs());
    this.#machine = machine;
    this.#expectCrowd();
    this.#rest = new PeerRest(settings, () => this.#restEnded());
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

  /** Name of its machine, if it is not alone there. */
  get machine(): string | undefined {
    return this.#machine;
  }

  get isAlive(): boolean {
    return this.#state === "up" || (this.#isAssumed && this.#state === "connecting");
  }

  get isDown(): boolean {
    return this.#state === "down";
  }

  /** True while there was no reason to connect. */
  get #isUnused(): boolean {
    return this.#isAssumed && this.#dialer.isUnused;
  }

  /**
   * Takes what this node needs of the peer while it has nothing to say to it: a connection, and to
   * notice at once when it fails.
   */
  assign({ isLinked, isWatched }: { isLinked: boolean; isWatched: boolean }): void {
    this.#isLinked = isLinked;
    this.#isWatched = isWatched;
    if (!this.#dialer.isUnused) return;
    if (isLinked || this.#state === "down") this.start();
    else this.#isAssumed = this.address !== "";
  }

  /** Starts to connect; a peer without an address is waited for. */
  start(): void {
    if (this.address === "") return;
    if (this.#isUnused) this.#detector.restart(this.#nowMs());
    this.#dialer.hurry();
  }

  /**
   * Takes news of the peer from elsewhere.
   *
   * What the peer's own greeting said counts more than an address without a generation, unless it
   * leads nowhere.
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

  /** Connects anew, since this node has become another. */
  reconnect(): void {
    if (this.address !== "" && !this.#isUnused) this.#dialer.restart();
  }

  send(group: number, message: Message): void {
    // Large entries of many groups would push each other out for ever: those that wait go first,
    // and Raft sends the others again.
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

  /** There was more than pings, in either direction. */
  noteUse(): void {
    this.#isInUse = true;
  }

  /** The peer has opened its stream of Raft messages; an earlier one is closed. */
  setInboundRaft(inbound: PeerInboundRaft): void {
    this.#inboundRaft?.close();
    this.#inboundRaft = inbound;
    this.#bytesRead = inbound.bytesRead();
    this.#lastPing = undefined;
    this.#resetRest();
    this.#detector.hear(this.#nowMs());
    // A node that can connect to this one can probably be reached, too.
    this.start();
    this.#checkUp();
  }

  /** The peer has opened another stream, which ends with it. */
  addInbound(inbound: PeerInbound): void {
    this.#inbound.add(inbound);
  }

  /** A stream of the peer has ended. */
  removeInbound(inbound: PeerInbound): void {
    this.#inbound.delete(inbound);
    if (this.#inboundRaft === inbound) this.#inboundRaft = undefined;
  }

  /** Takes what came over the peer's stream of Raft messages; throws `WireFormatError`. */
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

  /** When the peer is to be looked at unless it is heard. */
  dueAtMs(nowMs: number): number {
    const isAtEase = this.#state === "down" || this.#rest.isResting || this.#isUnused;
    if (isAtEase) return Number.POSITIVE_INFINITY;
    const { doubtBeginsAtMs, patienceEndsAtMs } = this.#detector;
    return nowMs > doubtBeginsAtMs ? patienceEndsAtMs : doubtBeginsAtMs;
  }

  /** True while the peer gets regular pings. */
  get isPinged(): boolean {
    const isAwaited = this.#awaitedSinceMs !== undefined;
    return this.#dialer.isOpen && (isAwaited || !this.#rest.isResting);
  }

  /**
   * Pings, and looks for silence; called at least once per `pingMs` unless the peer rests.
   *
   * @param pauseMs how long this node itself did not run since the last time
   */
  tick(pauseMs: number): void {
    if (this.#isUnused) return;
    const nowMs = this.#nowMs();
    const { settings } = this.#environment;
    this.#detector.excuse(pauseMs);
    // The peer has probably given this node up, and needs time to connect again.
    if (pauseMs > settings.silenceMs) this.#detector.expectDelay(nowMs + THAW_MS);
    // Part of a large message: pings and echoes wait behind it, and the peer is well.
    const bytesRead = this.#inboundRaft?.bytesRead() ?? 0;
    if (bytesRead > this.#bytesRead) this.#detector.restart(nowMs);
    this.#bytesRead = bytesRead;
    // While a large message leaves, nothing comes back but room for more: the peer takes it.
    const bytesReturned = this.#outboundRaft?.bytesRead ?? 0;
    if (bytesReturned > this.#bytesReturned) this.#detector.echo(nowMs);
    this.#bytesReturned = bytesReturned;
    const isWaitedFor = this.#calls.pendingCount > 0 || this.#raft.queuedBytes > 0;
    // The answer to a call that was just made is on its way: the next tick looks again.
    const promptMs = settings.pingMs * PROMPT_SHARE;
    const isPrompt = nowMs - (this.#awaitedSinceMs ?? Number.NEGATIVE_INFINITY) < promptMs;
    const isLate = isWaitedFor && !isPrompt;
    const isMissing = this.#rest.isResting
      ? this.#rest.isOverdue(nowMs, this.#detector.heardAtMs)
      : nowMs > this.#detector.doubtBeginsAtMs;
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
    else if (this.#state === "up" && nowMs > this.#detector.doubtBeginsAtMs) {
      this.#environment.spread({ nodeId: this.nodeId, kind: "silent", isOwn: true });
    }
  }

  /** True if others are to hear of this about the peer. */
  isNews(kind: PeerNews["kind"]): boolean {
    return this.#news.isDue(kind, this.#nowMs());
  }

  /** Tells the peer about another node; one that rests hears only what it would miss. */
  tell(news: PeerNews): void {
    const isMissed = news.isOwn && news.kind === "silent";
    if (this.#state !== "up" || !this.#dialer.isOpen) return;
    if (isMissed || !this.#rest.isResting) this.#sendPing(this.#nowMs(), news);
  }

  /** Another node does not hear the peer, or one of its machine: makes sure that it is there. */
  check(): void {
    if (this.#state !== "up" || !this.#dialer.isOpen || !this.#rest.isResting) return;
    const nowMs = this.#nowMs();
    this.#awaitedSinceMs ??= this.#detector.doubtedSinceMs(nowMs);
    this.#rest.need(nowMs);
    this.#sendPing(nowMs);
  }

  /** The peer is down for another node: so it is for this one, unless that knows better. */
  doubt(): void {
    if (!this.#isUnused) return;
    this.#change("down", "silent");
    this.start();
  }

  /** Ends everything with the peer. */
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

  #checkUp(): void {
    if (this.#state === "up" || !this.#dialer.isOpen || this.#inboundRaft === undefined) return;
    const nowMs = this.#nowMs();
    const silencedAtMs = this.#silencedAtMs ?? Number.NEGATIVE_INFINITY;
    if (nowMs - silencedAtMs < SLOW_MS_MAX) this.#detector.regret(nowMs);
    else if (this.#silencedAtMs !== undefined) this.#returnedAtMs = nowMs;
    this.#detector.restart(nowMs);
    this.#change("up", "connected");
  }

  /** Another incarnation of the peer is there: nothing of the old one may go on. */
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
    // Calls that wait for a connection that is being made; others fail with theirs.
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

  #sendPing(nowMs: number, news?: PeerNews): void {
    const need = this.#rest.tell(nowMs);
    const nowUs = Math.round(nowMs * 1000);
    const last = this.#lastPing;
    writePing(this.#raft.writer, {
      sentAtUs: nowUs,
      echoedUs: last?.sentAtUs ?? 0,
      heldUs: last === undefined ? 0 : nowUs - last.receivedAtUs,
      busyPermille: Math.round(this.#environment.busyShare() * 1000),
      need,
      silentNode: news?.kind === "silent" ? news.nodeId : 0,
      lostNode: news?.kind === "lost" ? news.nodeId : 0,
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
    if (this.#isUnused && need !== PING_NEEDS.rest) this.start();
    // The peer counts the time until it hears from this node.
    const isAwaited = wasResting && !this.#rest.isResting;
    const isAnswered = isAwaited || this.#rest.isAnswerDue(nowMs);
    if (isAnswered && this.#dialer.isOpen) this.#sendPing(nowMs);
    const { spread } = this.#environment;
    if (silentNode !== 0) spread({ nodeId: silentNode, kind: "silent", isOwn: false });
    if (lostNode !== 0) spread({ nodeId: lostNode, kind: "lost", isOwn: false });
    // An echo of what an earlier incarnation of this node sent is in another clock's time.
    if (echoedUs === 0 || echoedUs > nowUs) return;
    this.#detector.echo(echoedUs / 1000);
    this.#rttMs = Math.max(nowUs - echoedUs - heldUs, 0) / 1000;
  }

  /** Silence counts from now on, or since a call waits, or others doubt the peer. */
  #restEnded(): void {
    this.#detector.restart(this.#awaitedSinceMs ?? this.#nowMs());
    this.#environment.hurryTick();
  }

  /** Nothing was to be said for long: the connection closes, and the peer counts as alive. */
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

  /** Both sides tell again what they need. */
  #resetRest(): void {
    if (this.#isWatched) this.#rest.need(this.#nowMs());
    this.#rest.reset();
  }

  /** Neighbours that start at the same time have a processor for a moment only. */
  #expectCrowd(): void {
    const isNeighbour = this.#machine !== undefined && this.#machine === this.#environment.machine;
    if (isNeighbour) this.#detector.beLenient(this.#nowMs() + CROWDED_START_MS);
  }

  #unreachable(reason: string): ClusterError {
    return unreachable(`node ${this.nodeId}`, reason);
  }

  #nowMs(): number {
    return this.#environment.clock.monotonicMs();
  }
}
