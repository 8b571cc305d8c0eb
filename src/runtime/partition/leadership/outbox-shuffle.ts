import { backoffMs } from "#async/backoff";
import type { ScheduledCall, Scheduler } from "#base/clock";
import type { WatchedQueue } from "#base/watched-queue";
import type { InvocationId } from "#core/model/index";
import { type DeliveredMessage, type OutboxMessage, receiverIdOf } from "#core/state-machine/index";
import { OUTBOX_BATCH_MESSAGES_MAX, type OutboxMemory, OutboxQueue } from "./outbox-queue.ts";

export interface OutboxShuffleOptions {
  readonly scheduler: Scheduler;
  /** Memory budget for messages, shared by all leaders of the node. */
  readonly memory: OutboxMemory;
  partitionOf(id: InvocationId): number;
  /** Flushes applied records to the store. */
  flush(): Promise<void>;
  /** Yields the stored messages from a sequence number on, in order. */
  stored(from: number): AsyncIterable<DeliveredMessage>;
  onError(error: unknown): void;
  /** Sends messages to the leader of the receiving partition, on this node or another. */
  deliver(
    partitionId: number,
    items: readonly DeliveredMessage[],
    outcome: DeliveryCallbacks,
  ): DeliveryAcceptance;
  /** Called with the number of messages sent. */
  onSent(count: number): void;
  /**
   * Proposes to delete the outbox messages up to a sequence number. `cut` is the latest backup cut
   * (a consistent point across partitions) that their receivers have reached; the deletion must be
   * logged after it.
   */
  truncate(upTo: number, cut: number | undefined): boolean;
}

/** Callbacks for the outcome of a delivery. At most one of them is called, and only once. */
export interface DeliveryCallbacks {
  /**
   * Called when the receiver has applied the messages. `cut` is the number of its latest backup
   * cut, if it has one.
   */
  onApplied(cut?: number): void;
  /** The outcome is unknown. The messages are sent again, before any later messages. */
  onLost(): void;
}

/**
 * Says how a batch was accepted for delivery. Receivers drop messages that are not above the
 * highest sequence number they have seen, so no batch may overtake another.
 * - `ordered`: more batches may follow immediately, since they share a log and are lost together.
 * - `alone`: the next batch must wait until the outcome of this batch is known.
 * - `refused`: delivery is not possible now.
 */
export type DeliveryAcceptance = "ordered" | "alone" | "refused";

const BACKOFF = { firstMs: 20, maxMs: 500 };
/** A queue stalls after this many retries. A change of leader usually takes fewer. */
const STALL_RETRIES = 3;
/** Time after which a queue tries again to read a message that did not fit in memory. */
const READ_DELAY_MS = 10;
/**
 * Acknowledged messages are deleted in batches of this many, or after `TRUNCATE_DELAY_MS`. Each
 * batch costs a log record, but a message that is deleted before the next flush is never stored.
 */
const TRUNCATE_COUNT = 16;
const TRUNCATE_DELAY_MS = 1_000;

/**
 * Sends a partition's outbox to each receiving partition in order, and resends when a receiver
 * loses its leader. Receivers drop duplicates by sequence number. The numbers may have gaps.
 *
 * Each receiver has an `OutboxQueue` with its next messages. Further messages are read from the
 * table when there is space. If deliveries keep failing, the queue stalls: it leaves all messages
 * in the table, and probes the receiver with empty deliveries until one is applied. So a receiver
 * without a leader costs no memory, no reads and no encoding, and delays no other receiver.
 */
export class OutboxShuffle implements WatchedQueue {
  readonly #options: OutboxShuffleOptions;
  readonly #queues = new Map<number, OutboxQueue>();
  /** Each watcher checks whether a caller of `whenDelivered` can stop waiting. */
  readonly #watchers = new Set<() => void>();
  /** Sequence number of the last message in the outbox, for any receiver. */
  #last = 0;
  #truncatedTo = 0;
  /** The highest backup cut number that any receiver has reported in an acknowledgement. */
  #cut: number | undefined;
  #truncation: ScheduledCall | undefined;
  #delayedRead: ScheduledCall | undefined;
  /**
   * True until the messages left by a former leader have been read, and their receivers are known.
   */
  #isStarting = true;
  #isReading = false;
  #isClosed = false;

  constructor(options: OutboxShuffleOptions) {
    this.#options = options;
  }

