/**
 * The contract between subscriptions and a kind of source, such as Kafka: what the source
 * implements, and what the node provides to it.
 */
import type { Logger } from "#base/logger";
import type { OptionsWithSecrets } from "#base/secret-options";
import type { ErrorCode } from "#core/errors/index";
import type { ServiceType } from "#core/model/index";
import type { CallEntryPoint } from "#runtime/calls/ways-in";

export type SourceOptions = Readonly<Record<string, string>>;

/** A subscription as the registry keeps it. */
export interface Subscription {
  /** The id, which begins with `sub_`. */
  readonly id: string;
  /** A URI whose scheme names the kind, such as `kafka://cluster/topic`. Holds no secret. */
  readonly source: string;
  /**
   * The target, as `service://Service/handler`. Either name may be `*` if records name their own
   * target.
   */
  readonly sink: string;
  /**
   * The type of the target service when the subscription was created or last repositioned.
   * Undefined if the sink has a `*` wildcard.
   */
  readonly sinkType: ServiceType | undefined;
  /** The options, with secrets wrapped. The source reveals them only when it connects. */
  readonly options: OptionsWithSecrets;
  /**
   * Starts at 1. It increases with each seek, each change of the consumer group, and when the
   * source turns out to be recreated or replaced by a copy.
   */
  readonly generation: number;
  /**
   * The offset at which to start reading each source stream, by name. It applies until Stet's
   * partitions have recorded progress for that stream.
   */
  readonly startOffsets: Readonly<Record<string, number>>;
  /**
   * Identifies what the offsets belong to, such as a Kafka topic's id. Undefined until the source
   * has responded.
   */
  readonly identity?: SourceOptions;
  readonly isPaused: boolean;
  /** The reason for the pause, if the source paused the subscription. */
  readonly pauseReason: string | undefined;
  readonly createdAtMs: number;
  /**
   * The fingerprint (identity) of this cluster, if the subscription came from a restored backup.
   */
  readonly restoredIn?: string;
}

/** A request to create a subscription. */
export type NewSubscription = Pick<Subscription, "id" | "source" | "sink" | "options">;

/** The validated source and options of a new subscription, in the form to store. */
export interface CheckedSubscription extends Pick<Subscription, "source" | "options"> {
  /** Messages for the user who creates the subscription. They are not stored. */
  readonly notes?: readonly string[] | undefined;
}

/** The position and the streams that a seek selects. */
export interface SeekTarget {
  readonly to:
    | "earliest"
    | "latest"
    | "group"
    | { readonly offset: number }
    | { readonly timeMs: number };
  /**
   * The only stream to move, or `unknown` for all streams whose position is unknown. Undefined
   * moves all streams.
   */
  readonly stream: string | undefined;
}

/**
 * A subscription's position in its source: the source's identity, and the start offset of each
 * stream.
 */
export interface SubscriptionPosition
  extends Required<Pick<Subscription, "identity" | "startOffsets">> {
  /**
   * The effect of the new position on the offsets that the partitions have stored so far:
   * - `kept`: they still count.
   * - `superseded`: they belong to former streams, such as those of a topic that was recreated.
   * - `void`: the partitions must drop them, and refuse readers that still use them.
   */
  readonly earlier: "kept" | "superseded" | "void";
}

/** Reads the sources of one URI scheme. Refusals are thrown as `ServerError`. */
export interface SourceKind {
  readonly wayIn: CallEntryPoint;
  /**
   * A source runs on every node if it distributes its streams itself, as a consumer group does.
   * Otherwise it runs on one node.
   */
  readonly runsOn: "every-node" | "one-node";
  /** Whether records name their own target, so that the sink may have a `*`. */
  readonly namesTargets: boolean;
  /**
   * Validates a new subscription, and returns the source and options to store, with defaults filled
   * in.
   * @param format the data format version that the cluster has enabled
   */
  check(wanted: NewSubscription, format: number): Promise<CheckedSubscription>;
  /**
   * Returns the start position of a new subscription, or undefined if its first reader decides
   * that.
   */
  begin?(subscription: NewSubscription): Promise<SubscriptionPosition | undefined>;
  /**
   * Starts to read, and keeps trying until it is stopped. After a seek, the source is stopped and
   * started with the new generation; after a pause, it is stopped.
   */
  start(subscription: Subscription, intake: SourceContext): RunningSource;
  /**
   * Resolves a seek to the subscription's new position. The position covers all streams: those that
   * the seek does not move keep their offsets. The subscription is paused during the call. A source
   * that cannot seek omits this method.
   */
  seek?(
    subscription: Subscription,
    target: SeekTarget,
    progress: ProgressQueries,
  ): Promise<SubscriptionPosition>;
  /** Measures the lag while no node reads the source, such as during a pause. */
  measure?(subscription: Subscription, progress: ProgressQueries): Promise<readonly StreamStatus[]>;
}

export interface RunningSource {
  /** Returns the streams that this node is reading, from memory. */
  streams(): readonly StreamStatus[];
  /** Resolves when its connections are closed; never rejects. */
  stop(): Promise<void>;
}

