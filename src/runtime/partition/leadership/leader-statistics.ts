export interface ExpiryProgress {
  /** When the leader looks at objects next. It may find them written again, or in use. */
  readonly nextMs: number | undefined;
  /** Objects that have expired under this leader, and handlers of expiry that it has called. */
  readonly doneCount: number;
}

export interface LeaderStatistics {
  readonly requestsPending: number;
  /** Timers in memory; later ones are in the store only. */
  readonly timersLoaded: number;
  /** When the next one is due; undefined if there is none. */
  readonly nextTimerMs: number | undefined;
  /** Undefined while no service has had an expiry or an index. */
  readonly expiry?: ExpiryProgress | undefined;
  /** Outbox messages that the receiver has not applied yet, and those not sent to it yet. */
  readonly outboxInFlight: number;
  readonly outboxWaiting: number;
  /** Invocations that have ended and are kept; undefined until they are counted. */
  readonly retained: number | undefined;
  /** Invocations that are paused; undefined until they are counted. */
  readonly paused: number | undefined;
}
