/** The replies of `/stet/events`: destinations, rules and dead letters. */

export interface EventDestinationReply {
  readonly name: string;
  readonly type: "webhook" | "kafka";
  /** The virtual object whose invocations deliver the events. */
  readonly service: string;
  /** Only webhooks have `origin`, `header_names` and `old_secrets_expire_at`. */
  readonly origin?: string;
  readonly header_names?: readonly string[];
  readonly old_secrets_expire_at?: readonly string[];
  readonly kafka?: { readonly cluster: string; readonly topic: string };
  readonly timeout: string;
  readonly concurrency: number;
  readonly retry_initial_interval: string;
  readonly retry_max_interval: string;
  readonly retry_for: string;
  readonly retention: string;
  /** A generated secret is shown once, in the reply to the request that generated it. */
  readonly secret?: string | undefined;
  /** The backup locations that do not have the new secret yet, after a rotation. */
  readonly backups_pending?: readonly string[];
}

/** The response to `GET /stet/events/destinations`. */
export interface EventDestinationList {
  readonly destinations: readonly EventDestinationReply[];
}

export interface EventRule {
  readonly name: string;
  readonly destination: string;
  readonly service: string;
  readonly handler: string;
  readonly on: readonly string[];
  readonly include_result: boolean;
}

/** The response to `GET /stet/events/rules`. */
export interface EventRuleList {
  readonly rules: readonly EventRule[];
}

/** An event that could not be delivered. */
export interface DeadLetter {
  /**
   * The id of the invocation that failed to deliver the event. It differs from `event_id` if the
   * event was resent.
   */
  readonly id: string;
  readonly event_id: string;
  readonly key: string;
  readonly failed_at: string;
  readonly error: string;
}

/** The response to `GET /stet/events/destinations/{name}/dead-letters`. */
export interface DeadLetterList {
  readonly dead_letters: readonly DeadLetter[];
  readonly has_more: boolean;
}

/**
 * The response to `POST /stet/events/destinations/{name}/dead-letters/resend`, for one page of dead
 * letters.
 */
export interface ResendDeadLettersReply {
  readonly resent: number;
  /**
   * The number of events dropped because their encryption key was destroyed. Nodes of earlier
   * versions omit it.
   */
  readonly dropped?: number;
  readonly refused: readonly { readonly id: string; readonly message: string }[];
  /** The pagination cursor. Send it in the next request to resend the next page of dead letters. */
  readonly before: string;
  readonly has_more: boolean;
}

/** The response to `POST /stet/events/destinations/{name}/test`, which sends a test event. */
export interface SentTestEvent {
  readonly event_id: string;
}
