/** What the admin API says about subscriptions; commands and pages read these types as well. */

/** As the original has it; secrets are `***`. */
export interface SubscriptionBody {
  readonly id: string;
  readonly source: string;
  readonly sink: string;
  readonly options: Readonly<Record<string, string>>;
  /** After a change: parameters without effect. In a status: why the source is read less often. */
  readonly info?: readonly { readonly message: string }[];
}

/**
 * `starting`: no node reads yet. `stuck`: something keeps at least one stream from going on.
 * `held`: the cluster was restored paused, and the sink is not released yet.
 */
export type SubscriptionState = "starting" | "running" | "stuck" | "paused" | "held";

export interface StreamBody {
  readonly stream: string;
  /** The node that reads it. */
  readonly node: number | null;
  /** Of the next record. */
  readonly offset: number | null;
  readonly lag: number | null;
}

export interface TroubleBody {
  /** Empty if it concerns the whole source. */
  readonly stream: string;
  readonly node: number;
  readonly message: string;
  readonly since: string;
}

export interface SubscriptionStatus extends SubscriptionBody {
  readonly state: SubscriptionState;
  /** Why the subscription has paused itself. */
  readonly pause_reason: string | null;
  /** Records that wait in all streams; null while that is unknown. */
  readonly lag: number | null;
  /** Records that cannot become calls and are kept in the source, as the rows of an outbox. */
  readonly refused: number;
  readonly streams: readonly StreamBody[];
  readonly troubles: readonly TroubleBody[];
  readonly created_at: string;
}

/** `GET /stet/subscriptions` */
export interface SubscriptionList {
  readonly subscriptions: readonly SubscriptionStatus[];
}

/** The reply to a seek, with the new offset of each stream. */
export interface SoughtSubscription extends SubscriptionBody {
  readonly offsets: Readonly<Record<string, number>>;
}

export interface KafkaClusterReply {
  readonly name: string;
  /** Secrets are replaced by `***`. */
  readonly properties: Readonly<Record<string, string>>;
  readonly created_at: string;
  readonly info?: readonly { readonly message: string }[] | undefined;
  /** Only `GET /kafka-clusters/{name}` lists them, and only with `include_subscriptions`. */
  readonly subscriptions?: readonly SubscriptionBody[];
}

/** `GET /kafka-clusters` */
export interface KafkaClusterList {
  readonly clusters: readonly KafkaClusterReply[];
}
