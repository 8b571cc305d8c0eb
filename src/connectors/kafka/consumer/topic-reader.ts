import { backoffMs } from "#async/backoff";
import type { ScheduledCall } from "#base/clock";
import type {
  SourceContext,
  SourceStreamPosition,
  StreamStatus,
} from "#connectors/subscriptions/source";
import {
  type BatchReader,
  type KafkaRecord,
  UnreadableBatchError,
} from "../client/batch-reader.ts";
import type { TopicMetadata } from "../client/brokers.ts";
import { describeKafkaFailure } from "../client/failure.ts";
import type { FetchedPartition } from "../client/fetch-records.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../client/offsets.ts";
import { formatBrokerAddress } from "../client/wire.ts";
import { BatchUnpacker } from "./batch-unpacker.ts";
import { RecordDeliverer } from "./delivery.ts";
import {
  encodeRecordFingerprint,
  fingerprintOf,
  matchesFingerprint,
  type RecordFingerprint,
} from "./fingerprint.ts";
import type { PartitionStart } from "./positions.ts";
import { fetchAtOffsets, offsetsAtTime, type SubscriptionClient } from "./subscription-client.ts";

/**
 * No fetch starts while more than this many fetched (compressed) bytes are waiting to become
 * durable.
 */
const HELD_BYTES_MAX = 16 * 1024 * 1024;
const IDLE_WAIT_MS = 500;
/**
 * The maximum wait of a fetch while Stet is delivering records of other Kafka partitions. It is
 * short because their next fetch has to wait for this one.
 */
const BUSY_WAIT_MS = 20;
const BACKOFF = { firstMs: 250, maxMs: 10_000 };
/** Number of consecutive failures that are not reported, since the leader may just be changing. */
const QUIET_FAILURES = 3;

interface Cursor {
  readonly partition: number;
  /** The next offset to deliver. All records before it are durable. */
  offset: number;
  /** The fingerprint of the last record before `offset`. */
  last: RecordFingerprint | undefined;
  /**
   * The fingerprint of a record that was read earlier and has yet to be verified. If Kafka still
   * has a record at that offset, the two must match.
   */
  expected: RecordFingerprint | undefined;
  /**
   * Offsets of already read records that are fetched again before reading continues. They serve to
   * verify the fingerprint `expected` and to compute the fingerprint `last`.
   */
  probes: number[];
  end: number | undefined;
  /** True while the partition is being fetched or delivered, or is waiting for a retry. */
  isTaken: boolean;
  failures: number;
  timer?: ScheduledCall;
}

export interface TopicReaderOptions {
  readonly link: SubscriptionClient;
  readonly intake: SourceContext;
  readonly topic: TopicMetadata;
  readonly positions: ReadonlyMap<number, PartitionStart>;
  /**
   * The deliveries in progress by partition, including those of earlier readers. They never reject.
   */
  readonly deliveries: Map<number, Promise<void>>;
}

/**
 * Reads the partitions of one assignment, with at most one fetch per broker and one delivery per
 * partition in flight.
 *
 * At the start and after each failure, it first fetches the last record that was read (a probe) and
 * compares its fingerprint. A mismatch means that Kafka has lost records and reuses their offsets.
 * The reader then pauses the subscription, because the new records would be dropped as duplicates.
 */
export class TopicReader {
  /** True after a failed fetch, which suggests that the partitions' leaders have changed. */
  isStale = false;
  readonly #options: TopicReaderOptions;
  readonly #delivery: RecordDeliverer;
  readonly #unpacking: BatchUnpacker;
  /**
   * The read cursor of each partition. Those that received records most recently come last, so that
   * none starves when responses are full.
   */
  readonly #cursors = new Map<number, Cursor>();
  readonly #fetching = new Set<string>();
  #topic: TopicMetadata;
  #heldBytes = 0;
  #isStopped = false;

