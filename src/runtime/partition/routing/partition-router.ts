import type { Clock, Scheduler } from "#base/clock";
import { decode, encode } from "#base/wire-codec";
import type { NodeCalls } from "#cluster";
import type { DecryptedContentCaches } from "#core/model/index";
import { partitionReplyCodec } from "#core/records/reply-codec";
import type { CommandOf } from "#core/state-machine/index";
import type { ContentDecryptor, PartitionTables } from "#runtime/partition-store/index";
import type { AdmissionControl } from "../admission.ts";
import type { WaitingCaller } from "../caller.ts";
import type { PartitionReply, PartitionRequest } from "../client.ts";
import type { ReplicaDigest } from "../digest/digester.ts";
import type { LeaderTimeoutOption } from "../inspection/inspectors.ts";
import type {
  LeaderQuery,
  LeaderQueryNode,
  PartitionQueryRequest,
} from "../inspection/leader-query.ts";
import { ROWS_QUERY, type RowsRequest } from "../inspection/rows-query.ts";
import type { DeliveryAcceptance, DeliveryCallbacks } from "../leadership/outbox-shuffle.ts";
import type { PartitionMetrics } from "../partition-metrics.ts";
import type { PartitionProcessor } from "../processor.ts";
import {
  type DigestRequest,
  digestReplyCodec,
  digestRequestCodec,
  encodeForwardedRequest,
  PARTITION_SERVICES,
} from "./call-codec.ts";
import { LeaderDirectory } from "./leader-directory.ts";
import { LeaderRoute } from "./leader-route.ts";
import { LocalBuckets, type LocalBucketsOptions } from "./local-buckets.ts";
import { PartitionRpcService, withoutFreshFlag } from "./partition-service.ts";
import { RemoteOutboxSender } from "./remote-deliveries.ts";
import { RemotePartitionTables, RemoteRowReader } from "./remote-tables.ts";
import type { RoutingObserver } from "./routing-observer.ts";

/** The view of the other nodes that partitions need. */
export interface PartitionPeers {
  /**
   * Lets the router clear its cached replies to other nodes when the encryption key of their
   * contents is destroyed.
   */
  readonly caches?: DecryptedContentCaches;
  readonly nodeId: number;
  readonly calls: NodeCalls;
  /**
   * Software version of this node. State digests are compared only between replicas that run the
   * same version.
   */
  readonly build?: string | undefined;
  /**
   * Returns the nodes that hold a replica of a partition, according to the current partition table.
   */
  nodesOf(partitionId: number): readonly number[];
  /** Also returns the nodes whose replica is moving away, since one of them may still lead. */
  holdersOf(partitionId: number): readonly number[];
  /**
   * Returns for how long a silent node's machine has not been heard: 0 while the node is alive, and
   * infinity if its process is gone. Without this function, any node that does not answer is gone.
   */
  silentMsOf?(nodeId: number): number;
  load?(): NodeLoads;
  /** Paces the invocations that other nodes forward. Without it, all start immediately. */
  readonly admission?: AdmissionControl;
  readonly observer: RoutingObserver;
}

/** The load of this node and of each other node, from 0 to 1. */
export interface NodeLoads {
  readonly own: number;
  readonly others: readonly number[];
}

export interface PartitionRouterOptions extends Pick<LocalBucketsOptions, "table" | "invoker"> {
  readonly peers: PartitionPeers;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly metrics: PartitionMetrics;
  /** The factor by which memory bounds shrink on a small node. The default is 1. */
  readonly memoryScale?: number;
  /** The parts of this node that query handlers use. */
  readonly node: LeaderQueryNode;
  processor(partitionId: number): PartitionProcessor | undefined;
  holdAnswer(bytes: number): () => void;
}

/** Timeout of one request for a digest. `DigestCheck` asks again if the partition is large. */
const DIGEST_TIMEOUT_MS = 15 * 60_000;
const QUARANTINE_TIMEOUT_MS = 10_000;

/**
 * Routes requests, queries and outbox messages to the leaders of partitions, and registers the
 * services through which other nodes reach the leaders on this node.
 */
export class PartitionRouter {
  readonly #options: PartitionRouterOptions;
  readonly #directory: LeaderDirectory;
  readonly #route: LeaderRoute;
  readonly #deliveries: RemoteOutboxSender;
  /** Decides which new calls stay on this node. */
  readonly localBuckets: LocalBuckets;
  #isClosed = false;

