import type { Intake, StreamStatus } from "#subscriptions/source";
import { nameOf, type Topic } from "../client/brokers.ts";
import { describeFailure } from "../client/failure.ts";
import { type Fetched, fetchRecords } from "../client/fetch-records.ts";
import { EARLIEST, LATEST } from "../client/offsets.ts";
import { numberOf } from "../properties.ts";
import { Delivery } from "./delivery.ts";
import { type Link, offsetsAt, readsUncommitted } from "./positions.ts";

/** No fetch starts while more than this waits to become durable. */
const HELD_BYTES_MAX = 16 * 1024 * 1024;
/** What a record takes in memory beside its contents. */
const RECORD_BYTES = 512;
const IDLE_WAIT_MS = 500;
/** While others are handed over: they can only be fetched again when this fetch has ended. */
const BUSY_WAIT_MS = 20;
const RETRY_DELAY_MS = { first: 250, max: 10_000 };
/** A change of leaders is no trouble yet. */
const QUIET_FAILURES = 3;

interface Cursor {
  readonly partition: number;
  /** Everything before it is durable. */
  offset: number;
  end: number | undefined;
  /** It is being fetched or handed over, or waits after a failure. */
  isTaken: boolean;
  failures: number;
  timer?: NodeJS.Timeout;
}

export interface TopicReaderOptions {
  readonly link: Link;
  readonly intake: Intake;
  readonly topic: Topic;
  readonly positions: ReadonlyMap<number, number>;
  /** The deliveries under way by partition, also those of earlier readers; they never reject. */
  readonly deliveries: Map<number, Promise<void>>;
}

/** Reads one assignment: one fetch at a time per broker, and one delivery per partition. */
export class TopicReader {
  /** A fetch has failed, so the leaders may be others by now. */
  isStale = false;
  readonly #options: TopicReaderOptions;
  readonly #delivery: Delivery;
  /** Those that got records last come last, so that all get their turn in a full answer. */
  readonly #cursors = new Map<number, Cursor>();
  readonly #fetching = new Set<string>();
  #topic: Topic;
  #heldBytes = 0;
  #isStopped = false;

  constructor(options: TopicReaderOptions) {
    this.#options = options;
    this.#topic = options.topic;
    this.#delivery = new Delivery(options.link, options.intake);
    for (const [partition, offset] of options.positions) {
      const cursor = { partition, offset, end: undefined, isTaken: true, failures: 0 };
      this.#cursors.set(partition, cursor);
    }
  }