  constructor(options: TopicReaderOptions) {
    this.#options = options;
    this.#topic = options.topic;
    this.#delivery = new RecordDeliverer(options.link, options.intake);
    this.#unpacking = new BatchUnpacker(options.link.brokers.world.scheduler);
    for (const [partition, { offset, fingerprint, isAtFingerprint }] of options.positions) {
      const last = isAtFingerprint === true ? fingerprint : undefined;
      // To fingerprint the last record before `offset`, try the two preceding offsets: the nearer
      // one may be a transaction marker.
      const before = last ? [] : [offset - 1, offset - 2].filter((each) => each >= 0);
      const probes = [...(fingerprint ? [fingerprint.offset] : []), ...before];
      this.#cursors.set(partition, {
        partition,
        offset,
        last,
        expected: fingerprint,
        probes,
        end: undefined,
        isTaken: true,
        failures: 0,
      });
    }
  }

  start(): void {
    for (const cursor of this.#cursors.values()) {
      const earlier = this.#options.deliveries.get(cursor.partition);
      void Promise.resolve(earlier).then(() => this.#release(cursor));
    }
  }

  /** Stops fetching, and resolves when the deliveries in progress have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const { partition, timer } of this.#cursors.values()) {
      timer?.cancel();
      this.#options.intake.reportProblem(String(partition), undefined);
    }
    await Promise.all(this.#options.deliveries.values());
  }

  offsets(): Map<number, number> {
    return new Map([...this.#cursors].map(([partition, { offset }]) => [partition, offset]));
  }

  /**
   * Returns the read position of each Kafka partition. Omits partitions whose stored fingerprint
   * has yet to be checked against Kafka, since reporting a position would overwrite it.
   */
  positions(): Map<number, SourceStreamPosition> {
    const checked = [...this.#cursors.values()].filter(
      ({ expected, last }) => expected === undefined || expected === last,
    );
    return new Map(
      checked.map(({ partition, offset, last }) => {
        return [partition, { offset, fingerprint: last && encodeRecordFingerprint(last) }];
      }),
    );
  }

  streams(): StreamStatus[] {
    const cursors = [...this.#cursors.values()].sort((a, b) => a.partition - b.partition);
    return cursors.map(({ partition, offset, end }) => {
      const lag = end === undefined ? undefined : Math.max(0, end - offset);
      return { stream: String(partition), offset, lag };
    });
  }

  /**
   * Updates the leaders, and refreshes the end offsets of partitions that are behind, for their
   * lag.
   */
  refresh(topic: TopicMetadata): void {
    this.#topic = topic;
    this.isStale = false;
    const behind = [...this.#cursors.values()].filter(({ offset, end }) => offset !== end);
    const partitions = behind.map(({ partition }) => partition);
    offsetsAtTime(this.#options.link, topic, LATEST_TIMESTAMP, partitions).then(
      (ends) => {
        for (const cursor of behind) cursor.end = ends.get(cursor.partition) ?? cursor.end;
      },
      // Ignore the error: the next fetch reports it.
      () => undefined,
    );
  }

  #release(cursor: Cursor): void {
    cursor.isTaken = false;
    // Defer the fetch, so that it includes other partitions that become free at the same time.
    queueMicrotask(() => this.#fetchWhatIsFree());
  }

  #fetchWhatIsFree(): void {
    if (this.#isStopped || this.#heldBytes > HELD_BYTES_MAX) return;
    const free = [...this.#cursors.values()].filter(({ isTaken }) => !isTaken);
    const byLeader = Map.groupBy(free, ({ partition }) => {
      const leader = this.#topic.leaders[partition];
      return leader === undefined ? "" : formatBrokerAddress(leader);
    });
    for (const [leader, cursors] of byLeader) {
      if (!this.#fetching.has(leader)) void this.#fetch(leader, cursors);
    }
  }

  async #fetch(leader: string, cursors: readonly Cursor[]): Promise<void> {
    const { link } = this.#options;
    this.#fetching.add(leader);
    for (const cursor of cursors) cursor.isTaken = true;
    const positions = cursors.map(({ partition, offset, probes }) => {
      return { partition, offset: probes[0] ?? offset };
    });
    const waitMs = this.#heldBytes > 0 ? BUSY_WAIT_MS : IDLE_WAIT_MS;
    const answer = await fetchAtOffsets(link, this.#topic, positions, waitMs).catch(
      describeKafkaFailure,
    );
    this.#fetching.delete(leader);
    if (this.#isStopped) return;
    const parts = new Map(typeof answer === "string" ? [] : answer.map((it) => [it.partition, it]));
    for (const cursor of cursors) {
      const fetched = parts.get(cursor.partition);
      if (typeof answer === "string") this.#fail(cursor, answer);
      // A broker that throttles the client responds without any partitions.
      else if (fetched === undefined) this.#retryLater(cursor, IDLE_WAIT_MS);
      else if (fetched.error === undefined) this.#take(cursor, fetched);
      else if (fetched.error !== "OFFSET_OUT_OF_RANGE") {
        this.#fail(cursor, `The broker answers ${fetched.error}`);
      } else if (cursor.probes.length > 0) this.#take(cursor, fetched);
      else void this.#findRange(cursor);
    }
    this.#fetchWhatIsFree();
  }

  #take(cursor: Cursor, { batches, bytes, endOffset, error }: FetchedPartition): void {
    const { partition, probes } = cursor;
    if (error === undefined) cursor.end = endOffset;
    const [probe] = probes;
    if (batches.isDone) {
      if (probe === undefined) this.#clearProblem(cursor);
      // The fetch of an earlier record (a probe) came back empty. After an error, or at or past the
      // end offset, the record does not exist. Otherwise other partitions filled the response, so
      // retry.
      else if (error !== undefined || probe >= endOffset) endProbe(cursor, undefined);
      this.#release(cursor);
      return;
    }
    this.#cursors.delete(partition);
    this.#cursors.set(partition, cursor);
    this.#heldBytes += bytes;
    const work =
      probe === undefined ? this.#deliver(cursor, batches) : this.#probe(cursor, batches);
    const ended = work.catch(describeKafkaFailure).then((problem) => {
      this.#heldBytes -= bytes;
      if (problem === undefined) {
        return probe === undefined ? this.#succeed(cursor) : this.#release(cursor);
      }
      // Drop the records to free their memory. The retry fetches them again.
      cursor.failures = Math.max(cursor.failures, QUIET_FAILURES);
      this.#fail(cursor, problem);
      return this.#fetchWhatIsFree();
    });
    this.#options.deliveries.set(partition, ended);
  }

  /**
   * Delivers the fetched batches. Resolves with the reason why the partition is blocked, or with
   * undefined.
   */
  async #deliver(cursor: Cursor, batches: BatchReader): Promise<string | undefined> {
    const source = { topic: this.#topic, partition: cursor.partition };
    const onProgress = (last: KafkaRecord) => {
      cursor.offset = last.offset + 1;
      cursor.last = fingerprintOf(last);
    };
    try {
      for await (const { records, nextOffset } of this.#unpacking.slices(batches)) {
        if (this.#isStopped) break;
        const obstacle = await this.#delivery.deliver(source, records, onProgress);
        cursor.offset = obstacle?.offset ?? nextOffset;
        if (obstacle !== undefined) return obstacle.problem;
        // Clear the Kafka partition's reported problem as soon as some records are delivered, since
        // finishing a large batch may take long.
        if (records.length > 0) this.#clearProblem(cursor);
      }
    } catch (error) {
      if (!(error instanceof UnreadableBatchError)) throw error;
      return this.#delivery.refuse(cursor.partition, error);
    }
    return undefined;
  }

  /**
   * Checks the record at the first probe offset. Resolves with the reason why the partition is
   * blocked, or with undefined.
   */
  async #probe(cursor: Cursor, batches: BatchReader): Promise<string | undefined> {
    const {
      expected,
      probes: [offset = 0],
    } = cursor;
    let record: KafkaRecord | undefined;
    try {
      for await (const { records, nextOffset } of this.#unpacking.slices(batches)) {
        record = records.find((each) => each.offset === offset);
        if (nextOffset > offset || this.#isStopped) break;
      }
    } catch (error) {
      // Ignore an unreadable batch. It lies before the read position, so an operator has already
      // skipped it with a seek.
      if (!(error instanceof UnreadableBatchError)) throw error;
    }
    if (this.#isStopped) return undefined;
    if (record !== undefined && expected !== undefined && !matchesFingerprint(expected, record)) {
      return this.#halt(
        cursor,
        `has another record at offset ${offset} than the one that was read`,
      );
    }
    endProbe(cursor, record);
    return undefined;
  }

  /**
   * Pauses the subscription because Kafka reuses offsets. New records at offsets that were already
   * read would be dropped as duplicates.
   */
  async #halt({ partition }: Cursor, finding: string): Promise<string> {
    const { link, intake } = this.#options;
    const problem =
      `Partition ${partition} ${finding}: Kafka has lost records, and uses their offsets again. ` +
      `To choose the offset, run "stet subscriptions seek ${link.subscription.id} POSITION ` +
      `--stream ${partition}" with an offset or a time, then resume`;
    if ((await this.#isSameTopic()) && !this.#isStopped) await intake.pause(problem);
    return problem;
  }

  async #isSameTopic(): Promise<boolean> {
    const { name, id, clusterId } = this.#topic;
    const present = await this.#options.link.brokers.describe(name);
    return present.id === id && present.clusterId === clusterId;
  }

  #succeed(cursor: Cursor): void {
    this.#clearProblem(cursor);
    this.#release(cursor);
  }

  #clearProblem(cursor: Cursor): void {
    if (cursor.failures > 0)
      this.#options.intake.reportProblem(String(cursor.partition), undefined);
    cursor.failures = 0;
  }

  #fail(cursor: Cursor, problem: string): void {
    if (this.#isStopped) return;
    this.isStale = true;
    // Verify the last record again before continuing: a new Kafka leader may have different records
    // at offsets that were already read.
    if (cursor.last !== undefined) {
      cursor.expected = cursor.last;
      cursor.probes = [cursor.last.offset];
    }
    const delayMs = backoffMs(BACKOFF, cursor.failures);
    cursor.failures += 1;
    const { intake } = this.#options;
    if (cursor.failures > QUIET_FAILURES) intake.reportProblem(String(cursor.partition), problem);
    this.#retryLater(cursor, delayMs);
  }

  #retryLater(cursor: Cursor, delayMs: number): void {
    cursor.timer = this.#options.link.brokers.world.scheduler.after(delayMs, () =>
      this.#release(cursor),
    );
  }

  /**
   * Handles an offset that is out of range: either retention has deleted it, or Kafka's log was
   * truncated.
   */
  async #findRange(cursor: Cursor): Promise<void> {
    const { link, intake } = this.#options;
    const { partition, offset } = cursor;
    const ask = async (at: number) => {
      const uncommitted = { ...link, properties: { "isolation.level": "read_uncommitted" } };
      return (
        (await offsetsAtTime(uncommitted, this.#topic, at, [partition])).get(partition) ?? offset
      );
    };
    try {
      const [first, end] = [await ask(EARLIEST_TIMESTAMP), await ask(LATEST_TIMESTAMP)];
      if (offset < first && (await this.#isSameTopic())) {
        const fields = { topic: this.#topic.name, partition, from: offset, to: first };
        intake.logger.warn("Kafka has deleted records before they were read", fields);
        cursor.offset = first;
        cursor.last = undefined;
        return this.#succeed(cursor);
      }
      if (offset <= end) return this.#fail(cursor, "The broker answers OFFSET_OUT_OF_RANGE");
      const finding = `ends at offset ${end}, but was read up to ${offset}`;
      this.#fail(cursor, await this.#halt(cursor, finding));
    } catch (error) {
      this.#fail(cursor, describeKafkaFailure(error));
    }
  }
}

/**
 * Finishes a probe (a fetch of an already read record). If the probe was to verify
 * `cursor.expected`, clears that. Otherwise stores the record's fingerprint in `cursor.last`.
 *
 * @param record the record at the probed offset, if there is one
 */
function endProbe(cursor: Cursor, record: KafkaRecord | undefined): void {
  cursor.probes.shift();
  if (cursor.expected !== undefined) cursor.expected = undefined;
  else if (record !== undefined) {
    cursor.last = fingerprintOf(record);
    cursor.probes = [];
  }
}