  constructor(options: PartitionRouterOptions) {
    this.#options = options;
    const { peers, scheduler } = options;
    const { nodeId, calls } = peers;
    const { observer } = peers;
    const directory = new LeaderDirectory({
      nodeId,
      scheduler,
      nodesOf: (partitionId) => peers.holdersOf(partitionId),
      replicaOf: options.processor,
    });
    this.#directory = directory;
    this.localBuckets = new LocalBuckets({
      ...options,
      isLedHere: (partitionId) => options.processor(partitionId)?.isLeader === true,
    });
    this.#deliveries = new RemoteOutboxSender(calls, directory);
    const service = new PartitionRpcService({
      ...options,
      nodeId,
      build: () => options.peers.build,
      caches: peers.caches,
      admission: peers.admission,
      directory,
      observer,
    });
    service.register(calls);
    this.#route = new LeaderRoute({
      ...options,
      nodeId,
      calls,
      directory,
      observer,
      isClosed: () => this.#isClosed,
    });
  }

  /** Ends all waits for a leader. */
  close(): void {
    this.#isClosed = true;
    this.#directory.wakeAll();
  }

  /**
   * Wakes the requests that wait for the partition's leader, and clears the cached local buckets.
   * Called when a local replica learns of a leader change.
   */
  wake(partitionId: number): void {
    this.localBuckets.forget();
    this.#directory.wake(partitionId);
  }

  /** Resolves when a leader of a partition with a replica here is known, or the replica is gone. */
  async whenLed(partitionId: number): Promise<void> {
    const { processor, peers } = this.#options;
    for (;;) {
      const replica = processor(partitionId);
      if (replica === undefined || replica.isLeader || this.#isClosed) return;
      const { leaderNode } = replica.log;
      if (leaderNode !== undefined && leaderNode !== peers.nodeId) return;
      await this.#directory.wait(partitionId, LED_POLL_MS);
    }
  }

  /**
   * Sends a request to the leader, on this node or another.
   *
   * @param isRepeated a leader may have accepted the request before
   */
  submit(
    partitionId: number,
    request: PartitionRequest,
    { deduplicationId, isRepeated, caller }: SubmissionOptions,
  ): Promise<PartitionReply> {
    let current = isRepeated ? withoutFreshFlag(request) : request;
    return this.#route.run<PartitionReply>({
      partitionId,
      service: PARTITION_SERVICES.request,
      codec: partitionReplyCodec,
      runHere: (processor) => processor.submit(current, deduplicationId, caller),
      payload: () => encodeForwardedRequest({ partitionId, deduplicationId, request: current }),
      onRepeated: () => {
        current = withoutFreshFlag(current);
      },
      isRepeated,
      caller,
      callBytes: request.kind === "append-invocation" ? request.request.payload.length : undefined,
    });
  }

  /** Sends a query to the leader of a partition, on this node or another. */
  ask<Request extends PartitionQueryRequest, Answer>(
    query: LeaderQuery<Request, Answer>,
    request: Request & LeaderTimeoutOption,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<Answer> {
    const { node, peers } = this.#options;
    return this.#route.run<Answer>({
      partitionId: request.partitionId,
      service: query.service,
      codec: query.answer,
      runHere: (processor) =>
        query.find(request, { node, processor, callerNodeId: peers.nodeId, signal }),
      payload: () => encode(query.request, request),
      onRepeated: () => undefined,
      leaderTimeoutMs: request.leaderTimeoutMs,
      signal,
    });
  }

  /** Sends outbox messages to the leader of the receiving partition, on this node or another. */
  deliver(
    partitionId: number,
    command: CommandOf<"deliver">,
    outcome: DeliveryCallbacks,
  ): DeliveryAcceptance {
    const processor = this.#options.processor(partitionId);
    if (processor?.isLeader) return processor.deliver(command, outcome) ? "ordered" : "refused";
    return this.#deliveries.deliver(partitionId, command, outcome) ? "alone" : "refused";
  }

  /** Returns the tables of a partition that another node leads. */
  remoteTables(partitionId: number, contents?: ContentDecryptor): PartitionTables {
    const read = (request: RowsRequest) => this.ask(ROWS_QUERY, request);
    return new RemotePartitionTables(new RemoteRowReader(partitionId, read), partitionId, contents);
  }

  /** Digest of a replica at an index; undefined if it has none, or cannot be reached. */
  async digestOf(node: number, state: DigestRequest): Promise<ReplicaDigest | undefined> {
    const { peers, processor } = this.#options;
    if (node === peers.nodeId) return processor(state.partitionId)?.digests.find(state.index);
    const target = { nodeId: node, service: PARTITION_SERVICES.digest };
    try {
      const answer = await peers.calls.call(target, encode(digestRequestCodec, state), {
        timeoutMs: DIGEST_TIMEOUT_MS,
      });
      const { digest, build, restMs = 0 } = decode(digestReplyCodec, answer);
      // Ignore the digest of a replica that runs another version: during an upgrade, its rows may
      // have a new field without being corrupt.
      return build === peers.build && digest !== undefined ? { digest, restMs } : undefined;
    } catch {
      // A replica that does not respond is left out of the digest comparison.
      return undefined;
    }
  }

  /**
   * Quarantines a diverged replica, which takes it out of use. If its node is unreachable, the next
   * digest comparison tries again.
   */
  async quarantine(node: number, state: DigestRequest): Promise<void> {
    const { peers, processor } = this.#options;
    if (node === peers.nodeId) {
      processor(state.partitionId)?.quarantine();
      return;
    }
    const target = { nodeId: node, service: PARTITION_SERVICES.quarantine };
    const options = { timeoutMs: QUARANTINE_TIMEOUT_MS };
    await peers.calls.call(target, encode(digestRequestCodec, state), options).catch(() => {
      // Ignore the error: an unreachable replica cannot lead anyway.
    });
  }
}

/** Options of a submission: how to retry it safely, and the caller that waits for its reply. */
export interface SubmissionOptions {
  readonly deduplicationId: string | undefined;
  readonly isRepeated: boolean;
  readonly caller: WaitingCaller | undefined;
}

/** Longest time between two checks of whether a partition has a leader. */
const LED_POLL_MS = 1_000;
