export interface ObjectExpiryProgress {
  /**
   * Time at which the leader next checks for expired objects. The check may expire none, since they
   * may have been written again or be in use.
   */
  readonly nextMs: number | undefined;
  /** Number of objects expired under this leader, plus the expiry handlers that it has called. */
  readonly doneCount: number;
}

export interface LeaderStatistics {
  readonly requestsPending: number;
  /** Number of timers in memory. Later timers are only in the store. */
  readonly timersLoaded: number;
  /** Due time of the next timer; undefined if there is none. */
  readonly nextTimerMs: number | undefined;
  /**
   * The progress of expiring idle objects. Undefined while no service has had an object expiry or
   * an index.
   */
  readonly expiry?: ObjectExpiryProgress | undefined;
  /**
   * Outbox messages sent but not yet applied by their receiver. `outboxWaiting` counts unsent ones.
   */
  readonly outboxInFlight: number;
  readonly outboxWaiting: number;
  /** Number of ended invocations that are retained; undefined until they are counted. */
  readonly retained: number | undefined;
  /** Invocations that are paused; undefined until they are counted. */
  readonly paused: number | undefined;
  /** This many of them were paused after a failure, and not by an operator. */
  readonly pausedByPolicy: number | undefined;
  /** The time at which all replicas were last found equal; undefined if they never were. */
  readonly equalAtMs?: number | undefined;
  /** Says why the comparison of the replicas cannot go on. */
  readonly comparisonProblem?: string | undefined;
}
