import type { Clock } from "#base/clock";
import { errorMessage } from "#base/error-message";
import type { Codec } from "#base/wire-codec";
import { ClusterError, type NodeCalls } from "#cluster";
import { hasCode, ServerError } from "#core/errors/index";
import { isStoreFailure } from "#engine";
import type { WaitingCaller } from "../caller.ts";
import { requestAbortedError } from "../leadership/refusals.ts";
import type { PartitionProcessor } from "../processor.ts";
import { decodeLeaderResponse } from "./call-codec.ts";
import { type LeaderDirectory, NONE_TRIED } from "./leader-directory.ts";
import { LeaderWaitBudget } from "./leader-waits.ts";
import type { RoutingObserver } from "./routing-observer.ts";

/** An operation that only the leader of a partition can perform. */
export interface LeaderOperation<T> {
  readonly partitionId: number;
  /** The service that performs the operation on another node. */
  readonly service: string;
  readonly codec: Codec<T>;
  /**
   * Performs the operation on the local replica, which led a moment ago. May reject with
   * `PARTITION_NOT_LEADER`.
   */
  runHere(processor: PartitionProcessor): Promise<T>;
  /** Payload for another node; called for each try. */
  payload(): Uint8Array;
  /** Called after each failed try, which may nevertheless have taken effect. */
  onRepeated(): void;
  /** True if this is a retry, so a leader may already have accepted the operation. */
  readonly isRepeated?: boolean;
  /** Timeout for retries while no node accepts the operation. With 0, each node is tried once. */
  readonly leaderTimeoutMs?: number | undefined;
  /** Aborts the operation. `run` then rejects with `REQUEST_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
  /**
   * The client that waits for the result. If it disconnects, the operation is abandoned, but only
   * after a leader has accepted it.
   */
  readonly caller?: WaitingCaller | undefined;
  /** Payload size, set only for a new call. Only new calls are refused when too much is waiting. */
  readonly callBytes?: number | undefined;
}

export interface LeaderRouteOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly calls: NodeCalls;
  readonly directory: LeaderDirectory;
  readonly observer: RoutingObserver;
  /** The factor by which memory bounds shrink on a small node. The default is 1. */
  readonly memoryScale?: number;
  processor(partitionId: number): PartitionProcessor | undefined;
  /** True once the node is stopping, which ends all retries. */
  isClosed(): boolean;
}

/** Default timeout for retries while no node accepts an operation. */
const LEADER_WAIT_MS = 30_000;
const RETRY_DELAY_MS = 50;
/**
 * The longest delay between retries on a node that has a replica, and so is notified of a new
 * leader. A node without one must poll, and uses the shorter `POLL_DELAY_MAX_MS`.
 */
const RETRY_DELAY_MAX_MS = 1_000;
const POLL_DELAY_MAX_MS = 250;
/**
 * If a failed try lasted this long, assume that a leader had accepted the operation and was then
 * lost.
 */
const TAKEN_MS = 2_000;

/** The try did not reach a leader. */
const UNANSWERED = Symbol("unanswered");
/** The try may have reached a leader, which may have carried it out. */
const LOST = Symbol("lost");
type Missed = typeof UNANSWERED | typeof LOST;
/** Error codes that mean that this try had no effect. */
const NOT_ACCEPTED = ["PARTITION_OVERLOADED", "STORAGE_FULL", "CLUSTER_PAUSED"] as const;

/**
 * Finds the leader of a partition and runs an operation there, retrying across leader changes.
 *
 * It tries the candidates from `LeaderDirectory` one by one, and backs off once all have failed.
 * The timeout covers only the search for a leader. The response has no deadline: a call may wait
 * for days, and ends only with the connection.
 */
export class LeaderRoute {
  readonly #options: LeaderRouteOptions;
  readonly #waits: LeaderWaitBudget;

  constructor(options: LeaderRouteOptions) {
    this.#options = options;
    this.#waits = new LeaderWaitBudget(options.clock, options.memoryScale);
  }

  /**
   * Runs an operation on the leader.
   *
   * @throws ServerError `PARTITION_UNAVAILABLE` if no leader was reached in time, or the error with
   *   which the leader refused the operation
   */
  async run<T>(task: LeaderOperation<T>): Promise<T> {
    const { clock, directory, observer } = this.#options;
    const { partitionId, leaderTimeoutMs: timeoutMs = LEADER_WAIT_MS } = task;
    let lostAtMs: number | undefined;
    let tried = NONE_TRIED;
    let giveUpAtMs = clock.monotonicMs() + timeoutMs;
    let delayMs = RETRY_DELAY_MS;
    let isDoubtful = task.isRepeated === true;
    // Count the call as new even on a retry if this node still leads. A leader with a full disk
    // answers "not leader", which makes every new call look like a retry.
    let isNew = !isDoubtful || this.#options.processor(partitionId)?.isLeader === true;
    for (;;) {
      if (task.signal?.aborted === true) throw requestAbortedError();
      const node = directory.candidate(partitionId, tried);
      if (node === undefined) {
        if (this.#options.isClosed() || clock.monotonicMs() >= giveUpAtMs) {
          throw unavailable(task);
        }
        observer.onRerouted("no_leader");
        lostAtMs ??= clock.monotonicMs();
        await this.#awaitLeader(task, delayMs, isNew);
        isNew = false;
        const hasReplica = directory.hasReplica(partitionId);
        delayMs = Math.min(2 * delayMs, hasReplica ? RETRY_DELAY_MAX_MS : POLL_DELAY_MAX_MS);
        tried = NONE_TRIED;
        continue;
      }
      const startedAtMs = clock.monotonicMs();
      let answer: T | Missed;
      try {
        answer = await this.#tryNode(task, node, startedAtMs);
      } catch (error) {
        // If an earlier try may have taken effect, passing on this refusal would wrongly say that
        // nothing happened. Keep retrying until there is a reply.
        if (!isDoubtful || !NOT_ACCEPTED.some((code) => hasCode(error, code))) throw error;
        if (this.#options.isClosed() || clock.monotonicMs() > giveUpAtMs) {
          throw doubtful(partitionId, error as ServerError);
        }
        await directory.wait(partitionId, delayMs);
        delayMs = Math.min(2 * delayMs, RETRY_DELAY_MAX_MS);
        tried = NONE_TRIED;
        continue;
      }
      if (answer !== UNANSWERED && answer !== LOST) {
        if (lostAtMs !== undefined) observer.onLeaderFound(startedAtMs - lostAtMs);
        return answer;
      }
      tried = new Set(tried).add(node);
      isDoubtful ||= answer === LOST;
      task.onRepeated();
      observer.onRerouted("not_leader");
      lostAtMs ??= clock.monotonicMs();
      if (clock.monotonicMs() - startedAtMs < TAKEN_MS) continue;
      isNew = false;
      giveUpAtMs = clock.monotonicMs() + timeoutMs;
      delayMs = RETRY_DELAY_MS;
      tried = NONE_TRIED;
    }
  }

