import type { Clock, Scheduler } from "#base/clock";
import { type Codec, decode, encode } from "#base/wire-codec";
import type { NodeCalls } from "#cluster";
import { ServerError } from "#core/errors/index";
import { type DecryptedContentCaches, deriveInvocationId } from "#core/model/index";
import { partitionReplyCodec } from "#core/records/reply-codec";
import { isStoreFailure } from "#engine";
import type { AdmissionControl } from "../admission.ts";
import type { WaitingCaller } from "../caller.ts";
import type { PartitionRequest } from "../client.ts";
import { LEADER_QUERIES } from "../inspection/leader-queries.ts";
import type { LeaderQueryNode } from "../inspection/leader-query.ts";
import { proposalRefusalError } from "../leadership/refusals.ts";
import { type PartitionMetrics, requestOutcomeOfError } from "../partition-metrics.ts";
import type { PartitionProcessor } from "../processor.ts";
import {
  digestReplyCodec,
  digestRequestCodec,
  encodeLeaderRefusal,
  encodeLeaderResponse,
  encodeNotLeader,
  type ForwardedRequest,
  forwardedRequestCodec,
  isLeaderRefusal,
  type OutboxDeliveryResponse,
  outboxDeliveryCodec,
  outboxDeliveryResponseCodec,
  PARTITION_SERVICES,
} from "./call-codec.ts";
import { checkForwardedRequest, checkOutboxDelivery } from "./incoming-check.ts";
import type { LeaderDirectory } from "./leader-directory.ts";
import { ReplyCache } from "./reply-cache.ts";
import type { RoutingObserver } from "./routing-observer.ts";

export interface PartitionRpcServiceOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  build(): string | undefined;
  readonly directory: LeaderDirectory;
  readonly observer: RoutingObserver;
  readonly metrics: PartitionMetrics;
  readonly node: LeaderQueryNode;
  readonly caches?: DecryptedContentCaches | undefined;
  readonly admission?: AdmissionControl | undefined;
  processor(partitionId: number): PartitionProcessor | undefined;
  /**
   * Applies backpressure while a response of this size waits to be sent. Call the returned function
   * to end the backpressure.
   */
  holdAnswer(bytes: number): () => void;
}

/** Longest time that a request waits on this node while the node is about to become the leader. */
const TAKEOVER_WAIT_MS = 1_000;

/** Handles other nodes' requests and queries to the partitions that this node leads. */
export class PartitionRpcService {
  readonly #options: PartitionRpcServiceOptions;
  readonly #answers: ReplyCache;

  constructor(options: PartitionRpcServiceOptions) {
    this.#options = options;
    this.#answers = new ReplyCache(options);
    options.caches?.onDrop((isDestroyed) => this.#answers.forgetDestroyed(isDestroyed));
  }

  /** Registers the services; once per node. */
  register(calls: NodeCalls): void {
    calls.register(PARTITION_SERVICES.request, (payload, _node, call) => {
      call.whileWaiting?.((bytes) => this.#options.holdAnswer(bytes));
      return this.#admit(decode(forwardedRequestCodec, payload), call);
    });
    calls.register(PARTITION_SERVICES.deliver, (payload) => this.#deliver(payload));
    for (const query of LEADER_QUERIES) {
      calls.register(query.service, (payload, callerNodeId, call) => {
        const caller = new AbortController();
        call.onAbandoned(() => caller.abort());
        const request = decode(query.request, payload);
        const context = { node: this.#options.node, callerNodeId, signal: caller.signal };
        return this.#answer(request.partitionId, query.answer, (processor) =>
          query.find(request, { ...context, processor }),
        );
      });
    }
    calls.register(PARTITION_SERVICES.digest, (payload) => this.#digest(payload));
    calls.register(PARTITION_SERVICES.quarantine, (payload) => this.#quarantine(payload));
  }

  /** Applies admission control to new invocations. All other requests bypass it. */
  #admit(forwarded: ForwardedRequest, caller: WaitingCaller): Promise<Uint8Array> {
    const { partitionId, request } = forwarded;
    checkForwardedRequest(request);
    const { admission, processor, metrics } = this.#options;
    const leader = processor(partitionId)?.leader;
    if (admission === undefined || leader === undefined) return this.#request(forwarded, caller);
    let turn: Promise<void> | undefined;
    if (request.kind === "append-invocation") {
      if (admission.refuses("node")) {
        metrics.onRequest(partitionId, "overloaded_error");
        const refusal = proposalRefusalError("overloaded", { partitionId, isAlone: false });
        return Promise.resolve(encodeLeaderRefusal(refusal));
      }
      turn = admission.enterCall(request.request.payload.length);
    } else if (request.kind === "ingest" && request.calls.length > 0) {
      turn = admission.enterRecords(request.calls.length);
    }
    if (turn === undefined) return this.#request(forwarded, caller);
    return turn.then(() => {
      // If leadership changed while the request waited for admission, another leader may have
      // accepted a retry of it, so clear its `fresh` flag.
      const isSame = processor(partitionId)?.leader === leader;
      return this.#request(
        isSame ? forwarded : { ...forwarded, request: withoutFreshFlag(request) },
        caller,
      );
    });
  }

  #request(forwarded: ForwardedRequest, caller: WaitingCaller): Promise<Uint8Array> {
    const { partitionId, request: received } = forwarded;
    // A new invocation may come without a deduplication id. Its invocation id then identifies its
    // retries.
    const plain = received.kind === "append-invocation" ? "" : undefined;
    const { deduplicationId = plain } = forwarded;
    this.#options.observer.onServed();
    // If this node does not lead yet, clear the `fresh` flag (the invocation cannot exist): while
    // the request waits here, a retry may be accepted elsewhere.
    const isOnTime = this.#options.processor(partitionId)?.isLeader === true;
    const request = isOnTime ? received : withoutFreshFlag(received);
    const name = this.#answers.nameOf(request, deduplicationId);
    const known = name === undefined ? undefined : this.#answers.find(name);
    if (known !== undefined) return Promise.resolve(known);
    const waiting = name === undefined ? caller : this.#answers.outwait(caller);
    const isKept = name !== undefined && (deduplicationId !== "" || isOneCall(received));
    return this.#asLeader(partitionId, async (processor) => {
      const { metrics } = this.#options;
      try {
        const reply = await processor.submit(request, deduplicationId, waiting);
        const response = isKept
          ? this.#answers.keep(name, reply)
          : encodeLeaderResponse(partitionReplyCodec, reply);
        metrics.onRequest(partitionId, "completed");
        return response;
      } catch (error) {
        metrics.onRequest(partitionId, requestOutcomeOfError(error));
        return this.#responseOfError(error, processor);
      }
    });
  }