  start(): void {
    for (const cursor of this.#cursors.values()) {
      const earlier = this.#options.deliveries.get(cursor.partition);
      void Promise.resolve(earlier).then(() => this.#release(cursor));
    }
  }

  /** Starts nothing more; resolves when the deliveries under way have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const { partition, timer } of this.#cursors.values()) {
      clearTimeout(timer);
      this.#options.intake.trouble(String(partition), undefined);
    }
    await Promise.all(this.#options.deliveries.values());
  }

  offsets(): Map<number, number> {
    return new Map([...this.#cursors].map(([partition, { offset }]) => [partition, offset]));
  }

  streams(): StreamStatus[] {
    const cursors = [...this.#cursors.values()].sort((a, b) => a.partition - b.partition);
    return cursors.map(({ partition, offset, end }) => {
      const lag = end === undefined ? undefined : Math.max(0, end - offset);
      return { stream: String(partition), offset, lag };
    });
  }

  /** Takes the present leaders, and measures the lag of partitions that are not fetched now. */
  refresh(topic: Topic): void {
    this.#topic = topic;
    this.isStale = false;
    const behind = [...this.#cursors.values()].filter(({ offset, end }) => offset !== end);
    const partitions = behind.map(({ partition }) => partition);
    offsetsAt(this.#options.link, topic, LATEST, partitions).then(
      (ends) => {
        for (const cursor of behind) cursor.end = ends.get(cursor.partition) ?? cursor.end;
      },
      // The next fetch reports what is wrong.
      () => undefined,
    );
  }

  #release(cursor: Cursor): void {
    cursor.isTaken = false;
    // Together with others that become free now.
    queueMicrotask(() => this.#fetchWhatIsFree());
  }

  #fetchWhatIsFree(): void {
    if (this.#isStopped || this.#heldBytes > HELD_BYTES_MAX) return;
    const free = [...this.#cursors.values()].filter(({ isTaken }) => !isTaken);
    const byLeader = Map.groupBy(free, ({ partition }) => {
      const leader = this.#topic.leaders[partition];
      return leader === undefined ? "" : nameOf(leader);
    });
    for (const [leader, cursors] of byLeader) {
      if (!this.#fetching.has(leader)) void this.#fetch(leader, cursors);
    }
  }

  async #fetch(leader: string, cursors: readonly Cursor[]): Promise<void> {
    const { link } = this.#options;
    this.#fetching.add(leader);
    for (const cursor of cursors) cursor.isTaken = true;
    const answer = await fetchRecords(link.brokers, this.#topic, {
      positions: cursors,
      waitMs: this.#heldBytes > 0 ? BUSY_WAIT_MS : IDLE_WAIT_MS,
      partitionBytes: numberOf(link.properties, "max.partition.fetch.bytes"),
      readsUncommitted: readsUncommitted(link),
    }).catch(describeFailure);
    this.#fetching.delete(leader);
    if (this.#isStopped) return;
    const parts = new Map(typeof answer === "string" ? [] : answer.map((it) => [it.partition, it]));
    for (const cursor of cursors) {
      const fetched = parts.get(cursor.partition);
      if (typeof answer === "string") this.#fail(cursor, answer);
      // A broker that throttles us answers for no partition.
      else if (fetched === undefined) this.#retryLater(cursor, IDLE_WAIT_MS);
      else if (fetched.error === undefined) this.#take(cursor, fetched);
      else if (fetched.error === "OFFSET_OUT_OF_RANGE") void this.#findRange(cursor);
      else this.#fail(cursor, `The broker answers ${fetched.error}`);
    }
    this.#fetchWhatIsFree();
  }

  #take(cursor: Cursor, { records, nextOffset, endOffset }: Fetched): void {
    const { partition } = cursor;
    cursor.end = endOffset;
    if (records.length === 0) {
      this.#succeed(cursor, nextOffset);
      return;
    }
    this.#cursors.delete(partition);
    this.#cursors.set(partition, cursor);
    const bytes = records.reduce(
      (sum, { key, value }) => sum + RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0),
      0,
    );
    this.#heldBytes += bytes;
    const onProgress = (offset: number) => {
      cursor.offset = offset;
    };
    const delivered = this.#delivery
      .deliver({ topic: this.#topic, partition }, records, onProgress)
      .catch((error: unknown) => ({ offset: cursor.offset, problem: describeFailure(error) }))
      .then((obstacle) => {
        this.#heldBytes -= bytes;
        if (obstacle === undefined) return this.#succeed(cursor, nextOffset);
        // Its records are fetched again later, and take no memory meanwhile.
        cursor.offset = obstacle.offset;
        cursor.failures = Math.max(cursor.failures, QUIET_FAILURES);
        this.#fail(cursor, obstacle.problem);
        return this.#fetchWhatIsFree();
      });
    this.#options.deliveries.set(partition, delivered);
  }

  #succeed(cursor: Cursor, offset: number): void {
    cursor.offset = offset;
    if (cursor.failures > 0) this.#options.intake.trouble(String(cursor.partition), undefined);
    cursor.failures = 0;
    this.#release(cursor);
  }

  #fail(cursor: Cursor, problem: string): void {
    if (this.#isStopped) return;
    this.isStale = true;
    const delayMs = Math.min(RETRY_DELAY_MS.first * 2 ** cursor.failures, RETRY_DELAY_MS.max);
    cursor.failures += 1;
    const { intake } = this.#options;
    if (cursor.failures > QUIET_FAILURES) intake.trouble(String(cursor.partition), problem);
    this.#retryLater(cursor, delayMs);
  }

  #retryLater(cursor: Cursor, delayMs: number): void {
    cursor.timer = setTimeout(() => this.#release(cursor), delayMs);
  }

  /** The partition does not have the offset: retention has deleted it, or the log was cut back. */
  async #findRange(cursor: Cursor): Promise<void> {
    const { link, intake } = this.#options;
    const { partition, offset } = cursor;
    const ask = async (at: number) => {
      const question = { ...link, properties: { "isolation.level": "read_uncommitted" } };
      return (await offsetsAt(question, this.#topic, at, [partition])).get(partition) ?? offset;
    };
    try {
      const [first, end] = [await ask(EARLIEST), await ask(LATEST)];
      const isSameTopic = (await link.brokers.describe(this.#topic.name)).id === this.#topic.id;
      if (isSameTopic && offset < first) {
        const fields = { topic: this.#topic.name, partition, from: offset, to: first };
        intake.logger.warn("Kafka has deleted records before they were read", fields);
        return this.#succeed(cursor, first);
      }
      const problem =
        `Partition ${partition} ends at offset ${end}, but was read up to ${offset}: Kafka has ` +
        "lost records, and will use their offsets again. Seek to where reading should go on";
      // New records with those offsets would be dropped as duplicates.
      if (isSameTopic && offset > end && !this.#isStopped) await intake.pause(problem);
      this.#fail(cursor, problem);
    } catch (error) {
      this.#fail(cursor, describeFailure(error));
    }
  }
}
