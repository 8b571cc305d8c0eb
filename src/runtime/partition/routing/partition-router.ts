import type { Clock, Scheduler } from "#base/clock";
import { decode, encode } from "#base/wire-codec";
import type { NodeCalls } from "#cluster";
import type { ContentCaches } from "#core/model/index";
import { partitionReplyCodec } from "#core/records/reply-codec";
import type { CommandOf } from "#core/state-machine/index";
import type { ContentReader, PartitionTables } from "#runtime/partition-store/index";
import type { Admission } from "../admission.ts";
import type { Caller } from "../caller.ts";
import type { PartitionReply, PartitionRequest } from "../client.ts";
import type { Patience } from "../inspection/inspectors.ts";
import type { Asked, AskedNode, LeaderQuestion } from "../inspection/leader-question.ts";
import { ROWS, type RowsRequest } from "../inspection/rows-question.ts";
import type { DeliveryOutcome, Handover } from "../leadership/outbox-shuffle.ts";
import type { PartitionMetrics } from "../partition-metrics.ts";
import type { PartitionProcessor } from "../processor.ts";
import {
  type DigestRequest,
  digestReplyCodec,
  digestRequestCodec,
  forwardedRequestCodec,
  SERVICES,
} from "./call-codec.ts";
import { HomeBuckets, type HomeBucketsOptions } from "./home-buckets.ts";
import { LeaderDirectory } from "./leader-directory.ts";
import { LeaderRoute } from "./leader-route.ts";
import { notFresh, PartitionService } from "./partition-service.ts";
import { RemoteDeliveries } from "./remote-deliveries.ts";
import { ForwardTables, RemoteTables } from "./remote-tables.ts";
import type { RoutingObserver } from "./routing-observer.ts";

/** The other nodes, as far as partitions need them. */
export interface PartitionPeers {
  /** Results for other nodes are kept for a while. */
  readonly caches?: ContentCaches;
  readonly nodeId: number;
  readonly calls: NodeCalls;
  /** Version of this build; replicas of another one are not compared with its own. */
  readonly build?: string | undefined;
  /** Nodes that hold a replica of a partition, by the partition table as it is now. */
  nodesOf(partitionId: number): readonly number[];
  load?(): NodeLoads;
  /** Paces the invocations that other nodes forward; without it, all start at once. */
  readonly admission?: Admission;
  readonly observer: RoutingObserver;
}

/** How busy this node is, and how busy the others are, from 0 to 1. */
export interface NodeLoads {
  readonly own: number;
  readonly others: readonly number[];
}

/** What reaching leaders takes. */
export interface PartitionRouterOptions extends Pick<HomeBucketsOptions, "table" | "invoker"> {
  readonly peers: PartitionPeers;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly metrics: PartitionMetrics;
  /** What this node answers questions with. */
  readonly node: AskedNode;
  processor(partitionId: number): PartitionProcessor | undefined;
  holdAnswer(bytes: number): () => void;
}

/** How long a replica may take to compute the digest of a large partition. */
const DIGEST_TIMEOUT_MS = 15 * 60_000;
const QUARANTINE_TIMEOUT_MS = 10_000;

/** Reaches the leaders of partitions on other nodes, and answers for those that are led here. */
export class PartitionRouter {
  readonly #options: PartitionRouterOptions;
  readonly #directory: LeaderDirectory;
  readonly #route: LeaderRoute;
  readonly #deliveries: RemoteDeliveries;
  /** Which fresh calls stay here. */
  readonly home: HomeBuckets;
  #isClosed = false;