  #deliver(payload: Uint8Array): Promise<Uint8Array> {
    const { partitionId, command } = decode(outboxDeliveryCodec, payload);
    checkOutboxDelivery(command);
    return this.#answer(partitionId, outboxDeliveryResponseCodec, (processor) => {
      const { promise, resolve } = Promise.withResolvers<OutboxDeliveryResponse>();
      const isTaken = processor.deliver(command, {
        onApplied: (cut) => resolve({ isApplied: true, cut }),
        onLost: () => resolve({ isApplied: false }),
      });
      if (!isTaken) resolve({ isApplied: false });
      return promise;
    });
  }

  async #digest(payload: Uint8Array): Promise<Uint8Array> {
    const { partitionId, index } = decode(digestRequestCodec, payload);
    const own = await this.#options.processor(partitionId)?.digests.find(index);
    return encode(digestReplyCodec, {
      digest: own?.digest,
      restMs: own?.restMs,
      build: this.#options.build(),
    });
  }

  async #quarantine(payload: Uint8Array): Promise<Uint8Array> {
    const { partitionId } = decode(digestRequestCodec, payload);
    this.#options.processor(partitionId)?.quarantine();
    return new Uint8Array(0);
  }

  /** Responds with the result of `run`, if this node leads the partition. */
  #answer<T>(
    partitionId: number,
    codec: Codec<T>,
    run: (processor: PartitionProcessor) => Promise<T>,
  ): Promise<Uint8Array> {
    return this.#asLeader(partitionId, async (processor) => {
      try {
        return encodeLeaderResponse(codec, await run(processor));
      } catch (error) {
        return this.#responseOfError(error, processor);
      }
    });
  }

  #asLeader(
    partitionId: number,
    respond: (processor: PartitionProcessor) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const processor = this.#options.processor(partitionId);
    if (processor?.isLeader === true) return respond(processor);
    if (processor === undefined || !this.#isTakingOver(processor)) {
      return Promise.resolve(this.#notLeader(processor));
    }
    return this.#options.directory
      .wait(partitionId, TAKEOVER_WAIT_MS)
      .then(() => (processor.isLeader ? respond(processor) : this.#notLeader(processor)));
  }

  /** Encodes a refusal or the loss of leadership, which follows a failed read. Rethrows others. */
  #responseOfError(error: unknown, processor: PartitionProcessor): Uint8Array {
    if (isLeaderRefusal(error)) return encodeLeaderRefusal(error);
    if (error instanceof ServerError || isStoreFailure(error))
      return this.#notLeader(processor, true);
    throw error;
  }

  /** True between the election and the moment when all earlier records are applied. */
  #isTakingOver({ log }: PartitionProcessor): boolean {
    return log.leaderNode === this.#options.nodeId;
  }

  #notLeader(processor: PartitionProcessor | undefined, wasTaken?: true): Uint8Array {
    const known = processor?.log.leaderNode;
    const leaderNode = known === this.#options.nodeId ? undefined : known;
    return encodeNotLeader({ leaderNode, wasTaken });
  }
}

/**
 * Returns true if the request starts an invocation with a random id, which no other call can have.
 * For an id derived from a key, nodes of earlier versions cannot tell a retry from another call.
 */
function isOneCall(received: PartitionRequest): boolean {
  if (received.kind !== "append-invocation") return false;
  return received.fresh || deriveInvocationId(received.request) === undefined;
}

/**
 * Clears a request's `fresh` flag, so the leader checks whether a former leader already accepted
 * the invocation.
 */
export function withoutFreshFlag(request: PartitionRequest): PartitionRequest {
  const isFresh = request.kind === "append-invocation" && request.fresh;
  return isFresh ? { ...request, fresh: false } : request;
}
