import type { Summary } from "#base/metric";
import { hasCode } from "#core/errors/index";
import type { Command, CountedEnd, Effect } from "#core/state-machine/index";

/** Outcome of a request to a partition, as a metric label. The values are Restate's. */
export type PartitionRequestOutcome = "completed" | "routing_error" | "overloaded_error";

/** Hooks through which partitions report metrics. They run synchronously and must be cheap. */
export interface PartitionMetrics {
  onApplied(kind: Command["kind"], isLeader: boolean, durationMs: number): void;
  /** Called when a leader has applied the end of an invocation. */
  onEnded(end: CountedEnd): void;
  /** Called when a leader has seen the state of an object expire. */
  onExpired(service: string): void;
  /** Called when a leader has carried out an effect of an applied log record. */
  onLeaderAction(kind: Effect["kind"]): void;
  /**
   * Called when a leader starts steps again that an earlier one left without a result. Before
   * format 7 it cannot tell why, and gives the cause `leadership`.
   */
  onStepsCutOff?(count: number, cause: "shutdown" | "node-lost" | "leadership"): void;
  /** Called when a leader has appended a journal entry of this wire type. */
  onJournalEntry(type: number): void;
  /** Outbox messages were sent to another partition. */
  onShuffled(partitionId: number, count: number): void;
  /** Called when a request to a leader on this node has ended. */
  onRequest(partitionId: number, status: PartitionRequestOutcome): void;
  /**
   * Called when a limit whose coordinator partition this node leads has refused a call or a permit.
   */
  onLimitRefused(refusal: Extract<Effect, { readonly kind: "limit-refused" }>): void;
  onReplicaStarted(partitionId: number): void;
  onReplicaStopped(partitionId: number, type: "normal" | "error"): void;
  /** Seconds from the time a timer was due to its proposal. */
  readonly timerFireDelay: Summary;
  /** Duration of one flush of the stores, in seconds. */
  readonly storeWriteDuration: Summary;
}

/** Returns the metric label for a failed request. */
export function requestOutcomeOfError(error: unknown): PartitionRequestOutcome {
  // An aborted request counts as completed: its caller left, but it was still carried out.
  if (hasCode(error, "REQUEST_ABORTED")) return "completed";
  const isRefused = hasCode(error, "PARTITION_OVERLOADED") || hasCode(error, "STORAGE_FULL");
  return isRefused ? "overloaded_error" : "routing_error";
}
