import { setMaxListeners } from "node:events";
import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import { formatAllows } from "#core/records/formats";
import type { RecordGatePartitions } from "#runtime/submit/record-gate";
import { SourceRecordIngester } from "./feeder.ts";
import { LowWatermarkReporter } from "./low-watermarks.ts";
import { type PartitionAccess, PartitionBatchSender } from "./producer-link.ts";
import type { RecordCallBuilderOptions } from "./record-call-builder.ts";
import type {
  RunningSource,
  SourceKind,
  SourceStreamPosition,
  StreamStatus,
  Subscription,
  SubscriptionPosition,
} from "./source.ts";
import type { StoredSubscription } from "./subscription-registry.ts";

export interface StreamProblem {
  readonly stream: string;
  readonly message: string;
  readonly sinceMs: number;
}

/** The status of a subscription on a node that reads it. */
export interface SubscriptionReport {
  readonly id: string;
  readonly streams: readonly StreamStatus[];
  readonly troubles: readonly StreamProblem[];
}

export interface RunningSubscriptionOptions {
  readonly reader: RecordCallBuilderOptions;
  readonly partitions: PartitionAccess;
  readonly leaders: RecordGatePartitions;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  refreshSchema(): Promise<unknown>;
  /**
   * Pauses the subscription at its source's request. Like `settle`, it does nothing if the stored
   * position no longer matches that of `subscription`.
   */
  halt(subscription: Subscription, reason: string): Promise<Subscription>;
  settle(subscription: Subscription, placement: SubscriptionPosition): Promise<void>;
  isBeingRead(id: string): Promise<boolean>;
  /** Counts records that became calls, or were set aside. */
  count(
    subscription: Subscription,
    stream: string,
    outcome: "called" | "skipped",
    count: number,
  ): void;
}

/**
 * Runs one subscription on this node. It starts the source, connects it to a `SourceRecordIngester`
 * and to the low watermarks, and collects its problems.
 */
export class RunningSubscription {
  readonly subscription: StoredSubscription;
  readonly #clock: Clock;
  readonly #stopping = new AbortController();
  readonly #source: RunningSource | undefined;
  /**
   * The current problems by stream: those that the source reports, and those of delivery to the
   * partitions.
   */
  readonly #problems = {
    source: new Map<string, StreamProblem>(),
    feed: new Map<string, StreamProblem>(),
  };

  /** @param subscription with its secrets decrypted */
  constructor(
    subscription: StoredSubscription,
    kind: SourceKind,
    options: RunningSubscriptionOptions,
  ) {
    this.subscription = subscription;
    this.#clock = options.clock;
    const { signal } = this.#stopping;
    // Lift the listener limit: each source stream adds an abort listener while it delivers.
    setMaxListeners(0, signal);
    const logger = options.logger.child({ subscription: subscription.id });
    const feeder = new SourceRecordIngester(subscription, {
      ...options,
      wayIn: kind.wayIn,
      signal,
      onTaken: (stream, count) => options.count(subscription, stream, "called", count),
      onProblem: (stream, problem) => this.#note(this.#problems.feed, stream, problem),
    });
    const link = new PartitionBatchSender(subscription, options.partitions);
    const watermarks = new LowWatermarkReporter({
      clock: options.clock,
      signal,
      setLowWatermark: link.setLowWatermark.bind(link),
    });
    const storable = (position: SourceStreamPosition): SourceStreamPosition =>
      formatAllows(link.format(), "landmarks") ? position : { offset: position.offset };
    const reportProblem = (stream: string, problem: string | undefined): void =>
      this.#note(this.#problems.source, stream, problem);
    try {
      this.#source = kind.start(subscription, {
        deliver: (stream, records) => feeder.deliver(stream, records),
        findPoison: (stream, records) => feeder.findPoison(stream, records),
        standing: (stream) => feeder.standing(stream),
        streams: () => feeder.streams(),
        format: () => link.format(),
        reached: (stream, position) => watermarks.reached(stream, storable(position)),
        leave: (stream, position) => watermarks.leave(stream, storable(position)),
        settle: (placement) => options.settle(subscription, placement),
        isBeingRead: () => options.isBeingRead(subscription.id),
        reportProblem,
        skipped: (stream) => options.count(subscription, stream, "skipped", 1),
        async pause(reason) {
          try {
            const { pauseReason } = await options.halt(subscription, reason);
            if (pauseReason === reason) logger.warn("The subscription has paused", { reason });
          } catch (error) {
            logger.warn("A subscription cannot be paused", { reason, error });
          }
        },
        signal,
        logger,
      });
    } catch (error) {
      reportProblem("", (error as Error).message);
    }
  }

  report(): SubscriptionReport {
    const { source, feed } = this.#problems;
    const streams = this.#source?.streams() ?? [];
    return { id: this.subscription.id, streams, troubles: [...source.values(), ...feed.values()] };
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#source?.stop();
  }

  #note(problems: Map<string, StreamProblem>, stream: string, message: string | undefined): void {
    if (message === undefined) {
      problems.delete(stream);
      return;
    }
    const sinceMs = problems.get(stream)?.sinceMs ?? this.#clock.nowMs();
    problems.set(stream, { stream, message, sinceMs });
  }
}
