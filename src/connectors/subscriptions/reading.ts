import { setMaxListeners } from "node:events";
import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import { allows } from "#core/records/formats";
import type { GatePartitions } from "#runtime/submit/record-gate";
import { Feeder } from "./feeder.ts";
import { Floors } from "./floors.ts";
import { type Partitions, ProducerLink } from "./producer-link.ts";
import type { ReaderOptions } from "./record-reader.ts";
import type {
  Place,
  Placement,
  RunningSource,
  SourceKind,
  StreamStatus,
  Subscription,
} from "./source.ts";
import type { StoredSubscription } from "./subscription-registry.ts";

export interface Trouble {
  readonly stream: string;
  readonly message: string;
  readonly sinceMs: number;
}

/** The status of a subscription on a node that reads it. */
export interface ReadingReport {
  readonly id: string;
  readonly streams: readonly StreamStatus[];
  readonly troubles: readonly Trouble[];
}

export interface ReadingOptions {
  readonly reader: ReaderOptions;
  readonly partitions: Partitions;
  readonly leaders: GatePartitions;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  refreshSchema(): Promise<unknown>;
  /**
   * Pauses the subscription. Both `halt` and `settle` do nothing if its position has changed since
   * it was read.
   */
  halt(subscription: Subscription, reason: string): Promise<Subscription>;
  settle(subscription: Subscription, placement: Placement): Promise<void>;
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
 * Runs one subscription on this node. It starts the source, connects it to a `Feeder` and to the
 * low watermarks, and collects its problems.
 */
export class Reading {
  readonly subscription: StoredSubscription;
  readonly #clock: Clock;
  readonly #stopping = new AbortController();
  readonly #source: RunningSource | undefined;
  /**
   * The current problems by stream: those that the source reports, and those of delivery to the
   * partitions.
   */
  readonly #troubles = { source: new Map<string, Trouble>(), feed: new Map<string, Trouble>() };

  /** @param subscription with its secrets decrypted */
  constructor(subscription: StoredSubscription, kind: SourceKind, options: ReadingOptions) {
    this.subscription = subscription;
    this.#clock = options.clock;
    const { signal } = this.#stopping;
    // Each stream adds a listener while it delivers.
    setMaxListeners(0, signal);
    const logger = options.logger.child({ subscription: subscription.id });
    const feeder = new Feeder(subscription, {
      ...options,
      wayIn: kind.wayIn,
      signal,
      onTaken: (stream, count) => options.count(subscription, stream, "called", count),
      onTrouble: (stream, problem) => this.#note(this.#troubles.feed, stream, problem),
    });
    const link = new ProducerLink(subscription, options.partitions);
    const floors = new Floors({ clock: options.clock, signal, setFloor: link.setFloor.bind(link) });
    const storable = (place: Place): Place =>
      allows(link.format(), "landmarks") ? place : { offset: place.offset };
    const trouble = (stream: string, problem: string | undefined): void =>
      this.#note(this.#troubles.source, stream, problem);
    try {
      this.#source = kind.start(subscription, {
        deliver: (stream, records) => feeder.deliver(stream, records),
        findPoison: (stream, records) => feeder.findPoison(stream, records),
        standing: (stream) => feeder.standing(stream),
        streams: () => feeder.streams(),
        format: () => link.format(),
        reached: (stream, place) => floors.reached(stream, storable(place)),
        leave: (stream, place) => floors.leave(stream, storable(place)),
        settle: (placement) => options.settle(subscription, placement),
        isBeingRead: () => options.isBeingRead(subscription.id),
        trouble,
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
      trouble("", (error as Error).message);
    }
  }

  report(): ReadingReport {
    const { source, feed } = this.#troubles;
    const streams = this.#source?.streams() ?? [];
    return { id: this.subscription.id, streams, troubles: [...source.values(), ...feed.values()] };
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#source?.stop();
  }

  #note(troubles: Map<string, Trouble>, stream: string, message: string | undefined): void {
    if (message === undefined) {
      troubles.delete(stream);
      return;
    }
    const sinceMs = troubles.get(stream)?.sinceMs ?? this.#clock.nowMs();
    troubles.set(stream, { stream, message, sinceMs });
  }
}