  /**
   * Waits for a leader change, or for `delayMs`.
   *
   * @param isNew the call has not waited before, and no leader has worked on it
   * @throws ServerError `PARTITION_UNAVAILABLE` if a new call finds too many calls waiting
   */
  #awaitLeader<T>(task: LeaderOperation<T>, delayMs: number, isNew: boolean): Promise<void> {
    const { partitionId, callBytes } = task;
    const { directory } = this.#options;
    if (callBytes === undefined) return directory.wait(partitionId, delayMs);
    if (isNew && !this.#waits.hasCapacity(partitionId)) throw unavailable(task);
    return this.#waits.hold(partitionId, callBytes, directory.wait(partitionId, delayMs));
  }

  #tryNode<T>(task: LeaderOperation<T>, node: number, startedAtMs: number): Promise<T | Missed> {
    if (node === this.#options.nodeId) return this.#runHere(task);
    return this.#forward(task, node, startedAtMs);
  }

  async #runHere<T>(task: LeaderOperation<T>): Promise<T | Missed> {
    const processor = this.#options.processor(task.partitionId);
    if (processor === undefined) return UNANSWERED;
    try {
      return await task.runHere(processor);
    } catch (error) {
      // A node whose read has failed hands over, so the next leader answers.
      if (hasCode(error, "PARTITION_NOT_LEADER") || isStoreFailure(error)) return LOST;
      throw error;
    }
  }

  async #forward<T>(
    task: LeaderOperation<T>,
    node: number,
    startedAtMs: number,
  ): Promise<T | Missed> {
    const { clock, directory, observer } = this.#options;
    const { partitionId } = task;
    let outcome: Parameters<RoutingObserver["onForwardFinished"]>[0] = "refused";
    observer.onForwarded();
    try {
      const answer = decodeLeaderResponse(task.codec, await this.#send(task, node), partitionId);
      if ("value" in answer) {
        directory.learn(partitionId, node);
        outcome = "answered";
        return answer.value;
      }
      const { leaderNode, wasTaken } = answer.notLeader;
      directory.forget(partitionId, node);
      if (leaderNode !== undefined && leaderNode !== node) directory.learn(partitionId, leaderNode);
      outcome = "not-leader";
      return wasTaken ? LOST : UNANSWERED;
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code === "OVERLOADED") {
        throw refusalOf(error, partitionId);
      }
      if (error.code === "CALL_ABANDONED") {
        outcome = "abandoned";
        throw requestAbortedError();
      }
      outcome = "unreachable";
      directory.forget(partitionId, node);
      return error.code === "SERVICE_UNKNOWN" ? UNANSWERED : LOST;
    } finally {
      observer.onForwardFinished(outcome, clock.monotonicMs() - startedAtMs);
    }
  }

  /** This is apart from `#forward`, whose frame would retain the payload while the call waits. */
  #send<T>(task: LeaderOperation<T>, nodeId: number): Promise<Uint8Array> {
    const { service, signal, caller } = task;
    return this.#options.calls.call({ nodeId, service }, task.payload(), { signal, caller });
  }
}

function refusalOf(error: unknown, partitionId: number): ServerError {
  if (error instanceof ServerError) return error;
  if (error instanceof ClusterError) {
    return new ServerError("PARTITION_OVERLOADED", error.message, {
      details: { partitionId },
      cause: error,
    });
  }
  const reason = errorMessage(error);
  return new ServerError("INTERNAL", `The leader of partition ${partitionId} failed`, {
    details: { reason },
    cause: error,
  });
}

/**
 * Returns the error for an operation that a lost leader may have carried out, and that later
 * leaders refuse.
 */
function doubtful(partitionId: number, refusal: ServerError): ServerError {
  const text =
    `Partition ${partitionId} lost its leader, which may have taken the request, and the next ` +
    `one does not take it: ${refusal.message}`;
  return new ServerError("PARTITION_UNAVAILABLE", text, { details: { partitionId } });
}

function unavailable({
  partitionId,
  leaderTimeoutMs: timeoutMs,
}: Omit<LeaderOperation<unknown>, "codec">): ServerError {
  // A leader of an earlier version also responds "not leader" to a kind of query that it does not
  // support.
  const other =
    timeoutMs === undefined ? "" : ", or one of an earlier version that cannot answer this";
  const text = `Partition ${partitionId} has no leader${other}`;
  return new ServerError("PARTITION_UNAVAILABLE", text, { details: { partitionId } });
}