  /**
   * Resumes sending the messages that a former leader left between two sequence numbers.
   *
   * @param written resolves when all those messages are in the store
   */
  start(
    numbers: { readonly outboxTruncatedTo: number; readonly outboxSequence: number },
    written: Promise<void>,
  ): void {
    this.#truncatedTo = numbers.outboxTruncatedTo;
    this.#last = numbers.outboxSequence;
    this.#read(this.#truncatedTo + 1, written);
  }

  close(): void {
    this.#isClosed = true;
    this.#truncation?.cancel();
    this.#delayedRead?.cancel();
    for (const queue of this.#queues.values()) queue.close();
    this.#notifyWatchers();
  }

  /**
   * Resolves when a partition has applied the messages that the outbox has for it now. It also
   * resolves after the timeout, and when this leader steps down.
   */
  whenDelivered(partitionId: number, timeoutMs: number): Promise<void> | undefined {
    const last = this.#last;
    const isOver = () =>
      this.#isClosed ||
      (!this.#isStarting && (this.#queues.get(partitionId)?.firstOpen ?? Infinity) > last);
    if (isOver()) return undefined;
    return new Promise((resolve) => {
      const end = () => {
        this.#watchers.delete(watcher);
        timeout.cancel();
        resolve();
      };
      const watcher = () => void (isOver() && end());
      const timeout = this.#options.scheduler.after(timeoutMs, end);
      this.#watchers.add(watcher);
    });
  }

  #notifyWatchers(): void {
    for (const watcher of this.#watchers) watcher();
  }

  /** Queues a message that was just stored. `flush` sends it. */
  add(sequence: number, message: OutboxMessage): void {
    this.#last = sequence;
    const queue = this.#queueOf(message);
    queue.add({ sequence, message });
    if (queue.needsRead) this.#readLater();
  }

  /** Sends the queued messages to their receiving partitions. */
  flush(): void {
    for (const queue of this.#queues.values()) this.#pump(queue);
  }

  get hasLostWakeUp(): boolean {
    if (this.#isReading) return false;
    return [...this.#queues.values()].some((queue) => {
      if (queue.retry !== undefined || queue.isAlone) return false;
      const isUnread = queue.needsRead && this.#delayedRead === undefined;
      return isUnread || queue.readyCount > 0 || queue.isStalled;
    });
  }

  wake(): void {
    this.flush();
    this.#readMore();
  }

  /** Messages that were sent and that the receiver has not applied yet. */
  get inFlightCount(): number {
    let count = 0;
    for (const { inFlightCount } of this.#queues.values()) count += inFlightCount;
    return count;
  }

  /** Messages that were not sent yet. */
  get waitingCount(): number {
    let count = 0;
    for (const { waitingCount } of this.#queues.values()) count += waitingCount;
    return count;
  }

  /**
   * Retries a receiver immediately instead of after its backoff, because it may have a leader now.
   */
  retryNow(partitionId: number): void {
    const queue = this.#queues.get(partitionId);
    if (queue?.retry === undefined) return;
    queue.retry.cancel();
    queue.retry = undefined;
    queue.retryCount = 0;
    this.#pump(queue);
  }

  #queueOf(message: OutboxMessage): OutboxQueue {
    const partitionId = this.#options.partitionOf(receiverIdOf(message));
    let queue = this.#queues.get(partitionId);
    if (queue === undefined) {
      queue = new OutboxQueue(partitionId, this.#options.memory);
      if (this.#isStarting) queue.startReading();
      this.#queues.set(partitionId, queue);
    }
    return queue;
  }

  // --- reading the table ----------------------------------------------------------------------

  /** Reads more messages from the table for all queues that have space. */
  #readMore(): void {
    if (this.#isReading || this.#isClosed) return;
    let from = Number.POSITIVE_INFINITY;
    for (const queue of this.#queues.values()) {
      const { readFrom } = queue;
      if (readFrom === undefined) {
        if (queue.needsRead) this.#readLater();
        continue;
      }
      queue.startReading();
      from = Math.min(from, readFrom);
    }
    if (from <= this.#last) this.#read(from, this.#options.flush());
  }

  /**
   * Schedules another read of the outbox table, for a queue that lacks memory for its next message.
   * It polls, since the node's other leaders share that memory and do not signal when they free it.
   */
  #readLater(): void {
    this.#delayedRead ??= this.#options.scheduler.after(READ_DELAY_MS, () => {
      this.#delayedRead = undefined;
      this.#readMore();
    });
  }

  #read(from: number, written: Promise<void>): void {
    this.#isReading = true;
    const last = this.#last;
    written
      .then(() => this.#readTo(from, last))
      .then(() => this.#finishReading())
      .catch((error: unknown) => this.#options.onError(error));
  }

  /**
   * Reads the stored messages from `from` to `last`. Later messages reach the queues through `add`.
   */
  async #readTo(from: number, last: number): Promise<void> {
    for await (const item of this.#options.stored(from)) {
      if (this.#isClosed || item.sequence > last) return;
      const queue = this.#queueOf(item.message);
      const wasReading = queue.isReading;
      queue.read(item, this.#isStarting);
      const isFull = wasReading && !queue.isReading;
      if (isFull || queue.readyCount >= OUTBOX_BATCH_MESSAGES_MAX) this.#pump(queue);
      if (!this.#isStarting && !queue.wantsMore && !this.#isMoreWanted()) return;
    }
  }

  #isMoreWanted(): boolean {
    for (const { wantsMore } of this.#queues.values()) if (wantsMore) return true;
    return false;
  }

  #finishReading(): void {
    if (this.#isClosed) return;
    this.#isReading = false;
    this.#isStarting = false;
    for (const queue of this.#queues.values()) {
      queue.finishReading();
      this.#pump(queue);
    }
    if (this.#arrivedTo() > this.#truncatedTo) this.#truncateLater();
    this.#notifyWatchers();
    this.#readMore();
  }

  // --- sending --------------------------------------------------------------------------------

  #pump(queue: OutboxQueue): void {
    while (queue.readyCount > 0 || queue.isStalled) {
      if (queue.retry !== undefined || queue.isAlone || this.#isClosed) return;
      // Mark the batch as in flight before delivering it, since the outcome may be reported
      // synchronously.
      const items = queue.nextBatch();
      const { round } = queue;
      // A stalled queue's batch is empty, and serves as the probe. One probe at a time is enough.
      queue.isAlone = queue.isStalled;
      this.#options.onSent(items.length);
      const handover = this.#options.deliver(queue.partitionId, items, {
        onApplied: (cut) => {
          if (cut !== undefined) this.#cut = Math.max(cut, this.#cut ?? 0);
          this.#acknowledge(queue, items, round);
        },
        onLost: () => this.#lose(queue, round),
      });
      if (handover === "refused") this.#lose(queue, round);
      else if (handover === "alone" && queue.round === round && queue.inFlightCount > 0) {
        queue.isAlone = true;
      }
    }
  }

  /** Marks everything in flight as unsent, because no message may overtake a lost message. */
  #lose(queue: OutboxQueue, round: number): void {
    if (this.#isClosed || queue.round !== round) return;
    queue.round++;
    queue.takeBack();
    queue.isAlone = false;
    if (queue.retryCount >= STALL_RETRIES || this.#options.memory.isTight) queue.stall();
    if (queue.retry === undefined) this.#retryLater(queue);
  }

  #retryLater(queue: OutboxQueue): void {
    const delayMs = backoffMs(BACKOFF, queue.retryCount++);
    queue.retry = this.#options.scheduler.after(delayMs, () => {
      queue.retry = undefined;
      this.#pump(queue);
    });
  }

  #acknowledge(queue: OutboxQueue, items: readonly DeliveredMessage[], round: number): void {
    if (this.#isClosed || queue.round !== round) return;
    queue.arrived(items.at(-1)?.sequence ?? 0);
    this.#notifyWatchers();
    // A probe does not reset the backoff, since the receiver may still refuse real messages.
    if (!queue.isStalled) queue.retryCount = 0;
    queue.isStalled = false;
    const arrived = this.#arrivedTo() - this.#truncatedTo;
    if (arrived >= TRUNCATE_COUNT) this.#truncate();
    else if (arrived > 0) this.#truncateLater();
    if (queue.isAlone) {
      queue.isAlone = false;
      this.#pump(queue);
    }
    this.#readMore();
  }

  /** Returns the sequence number up to which all messages are acknowledged. */
  #arrivedTo(): number {
    if (this.#isStarting) return this.#truncatedTo;
    let end = this.#last + 1;
    for (const { firstOpen } of this.#queues.values()) end = Math.min(end, firstOpen ?? end);
    return end - 1;
  }

  #truncateLater(): void {
    this.#truncation ??= this.#options.scheduler.after(TRUNCATE_DELAY_MS, () => {
      this.#truncation = undefined;
      this.#truncate();
    });
  }

  #truncate(): void {
    const upTo = this.#arrivedTo();
    if (this.#isClosed || upTo <= this.#truncatedTo) return;
    if (this.#options.truncate(upTo, this.#cut)) this.#truncatedTo = upTo;
    else this.#truncateLater();
  }
}
