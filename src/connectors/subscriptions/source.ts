/** What a kind of source, such as Kafka, does for subscriptions, and what it gets from the node. */
import type { Logger } from "#base/logger";
import type { GuardedOptions } from "#base/secret-options";
import type { ErrorCode } from "#core/errors/index";
import type { ServiceType } from "#core/model/index";
import type { WayIn } from "#runtime/calls/ways-in";

export type Options = Readonly<Record<string, string>>;

/** A subscription as the registry keeps it. */
export interface Subscription {
  /** `sub_…` */
  readonly id: string;
  /** A URI whose scheme names the kind, such as `kafka://cluster/topic`. Holds no secret. */
  readonly source: string;
  /** `service://Service/handler`; with `*` for either name if records name their own target. */
  readonly sink: string;
  /** Of the sink when the subscription was made or last sought; undefined if the sink has a `*`. */
  readonly sinkType: ServiceType | undefined;
  /** A kind of source reveals their secrets where it connects. */
  readonly options: GuardedOptions;
  /** Starts at 1. Rises with each seek, and when the source or the consumer group is another. */
  readonly generation: number;
  /** Where streams start of which the partitions know nothing yet. */
  readonly startOffsets: Readonly<Record<string, number>>;
  /** What the offsets belong to, in the terms of its kind; undefined until the source answers. */
  readonly identity?: Options;
  readonly isPaused: boolean;
  /** Why it was paused, if its source paused it. */
  readonly pauseReason: string | undefined;
  readonly createdAtMs: number;
  /** The fingerprint of this cluster, if it has the subscription from a restore. */
  readonly restoredIn?: string;
}

/** A subscription that is asked for. */
export type NewSubscription = Pick<Subscription, "id" | "source" | "sink" | "options">;

/** What is stored of a new subscription. */
export interface Checked extends Pick<Subscription, "source" | "options"> {
  /** For the user who asked for it; not stored. */
  readonly notes?: readonly string[] | undefined;
}

/** Where a seek goes. */
export interface SeekTarget {
  readonly to:
    | "earliest"
    | "latest"
    | "group"
    | { readonly offset: number }
    | { readonly timeMs: number };
  /** The only stream to move, or `unknown` for those whose place is; undefined for all. */
  readonly stream: string | undefined;
}

/** Where a subscription stands in its source. */
export interface Placement extends Required<Pick<Subscription, "identity" | "startOffsets">> {
  /**
   * What becomes of the offsets so far. `kept`: they still count. `superseded`: the source has new
   * streams. `void`: the partitions have to forget them, and to refuse readers that still use them.
   */
  readonly earlier: "kept" | "superseded" | "void";
}

/** Reads the sources of one URI scheme. Refusals are thrown as `ServerError`. */
export interface SourceKind {
  readonly wayIn: WayIn;
  /** On all nodes if the source shares out its streams, as a consumer group does; else on one. */
  readonly runsOn: "every-node" | "one-node";
  /** Whether records name their own target, so that the sink may have a `*`. */
  readonly namesTargets: boolean;
  /**
   * Checks a new subscription, and returns what is stored of it, with its options filled in.
   *
   * @param format of the cluster
   */
  check(wanted: NewSubscription, format: number): Promise<Checked>;
  /** Where a subscription starts that is being created; undefined if its first reader decides. */
  begin?(subscription: NewSubscription): Promise<Placement | undefined>;
  /**
   * Starts to read, and keeps trying until it is stopped. After a seek, the source is stopped and
   * started with the new generation; after a pause, it is stopped.
   */
  start(subscription: Subscription, intake: Intake): RunningSource;
  /**
   * The place of the next generation, with all streams: those that the seek does not move start
   * where they are. The subscription is paused meanwhile. Left out if it cannot seek.
   */
  seek?(subscription: Subscription, target: SeekTarget, progress: Progress): Promise<Placement>;
  /** The lag while no node reads, as during a pause. */
  measure?(subscription: Subscription, progress: Progress): Promise<readonly StreamStatus[]>;
}

export interface RunningSource {
  /** The streams that this node reads at present; answers from memory. */
  streams(): readonly StreamStatus[];
  /** Resolves when its connections are closed; never rejects. */
  stop(): Promise<void>;
}

