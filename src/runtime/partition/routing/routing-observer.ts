/** The outcome of one try to reach a leader on another node. */
export type ForwardOutcome = "answered" | "not-leader" | "unreachable" | "refused" | "abandoned";

/** Hooks for the metrics of requests between nodes. */
export interface RoutingObserver {
  /** A request is being forwarded to the leader on another node. */
  onForwarded(): void;
  /** A forwarded request got its response, or has to be sent elsewhere. */
  onForwardFinished(outcome: ForwardOutcome, durationMs: number): void;
  /** This node has received a request from another node. */
  onServed(): void;
  /** A request is being retried, with the same leader or another. */
  onRerouted(reason: "not_leader" | "no_leader"): void;
  /** A request that had lost its leader, or found none, reached a leader after `waitMs`. */
  onLeaderFound(waitMs: number): void;
}
