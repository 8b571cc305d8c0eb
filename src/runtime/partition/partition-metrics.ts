import type { Summary } from "#base/metric";
import { hasCode } from "#core/errors/index";
import type { Command, Effect } from "#core/state-machine/index";

/** How a request to a partition ended, as counted; the names are those of the original. */
export type RequestStatus = "completed" | "routing_error" | "overloaded_error";

/** What partitions tell about their work, for metrics. Called synchronously; must be cheap. */
export interface PartitionMetrics {
  onApplied(kind: Command["kind"], isLeader: boolean, durationMs: number): void;
  /** A leader has seen the state of an object expire. */
  onExpired(service: string): void;
  /** A leader has carried out an effect. */
  onLeaderAction(kind: Effect["kind"]): void;
  /** A leader has appended a journal entry of this wire type. */
  onJournalEntry(type: number): void;
  /** Messages of an outbox have left for another partition. */
  onShuffled(partitionId: number, count: number): void;
  /** A request to a leader on this node has ended. */
  onRequest(partitionId: number, status: RequestStatus): void;
  /** A limit whose home is led here has refused a call or a permit. */
  onLimitRefused(refusal: Extract<Effect, { readonly kind: "limit-refused" }>): void;
  onReplicaStarted(partitionId: number): void;
  onReplicaStopped(partitionId: number, type: "normal" | "error"): void;
  /** Seconds from the time a timer was due to its proposal. */
  readonly timerFireDelay: Summary;
  /** Seconds of one write of the stores. */
  readonly storeWriteDuration: Summary;
}

/** How a request that failed is counted. */
export function requestStatusOf(error: unknown): RequestStatus {
  // It was carried out, and only its caller has left.
  if (hasCode(error, "REQUEST_ABORTED")) return "completed";
  const isRefused = hasCode(error, "PARTITION_OVERLOADED") || hasCode(error, "STORAGE_FULL");
  return isRefused ? "overloaded_error" : "routing_error";
}