export interface StreamStatus {
  /** For Kafka, the number of the topic's partition. */
  readonly stream: string;
  /** Of the next record to hand over; undefined if unknown. */
  readonly offset: number | undefined;
  /** Records that wait; undefined if unknown. */
  readonly lag: number | undefined;
  /** Records that were refused and are kept in the source. */
  readonly refused?: number;
  /** Why the source is read less often than usual. */
  readonly slowedBy?: string;
}

/**
 * What people call a stream. If its offsets can start again, as in a topic that is created anew,
 * a source delivers it as `name@identity`.
 */
export function nameOfStream(stream: string): string {
  return stream.replace(/@.*/s, "");
}

/** A record of a stream. The same offset must always mean the same record. */
export interface StreamRecord {
  /** A safe integer from 0 that rises from record to record; gaps are fine. */
  readonly offset: number;
  /** Ignored if the sink is a plain service. Objects and workflows need one, in UTF-8. */
  readonly key: Uint8Array | string | undefined;
  readonly payload: Uint8Array;
  /** What the handler gets to see. A `traceparent` among them becomes the parent of the call. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** Serves as idempotency key where the record has none and its handler takes one. */
  readonly uniqueId?: string | undefined;
  /** Only for kinds that name targets. */
  readonly target?: { readonly service: string; readonly handler: string } | undefined;
  /** The parent of the call, if it is not among the headers. */
  readonly traceParent?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  readonly scope?: string | undefined;
  readonly limitKey?: string | undefined;
  /** When the handler is to run; undefined: at once. */
  readonly startMs?: number | undefined;
}

/** A record that cannot become a call. */
export interface Poison {
  readonly offset: number;
  readonly code: ErrorCode;
  readonly message: string;
}

/** How far a stream is read. */
export interface Place {
  /** The records before it are durable, or not to be read. */
  readonly offset: number;
  /** By what the source recognizes the last of them; a few dozen characters. */
  readonly landmark?: string | undefined;
}

/** What the partitions know of a stream, by their own tables. A restore sets it back. */
export interface Standing {
  /** They have all records before it; undefined if one of them has never heard of the stream. */
  readonly resumeOffset: number | undefined;
  /** Of the records that have become calls. */
  readonly highestOffset: number | undefined;
  /** Of the last place that each has heard of. */
  readonly landmarks: readonly string[];
}

/** What the partitions know of the streams of a subscription. */
export interface Progress {
  standing(stream: string): Promise<Standing>;
  /** The streams that they have heard of; undefined while no leader is of a build that tells. */
  streams(): Promise<readonly string[] | undefined>;
  /** The format of the cluster. */
  format(): number;
}

/** What the node offers to a running source. Questions to partitions wait as `deliver` does. */
export interface Intake extends Progress {
  /**
   * Turns records into calls, each at most once however often and by whomever it is handed over.
   * Resolves with undefined when all are durable. Resolves with a `Poison` when all before that
   * record are durable: deal with it (dead letter, pause, or wait and hand it over again) before
   * you hand over those behind it, since they make the partitions drop it.
   *
   * One call at a time per stream, without leaving out records; thousands at once are fastest.
   * Retries while partitions are overloaded or without a leader, and while the sink is missing.
   * Rejects only once `signal` is aborted; the records may then be durable or not.
   */
  deliver(stream: string, records: readonly StreamRecord[]): Promise<Poison | undefined>;
  /** Those of the records that cannot become calls at present, to set many aside at once. */
  findPoison(stream: string, records: readonly StreamRecord[]): Promise<readonly Poison[]>;
  /**
   * Says that the records before an offset are durable, or not to be read. A source that keeps its
   * records says so when it starts a stream and every few seconds, for `standing`.
   */
  reached(stream: string, place: Place): void;
  /** As `reached`, for a stream that the source lets go of; tells at once, and never rejects. */
  leave(stream: string, place: Place): Promise<void>;
  /** Stores a place, unless another was stored since the start. All sources then start again. */
  settle(placement: Placement): Promise<void>;
  /** Whether any node that answers reads streams of the subscription. */
  isBeingRead(): Promise<boolean>;
  /** Says what keeps a stream, or with "" the whole source, from going on; undefined when over. */
  trouble(stream: string, problem: string | undefined): void;
  /** Counts a poison record that the source has set aside. */
  skipped(stream: string): void;
  /** Pauses it on all nodes, unless it has another place by now; never rejects. */
  pause(reason: string): Promise<void>;
  /** Aborted just before `stop` is called. */
  readonly signal: AbortSignal;
  readonly logger: Logger;
}