  constructor(options: PartitionRouterOptions) {
    this.#options = options;
    const { peers, scheduler } = options;
    const { nodeId, calls } = peers;
    const { observer } = peers;
    const directory = new LeaderDirectory({
      nodeId,
      scheduler,
      nodesOf: (partitionId) => peers.nodesOf(partitionId),
      replicaOf: options.processor,
    });
    this.#directory = directory;
    this.home = new HomeBuckets({
      ...options,
      isLedHere: (partitionId) => options.processor(partitionId)?.isLeader === true,
    });
    this.#deliveries = new RemoteDeliveries(calls, directory);
    const service = new PartitionService({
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

  /** Nothing waits for a leader any more. */
  close(): void {
    this.#isClosed = true;
    this.#directory.wakeAll();
  }

  /** A replica of this node has heard of another leader. */
  wake(partitionId: number): void {
    this.home.forget();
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
   * Has a request carried out by the leader, wherever it is.
   *
   * @param isRepeated a leader may have taken the request before
   */
  submit(
    partitionId: number,
    request: PartitionRequest,
    { deduplicationId, isRepeated, caller }: SubmissionFacts,
  ): Promise<PartitionReply> {
    let asked = isRepeated ? notFresh(request) : request;
    return this.#route.run<PartitionReply>({
      partitionId,
      service: SERVICES.request,
      codec: partitionReplyCodec,
      runHere: (processor) => processor.submit(asked, deduplicationId, caller),
      payload: () =>
        encode(forwardedRequestCodec, { partitionId, deduplicationId, request: asked }),
      onRepeated: () => {
        asked = notFresh(asked);
      },
      isRepeated,
      caller,
      callBytes: request.kind === "append-invocation" ? request.request.payload.length : undefined,
    });
  }

  /** Puts a question to the leader of a partition, wherever it is. */
  ask<Request extends Asked, Answer>(
    question: LeaderQuestion<Request, Answer>,
    request: Request & Patience,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<Answer> {
    const { node, peers } = this.#options;
    return this.#route.run<Answer>({
      partitionId: request.partitionId,
      service: question.service,
      codec: question.answer,
      runHere: (processor) =>
        question.find(request, { node, processor, askedBy: peers.nodeId, signal }),
      payload: () => encode(question.request, request),
      onRepeated: () => undefined,
      patienceMs: request.patienceMs,
      signal,
    });
  }

  /** Hands messages of an outbox to the leader of their receiver, wherever it is. */
  deliver(partitionId: number, command: CommandOf<"deliver">, outcome: DeliveryOutcome): Handover {
    const processor = this.#options.processor(partitionId);
    if (processor?.isLeader) return processor.deliver(command, outcome) ? "ordered" : "refused";
    return this.#deliveries.deliver(partitionId, command, outcome) ? "alone" : "refused";
  }

  /** Tables of a partition that is led elsewhere. */
  remoteTables(partitionId: number, contents?: ContentReader): PartitionTables {
    const read = (request: RowsRequest) => this.ask(ROWS, request);
    return new ForwardTables(new RemoteTables(partitionId, read), partitionId, contents);
  }

  /** Digest of a replica at an index; undefined if it has none, or cannot be reached. */
  async digestOf(node: number, state: DigestRequest): Promise<string | undefined> {
    const { peers, processor } = this.#options;
    if (node === peers.nodeId) return processor(state.partitionId)?.digests.find(state.index);
    const target = { nodeId: node, service: SERVICES.digest };
    try {
      const answer = await peers.calls.call(target, encode(digestRequestCodec, state), {
        timeoutMs: DIGEST_TIMEOUT_MS,
      });
      const { digest, build } = decode(digestReplyCodec, answer);
      // In the middle of an upgrade a new field of a row is no damage.
      return build === peers.build ? digest : undefined;
    } catch {
      // A replica that does not answer has no vote.
      return undefined;
    }
  }

  /** Takes a replica out of use; the next comparison does so again if it cannot be reached. */
  async quarantine(node: number, state: DigestRequest): Promise<void> {
    const { peers, processor } = this.#options;
    if (node === peers.nodeId) {
      processor(state.partitionId)?.quarantine();
      return;
    }
    const target = { nodeId: node, service: SERVICES.quarantine };
    const options = { timeoutMs: QUARANTINE_TIMEOUT_MS };
    await peers.calls.call(target, encode(digestRequestCodec, state), options).catch(() => {
      // It does not lead as long as it cannot be reached.
    });
  }
}

/** What makes a request safe to send again, and who waits for its answer. */
export interface SubmissionFacts {
  readonly deduplicationId: string | undefined;
  readonly isRepeated: boolean;
  readonly caller: Caller | undefined;
}

/** Longest time between two looks at whether a partition is led. */
const LED_POLL_MS = 1_000;
