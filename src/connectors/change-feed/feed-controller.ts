/**
 * The change feed's background jobs on a partition's leader: settings, retention, Kafka and the
 * nightly export.
 */

import { sleep } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { KafkaSender } from "#connectors/kafka/index";
import type { Conditions } from "#core/conditions/condition-table";
import { hasCode } from "#core/errors/index";
import type { ChangeLogHead } from "#core/state-machine/index";
import { type ExportTask, isExportUrgent, lastExportDueMs } from "./export-files.ts";
import { type FeedPartitions, untrackedChangeSinks } from "./feed-partitions.ts";
import { destinationStatus, type FeedMetrics, storedChangeBytes } from "./feed-status.ts";
import { publishPageToKafka } from "./publish-to-kafka.ts";
import { changeSinkNames, type FeedSettings, type FeedSettingsDocument } from "./settings.ts";

const TICK_MS = 1_000;
/** Delay before a failed job is retried. An export reads a whole file again, so it waits longer. */
const RETRY_MS = { settings: 1_000, kafka: 2_000, export: 30_000 } as const;

type Job = keyof typeof RETRY_MS;

export interface FeedControllerOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly conditions: Conditions;
  readonly metrics: FeedMetrics;
  readonly producer: KafkaSender;
  /** A drill sends nothing, since its destinations are production's. */
  readonly isDrill: boolean;
  /** No job runs while a restored cluster is paused. */
  isPaused(): boolean;
}

/** The part of `ChangeFeed` that the controller uses. */
interface ControlledFeed {
  readonly partitions: FeedPartitions;
  readonly closing: AbortSignal;
  readonly document: FeedSettingsDocument;
  converge(partitionId: number): Promise<void>;
  /** Writes the next file. Returns false if nothing is left. */
  exportNext(partitionId: number, until: ExportTask["until"]): Promise<boolean>;
}

/** Checks the partitions that this node leads once a second, and starts the jobs that are due. */
export class FeedController {
  readonly #options: FeedControllerOptions;
  readonly #feed: ControlledFeed;
  /** The running jobs, each as its kind and partition id, such as "kafka 3". */
  readonly #running = new Set<string>();
  readonly #failures = new Map<string, { job: Job; partition: number; detail: string }>();
  /** By partition: the destination and due time of its last nightly export. */
  readonly #exported = new Map<number, string>();

  constructor(options: FeedControllerOptions, feed: ControlledFeed) {
    this.#options = options;
    this.#feed = feed;
  }

  /** Runs until the feed is closed. */
  async run(): Promise<void> {
    const { closing, partitions } = this.#feed;
    while (!closing.aborted) {
      const led = partitions.led();
      if (!this.#options.isPaused()) for (const [id, head] of led) this.#startDueJobs(id, head);
      this.#report(led.flatMap(([, head]) => head ?? []));
      await sleep(this.#options.scheduler, TICK_MS, closing);
    }
  }

  #startDueJobs(id: number, head: ChangeLogHead | undefined): void {
    const { revision, settings } = this.#feed.document;
    if (revision === 0) return;
    const keepFromMs = this.#options.clock.nowMs() - (settings?.retentionMs ?? 0);
    const hasOld = (head?.segments[0]?.endMs ?? keepFromMs) < keepFromMs;
    const hasNewSink = head && settings && untrackedChangeSinks(head, settings).length > 0;
    if (head?.revision !== revision || hasOld || hasNewSink) {
      void this.#start("settings", id, () => this.#feed.converge(id));
    }
    if (head?.revision !== revision || settings === undefined || this.#options.isDrill) return;
    if (settings.kafka) void this.#start("kafka", id, () => this.#publish(id, settings));
    if (settings.export) this.#exportIfDue(id, head, settings.export);
  }

  async #publish(id: number, settings: FeedSettings): Promise<void> {
    const { producer, metrics } = this.#options;
    const { feedId, kafka: to } = settings;
    const { kafka: sinkName } = changeSinkNames(settings);
    if (to === undefined || sinkName === undefined) return;
    const publication = { partitions: this.#feed.partitions, producer, feedId, sinkName, to };
    while (this.#mayWork(id) && this.#feed.document.settings === settings) {
      metrics.delivered.with("kafka").add(await publishPageToKafka(id, publication));
      this.#failures.delete(`kafka ${id}`);
    }
  }

  #exportIfDue(
    id: number,
    head: ChangeLogHead,
    { destination, at }: NonNullable<FeedSettings["export"]>,
  ): void {
    const nowMs = this.#options.clock.nowMs();
    const dueMs = lastExportDueMs(at, nowMs);
    const night = `${destination} ${dueMs}`;
    const isEarly = isExportUrgent(head, destination, nowMs);
    const isUnfinished = head.sinks.some((sink) => sink.name === destination && sink.plannedUpTo);
    if (!isEarly && !isUnfinished && this.#exported.get(id) === night) return;
    const until = { number: Number.POSITIVE_INFINITY, timeMs: isEarly ? nowMs : dueMs };
    void this.#start("export", id, async () => {
      while (this.#mayWork(id)) {
        if (await this.#feed.exportNext(id, until)) continue;
        this.#exported.set(id, night);
        return;
      }
    });
  }

  #mayWork(id: number): boolean {
    return !this.#feed.closing.aborted && this.#feed.partitions.leads(id);
  }

  /** Runs a job, unless it is already running or is waiting to be retried. */
  async #start(job: Job, partition: number, work: () => Promise<void>): Promise<void> {
    const name = `${job} ${partition}`;
    if (this.#running.has(name)) return;
    this.#running.add(name);
    try {
      await work();
      this.#failures.delete(name);
    } catch (error) {
      this.#options.logger.debug("A job of the change feed has failed", { job, partition, error });
      const advice = hasCode(error, "CURSOR_EXPIRED") ? '; see "stet change-feed skip-lost"' : "";
      this.#failures.set(name, {
        job,
        partition,
        detail: `${job}: ${(error as Error).message}${advice}`,
      });
      await sleep(this.#options.scheduler, RETRY_MS[job], this.#feed.closing);
    }
    this.#running.delete(name);
  }

  #report(heads: readonly ChangeLogHead[]): void {
    const { conditions, metrics } = this.#options;
    const { settings } = this.#feed.document;
    const names = settings && changeSinkNames(settings);
    for (const [name, { job, partition }] of this.#failures) {
      const isWanted = job !== "settings" && names?.[job] !== undefined;
      if (!isWanted || !this.#mayWork(partition)) this.#failures.delete(name);
    }
    const findings = [...this.#failures.values()].map(({ partition, detail }) => ({
      partition,
      detail,
    }));
    conditions.replace("CHANGE_FEED_STALLED", findings);
    metrics.bytes.set(storedChangeBytes(heads));
    for (const job of ["kafka", "export"] as const) {
      const name = names?.[job];
      metrics.waiting
        .with(job)
        .set(name === undefined ? 0 : destinationStatus(heads, name).waiting);
    }
  }
}
