/** A pool of streams on one connection, each of which waits for a request from a node. */
import { randomUUID } from "node:crypto";
import {
  type Client,
  type ClientDuplexStream,
  type Metadata,
  type StatusObject,
  status,
} from "@grpc/grpc-js";
import { backoffMs } from "#async/backoff";
import { type DialInPart, dialInPartCodec } from "#runtime/invoker/index";

export type DialInStream = ClientDuplexStream<DialInPart, DialInPart>;

/** A request that a node has handed over. */
export interface ForwardedCall {
  /** The handler and the invocation, for messages. */
  readonly name: string;
  /** A call is broken if the handlers or the node went away before its response was complete. */
  readonly state: "running" | "ended" | "broken";
}

/** Consumes the parts of a node's request that arrive on a gRPC stream. */
export interface DialInRequestConsumer extends ForwardedCall {
  take(part: DialInPart): void;
  /** Asks the node to let the handler suspend between two steps. */
  leave(): void;
  /** Called when the stream has ended. `isLost` is true unless the node has ended it. */
  end(isLost: boolean): void;
}

/**
 * The idle streams to keep for each node. The number grows up to the maximum after a recent
 * shortage.
 */
const IDLE_STREAMS = 16;
const IDLE_STREAMS_MAX = 128;
const LATELY_MS = 30_000;
/** The fewest idle streams for each node, when one connection reaches many nodes. */
const IDLE_STREAMS_MIN = 4;
/** The most streams on one connection. It is below a node's default limit. */
const STREAMS_MAX = 180;
/**
 * If no stream opens for this long, the connection is full: the node or a proxy allows fewer
 * streams.
 */
const OPENING_MS_MAX = 300;
const BACKOFF = { firstMs: 50, maxMs: 5_000 };
/** The heartbeat interval. It is below 30 seconds, the shortest idle timeout common in proxies. */
const BEAT_MS = 20_000;
/** A node before 0.6.0 keeps a withdrawn stream, so it is cancelled after this time. */
const WITHDRAWAL_MS = 3_000;
const PATH = "/stet.deployment.v1.DialIn/Serve";

interface NodeStreamCounts {
  idleCount: number;
  busyCount: number;
}

/**
 * Keeps a pool of idle streams open at each node that a connection reaches. Each stream carries one
 * request, and is replaced when a node uses it. A load balancer may choose a different node for
 * each stream, so some streams reach a node that has enough already, and are withdrawn.
 */
export class DialInStreamPool {
  readonly #client: Client;
  readonly #metadata: Metadata;
  readonly #createConsumer: (stream: DialInStream, name: string) => DialInRequestConsumer;
  readonly #onChange: () => void;
  readonly #countsByNode = new Map<number, NodeStreamCounts>();
  readonly #idle = new Set<DialInStream>();
  readonly #busy = new Map<DialInStream, DialInRequestConsumer>();
  readonly #opening = new Set<DialInStream>();
  /** The opening and idle streams that take no request, with the timers that cancel them. */
  readonly #withdrawn = new Map<DialInStream, NodeJS.Timeout>();
  #isOffering = false;
  #isSettled = false;
  /** The time since which no idle stream has been left, or undefined if there is one. */
  #shortSinceMs: number | undefined;
  /** The target number of idle streams at a node. It doubles when a burst uses them all. */
  #reserve = IDLE_STREAMS;
  #reservedAtMs = 0;
  #retries = 0;
  #pause: NodeJS.Timeout | undefined;
  #beats: NodeJS.Timeout | undefined;
  #onDrained: (() => void) | undefined;

  constructor(
    client: Client,
    metadata: Metadata,
    createConsumer: (stream: DialInStream, name: string) => DialInRequestConsumer,
    onChange: () => void,
  ) {
    this.#client = client;
    this.#metadata = metadata;
    this.#createConsumer = createConsumer;
    this.#onChange = onChange;
  }

