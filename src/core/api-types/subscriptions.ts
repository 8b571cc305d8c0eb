/** The admin API's types for subscriptions. The CLI and the console use them too. */

/** A subscription in Restate's format. Secrets are replaced by `***`. */
export interface SubscriptionBody {
  readonly id: string;
  readonly source: string;
  readonly sink: string;
  readonly options: Readonly<Record<string, string>>;
  /**
   * Remarks for the user: after a change, the parameters that have no effect; in a status response,
   * the reason why the source is polled less often than usual.
   */
  readonly info?: readonly { readonly message: string }[];
}

/**
 * The state of a subscription.
 * - `starting`: no node is reading yet.
 * - `stuck`: at least one source stream, such as a Kafka partition, cannot make progress.
 * - `held`: the cluster is paused after a restore, and the target service has not been resumed.
 */
export type SubscriptionState = "starting" | "running" | "stuck" | "paused" | "held";

export interface SourceStreamStatus {
  readonly stream: string;
  /** The node that reads this source stream, such as a Kafka partition. */
  readonly node: number | null;
  /** The offset of the next record. */
  readonly offset: number | null;
  readonly lag: number | null;
}

export interface SubscriptionProblemBody {
  /**
   * The affected source stream, such as a Kafka partition. Empty if the problem concerns the whole
   * source.
   */
  readonly stream: string;
  readonly node: number;
  readonly message: string;
  readonly since: string;
}

export interface SubscriptionStatus extends SubscriptionBody {
  readonly state: SubscriptionState;
  /** The reason why the subscription paused itself, if it did. */
  readonly pause_reason: string | null;
  /** The number of unprocessed records in all streams, or null while that is unknown. */
  readonly lag: number | null;
  /**
   * The number of source records that cannot be turned into calls and remain in the source, such as
   * rows of a PostgreSQL outbox table.
   */
  readonly refused: number;
  readonly streams: readonly SourceStreamStatus[];
  readonly troubles: readonly SubscriptionProblemBody[];
  readonly created_at: string;
}

/** `GET /stet/subscriptions` */
export interface SubscriptionList {
  readonly subscriptions: readonly SubscriptionStatus[];
}

/** The reply to a seek, with the new offset of each stream. */
export interface SeekSubscriptionReply extends SubscriptionBody {
  readonly offsets: Readonly<Record<string, number>>;
}

export interface KafkaClusterReply {
  readonly name: string;
  /** Secrets are replaced by `***`. */
  readonly properties: Readonly<Record<string, string>>;
  readonly created_at: string;
  readonly info?: readonly { readonly message: string }[] | undefined;
  /** Present only in `GET /kafka-clusters/{name}` with `include_subscriptions`. */
  readonly subscriptions?: readonly SubscriptionBody[];
}

/** `GET /kafka-clusters` */
export interface KafkaClusterList {
  readonly clusters: readonly KafkaClusterReply[];
}