export interface StreamStatus {
  /** The stream's name. For Kafka, it is the number of the topic's partition. */
  readonly stream: string;
  /** The offset of the next record to deliver, or undefined if it is unknown. */
  readonly offset: number | undefined;
  /** Number of waiting records, or undefined if it is unknown. */
  readonly lag: number | undefined;
  /** Number of records that were refused and remain in the source. */
  readonly refused?: number;
  /** The reason why the source is polled less often than usual. */
  readonly slowedBy?: string;
}

/**
 * Returns the name of a stream as users see it. If a stream's offsets can start again, as in a
 * recreated topic, the source delivers it as `name@identity`.
 */
export function displayNameOfStream(stream: string): string {
  return stream.replace(/@.*/s, "");
}

/** A record of a stream. The same offset must always mean the same record. */
export interface StreamRecord {
  /** A non-negative safe integer that increases from record to record. Gaps are allowed. */
  readonly offset: number;
  /**
   * The key, which objects and workflows require and which must be UTF-8. It is ignored if the sink
   * is a plain service.
   */
  readonly key: Uint8Array | string | undefined;
  readonly payload: Uint8Array;
  /**
   * The headers that the handler receives. A `traceparent` among them becomes the parent of the
   * call.
   */
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** Serves as the idempotency key if the record has none and its handler supports one. */
  readonly uniqueId?: string | undefined;
  /** The handler to call. Only sources with `namesTargets` set this. */
  readonly target?: { readonly service: string; readonly handler: string } | undefined;
  /** The trace parent of the call, if it is not among the headers. */
  readonly traceParent?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  readonly scope?: string | undefined;
  readonly limitKey?: string | undefined;
  /** The time at which the handler should run. Undefined means immediately. */
  readonly startMs?: number | undefined;
}

/** A record that cannot become a call. */
export interface PoisonRecord {
  readonly offset: number;
  readonly code: ErrorCode;
  readonly message: string;
}

/** The position up to which a stream has been read. */
export interface SourceStreamPosition {
  /** All records before this offset are durable, or were skipped. */
  readonly offset: number;
  /**
   * A fingerprint, of a few dozen characters, by which the source recognizes the last record before
   * `offset`.
   */
  readonly fingerprint?: string | undefined;
}

/** A stream's progress as recorded in the partitions' tables. A restore rolls it back. */
export interface StreamProgress {
  /**
   * The partitions have all records before this offset. Undefined if any partition has never seen
   * the stream.
   */
  readonly resumeOffset: number | undefined;
  /** The highest offset among the records that have become calls. */
  readonly highestOffset: number | undefined;
  /**
   * Fingerprints of source records, without duplicates. Each partition contributes the one that
   * came with its latest low watermark.
   */
  readonly fingerprints: readonly string[];
}

/** Queries the partitions for the progress of a subscription's streams. */
export interface ProgressQueries {
  standing(stream: string): Promise<StreamProgress>;
  /**
   * Returns the names of the source streams that the partitions have seen, or undefined if their
   * leaders run a Stet version too old to list them.
   */
  streams(): Promise<readonly string[] | undefined>;
  /** The data format version that the cluster has enabled. */
  format(): number;
}

/**
 * The services that the node provides to a running source. Queries to partitions retry in the same
 * way as `deliver`.
 */
export interface SourceContext extends ProgressQueries {
  /**
   * Turns records into calls, each at most once, no matter how often or from which node it is
   * delivered. Resolves with undefined when all are durable. Resolves with a `PoisonRecord` when
   * all records before the poison record are durable. Handle that record (dead letter, pause, or
   * wait and deliver it again) before you deliver later ones, since they make the partitions drop
   * it.
   *
   * Make one call at a time per stream, and skip no records. Thousands of records per call are
   * fastest. The call retries while partitions are overloaded or have no leader, and while the sink
   * is missing. It rejects only once `signal` is aborted, and the records may then be durable or
   * not.
   */
  deliver(stream: string, records: readonly StreamRecord[]): Promise<PoisonRecord | undefined>;
  /**
   * Returns the records that currently cannot become calls, so that the source can set many aside
   * in one step.
   */
  findPoison(stream: string, records: readonly StreamRecord[]): Promise<readonly PoisonRecord[]>;
  /**
   * Reports that the records before an offset are durable or were skipped, so that the partitions
   * know where the next reader resumes. A source that retains its records, such as Kafka, calls
   * this when it starts a stream and every few seconds.
   */
  reached(stream: string, position: SourceStreamPosition): void;
  /**
   * Reports the final position of a stream that the source stops reading. Unlike `reached`, it
   * notifies the partitions immediately. Never rejects.
   */
  leave(stream: string, position: SourceStreamPosition): Promise<void>;
  /**
   * Stores a new position, unless another was stored since this source started. The source then
   * restarts on all nodes.
   */
  settle(placement: SubscriptionPosition): Promise<void>;
  /** Returns whether any reachable node is reading streams of the subscription. */
  isBeingRead(): Promise<boolean>;
  /**
   * Reports the problem that blocks a stream, or the whole source if `stream` is "". An undefined
   * problem clears the report.
   */
  reportProblem(stream: string, problem: string | undefined): void;
  /** Counts a poison record that the source has set aside. */
  skipped(stream: string): void;
  /**
   * Pauses the subscription on all nodes, unless its position has changed in the meantime. Never
   * rejects.
   */
  pause(reason: string): Promise<void>;
  /** Aborted just before `stop` is called. */
  readonly signal: AbortSignal;
  readonly logger: Logger;
}