  /** The nodes at which a stream is open. */
  get nodeIds(): readonly number[] {
    return [...this.#countsByNode].flatMap(([nodeId, counts]) => (isUsed(counts) ? [nodeId] : []));
  }

  /** True once the first stream has reached a node or has failed. */
  get isSettled(): boolean {
    return this.#isSettled;
  }

  /** True while requests are in flight. */
  get isBusy(): boolean {
    return this.#busy.size > 0;
  }

  /** The requests in flight. */
  get calls(): readonly DialInRequestConsumer[] {
    return [...this.#busy.values()];
  }

  /** True if the connection has no capacity for more streams. */
  get isFull(): boolean {
    if (this.#busy.size + IDLE_STREAMS_MIN > STREAMS_MAX) return true;
    const sinceMs = this.#shortSinceMs;
    return sinceMs !== undefined && performance.now() - sinceMs > OPENING_MS_MAX;
  }

  /**
   * The nodes whose streams all have a request, while the connection has room for no more. With
   * many nodes behind a load balancer, idle streams at the others can fill it.
   */
  get starvedNodeIds(): readonly number[] {
    if (this.#streamCount < STREAMS_MAX) return [];
    return this.nodeIds.filter((nodeId) => !this.hasIdleStreamAt(nodeId));
  }

  hasIdleStreamAt(nodeId: number): boolean {
    return (this.#countsByNode.get(nodeId)?.idleCount ?? 0) > 0;
  }

  start(): void {
    this.#isOffering = true;
    this.#fill();
  }

  /** Stops accepting requests. Requests in flight continue. */
  stop(): void {
    this.#isOffering = false;
    this.#shortSinceMs = undefined;
    clearTimeout(this.#pause);
    this.#pause = undefined;
    for (const stream of [...this.#opening, ...this.#idle]) this.#withdraw(stream);
  }

  /** Stops accepting requests, and resolves once all streams have ended. */
  drain(): Promise<void> {
    this.stop();
    return new Promise((resolve) => {
      if (this.#streamCount === 0) resolve();
      else this.#onDrained = resolve;
    });
  }

  get #streamCount(): number {
    return this.#opening.size + this.#idle.size + this.#busy.size;
  }

  /**
   * Declines a stream's request in advance. The node may have sent one this very moment, and gives
   * it to another process then. If the stream were cancelled, that attempt would fail.
   */
  #withdraw(stream: DialInStream): void {
    if (this.#withdrawn.has(stream)) return;
    this.#withdrawn.set(
      stream,
      setTimeout(() => stream.cancel(), WITHDRAWAL_MS),
    );
    stream.end({ isEnd: true });
  }

  /** Sends a heartbeat on each stream: an empty part, which the node echoes. */
  #beat(): void {
    for (const stream of [...this.#idle, ...this.#busy.keys()]) {
      if (!stream.writableEnded && !stream.writableNeedDrain) stream.write({});
    }
  }

  /** Stops opening streams for the nodes that have none left, since they are probably gone. */
  #forgetUnusedNodes(): void {
    for (const [nodeId, counts] of this.#countsByNode) {
      if (!isUsed(counts)) this.#countsByNode.delete(nodeId);
    }
  }

  #fill(): void {
    while (this.#isOffering && this.#pause === undefined && this.#opening.size < this.#missing()) {
      if (this.#streamCount >= STREAMS_MAX) return;
      this.#open();
    }
  }

  #missing(): number {
    if (this.#countsByNode.size === 0) return IDLE_STREAMS;
    let missing = 0;
    for (const { idleCount } of this.#countsByNode.values()) {
      missing += Math.max(0, this.#share - idleCount);
    }
    return missing;
  }

  get #share(): number {
    if (performance.now() - this.#reservedAtMs > LATELY_MS) this.#reserve = IDLE_STREAMS;
    const { size } = this.#countsByNode;
    const reserve = this.#reserve;
    return size === 1 ? reserve : Math.max(IDLE_STREAMS_MIN, Math.ceil((3 * reserve) / size));
  }

  #open(): void {
    const name = randomUUID();
    const metadata = this.#metadata.clone();
    metadata.set("stet-stream", name);
    const stream: DialInStream = this.#client.makeBidiStreamRequest(
      PATH,
      dialInPartCodec.encode,
      dialInPartCodec.decode,
      metadata,
    );
    this.#opening.add(stream);
    const consumer = this.#createConsumer(stream, name);
    let nodeId: number | undefined;
    let isBusy = false;
    stream.on("metadata", (metadata) => {
      nodeId = Number(metadata.get("stet-node")[0] ?? 0);
      this.#opening.delete(stream);
      this.#addIdle(stream, nodeId);
    });
    stream.on("data", (part: DialInPart) => {
      if (isEmpty(part) || this.#withdrawn.has(stream)) return;
      if (!isBusy) {
        isBusy = true;
        this.#busy.set(stream, consumer);
        this.#occupy(stream, nodeId ?? 0);
      }
      consumer.take(part);
    });
    stream.on("error", () => undefined);
    stream.on("status", ({ code }: StatusObject) => {
      consumer.end(code !== status.OK);
      clearTimeout(this.#withdrawn.get(stream));
      this.#withdrawn.delete(stream);
      if (nodeId === undefined) this.#opening.delete(stream);
      else this.#free(stream, nodeId, isBusy);
      if (this.#streamCount === 0) this.#onDrained?.();
      if (isBusy) this.#fill();
      else this.#refillLater();
    });
  }

  /** Adds a stream that has reached a node to the pool, or withdraws it if that node has enough. */
  #addIdle(stream: DialInStream, nodeId: number): void {
    const counts = this.#countsByNode.get(nodeId) ?? { idleCount: 0, busyCount: 0 };
    this.#countsByNode.set(nodeId, counts);
    counts.idleCount += 1;
    this.#idle.add(stream);
    this.#beats ??= setInterval(() => {
      this.#beat();
      this.#forgetUnusedNodes();
    }, BEAT_MS);
    this.#shortSinceMs = undefined;
    this.#noteSettled();
    if (counts.idleCount > 2 * this.#share) this.#withdraw(stream);
    else if (counts.idleCount <= this.#share) this.#retries = 0;
    this.#fill();
  }

  #occupy(stream: DialInStream, nodeId: number): void {
    this.#idle.delete(stream);
    if (this.#idle.size === 0) this.#noteShortage();
    const counts = this.#countsByNode.get(nodeId);
    if (counts !== undefined) {
      counts.idleCount -= 1;
      counts.busyCount += 1;
    }
    if (this.isFull) this.#onChange();
    this.#fill();
  }

  /**
   * Doubles the target number of idle streams after they have run out, since requests then wait for
   * the round trip that opens a new stream.
   */
  #noteShortage(): void {
    const now = performance.now();
    this.#shortSinceMs ??= now;
    this.#reserve = Math.min(2 * this.#reserve, IDLE_STREAMS_MAX);
    this.#reservedAtMs = now;
  }

  #free(stream: DialInStream, nodeId: number, isBusy: boolean): void {
    this.#idle.delete(stream);
    this.#busy.delete(stream);
    if (this.#idle.size + this.#busy.size === 0) {
      clearInterval(this.#beats);
      this.#beats = undefined;
    }
    const counts = this.#countsByNode.get(nodeId);
    if (counts === undefined) return;
    if (isBusy) counts.busyCount -= 1;
    else counts.idleCount -= 1;
    // Forget a node if its last stream has ended while idle: the node has stopped, or the load
    // balancer now routes elsewhere.
    if (isBusy || isUsed(counts)) return;
    this.#countsByNode.delete(nodeId);
    this.#onChange();
  }

  /** Refills the pool after a backoff. One timer serves all streams that end together. */
  #refillLater(): void {
    this.#noteSettled();
    if (!this.#isOffering || this.#pause !== undefined) return;
    const pauseMs = backoffMs(BACKOFF, this.#retries++);
    this.#pause = setTimeout(() => {
      this.#pause = undefined;
      this.#fill();
    }, pauseMs);
  }

  #noteSettled(): void {
    if (this.#isSettled) return;
    this.#isSettled = true;
    this.#onChange();
  }
}

function isUsed({ idleCount, busyCount }: NodeStreamCounts): boolean {
  return idleCount + busyCount > 0;
}

/** Returns whether a stream message is empty, which makes it the node's echo of a heartbeat. */
function isEmpty({ head, data, isEnd }: DialInPart): boolean {
  return head === undefined && data === undefined && isEnd === undefined;
}
