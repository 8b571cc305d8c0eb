import { ByteBudget } from "#async/byte-budget";
import type { ScheduledCall } from "#base/clock";
import { outboxMessageBytesOf } from "#core/records/command-kinds";
import type { DeliveredMessage } from "#core/state-machine/index";

/**
 * Most outbox messages in one delivery, which becomes one log record of the receiving partition.
 */
export const OUTBOX_BATCH_MESSAGES_MAX = 64;
/** Most bytes in one delivery, unless its only message is larger. */
const BATCH_BYTES_MAX = 1024 * 1024;
/**
 * Limits on the number and bytes of the outbox messages that one queue keeps in memory. The first
 * message may exceed the byte limit.
 */
const COUNT_MAX = 4_096;
const BYTES_MAX = 4 * 1024 * 1024;
const NODE_BYTES_MAX = 64 * 1024 * 1024;
const RESERVED_BYTES = 64 * 1024;
/** The array is compacted only once this many acknowledged messages are at its front. */
const GAP_MAX = 1_024;

export interface OutboxMemoryLimits {
  /** Bytes that all queues of a node share. One large message may exceed them. */
  readonly bytesMax?: number;
  /**
   * Bytes that each outbox queue may keep even when the shared budget is used up, so that small
   * messages never wait for memory.
   */
  readonly reservedBytes?: number;
}

/** The budget for the outbox messages that the leaders of a node keep in memory. */
export class OutboxMemory extends ByteBudget {
  readonly reservedBytes: number;

  constructor({ bytesMax = NODE_BYTES_MAX, reservedBytes = RESERVED_BYTES }: OutboxMemoryLimits) {
    super(bytesMax);
    this.reservedBytes = reservedBytes;
  }
}

interface HeldMessage {
  readonly item: DeliveredMessage;
  readonly bytes: number;
}

/**
 * The ordered queue of outbox messages for one receiving partition. The next messages are in
 * memory, and the rest only in the outbox table. A stalled queue has none in memory.
 *
 * While the queue is being refilled from the table, new messages are buffered separately. They are
 * appended when the read ends, so a queue that has caught up no longer needs the table.
 */
export class OutboxQueue {
  readonly partitionId: number;
  /** True if nothing more may be sent until the outcome of the batch in flight is known. */
  isAlone = false;
  retry: ScheduledCall | undefined;
  retryCount = 0;
  /**
   * Incremented whenever a delivery is lost, so that late outcomes of the deliveries sent before
   * can be ignored.
   */
  round = 0;
  /** True from `stall` until the receiver has answered a probe. */
  isStalled = false;
  readonly #memory: OutboxMemory;
  /** Messages in memory. The first `#inFlightCount` of them from `#start` on are in flight. */
  #held: (HeldMessage | undefined)[] = [];
  #start = 0;
  #inFlightCount = 0;
  #bytes = 0;
  /** Number of messages that are only in the table. */
  #storedCount = 0;
  /** All messages up to this sequence number have been loaded into memory. */
  #takenTo = 0;
  #isReading = false;
  /**
   * Messages added while the table is being read. Undefined if one of them did not fit in memory.
   */
  #recent: HeldMessage[] | undefined;
  /** True if the next message did not fit in memory, and none has been acknowledged since. */
  #isFull = false;
  /** Size of the first message that is only in the table, or 0 if it is unknown. */
  #nextBytes = 0;
  /** Bytes that the current read has taken from the budget in advance, for its first message. */
  #advanceBytes = 0;

  constructor(partitionId: number, memory: OutboxMemory) {
    this.partitionId = partitionId;
    this.#memory = memory;
  }

  get inFlightCount(): number {
    return this.#inFlightCount;
  }

  /** Messages in memory that can be sent. */
  get readyCount(): number {
    return this.#held.length - this.#start - this.#inFlightCount;
  }

  /** Number of messages that were not sent yet, in memory or in the table. */
  get waitingCount(): number {
    return this.readyCount + (this.#recent?.length ?? 0) + this.#storedCount;
  }

  /**
   * The sequence number of the first message that the receiver has not acknowledged; undefined if
   * there is none.
   */
  get firstOpen(): number | undefined {
    const first = this.#held[this.#start];
    if (first !== undefined) return first.item.sequence;
    return this.waitingCount > 0 ? this.#takenTo + 1 : undefined;
  }

  /**
   * Sequence number from which to read the table; undefined if there is nothing to read, or no
   * space for it.
   */
  get readFrom(): number | undefined {
    if (this.#storedCount === 0 || this.isStalled || this.retry !== undefined) return undefined;
    const count = this.#held.length - this.#start;
    const hasCapacity =
      count === 0
        ? this.#fitsFirst(this.#nextBytes)
        : count <= COUNT_MAX / 2 && this.#bytes + this.#nextBytes <= BYTES_MAX / 2 && !this.#isFull;
    return hasCapacity ? this.#takenTo + 1 : undefined;
  }

  /**
   * True if messages wait in the outbox table but none is in memory, so no acknowledgement will
   * come to trigger a read. False while stalled.
   */
  get needsRead(): boolean {
    return this.#storedCount > 0 && this.#held.length === this.#start && !this.isStalled;
  }

  /** True while the current read can still find a message that this queue wants. */
  get wantsMore(): boolean {
    return this.#isReading && this.#storedCount > 0;
  }

  get isReading(): boolean {
    return this.#isReading;
  }

  /** Adds a new message, which is also in the table. */
  add(item: DeliveredMessage): void {
    if (!this.#isReading && this.#storedCount === 0) {
      const bytes = outboxMessageBytesOf(item.message);
      if (this.#keep(bytes)) {
        this.#held.push({ item, bytes });
        return;
      }
      this.#takenTo = item.sequence - 1;
      this.#nextBytes = bytes;
    } else if (this.#recent !== undefined) {
      const bytes = outboxMessageBytesOf(item.message);
      if (this.#keep(bytes)) {
        this.#recent.push({ item, bytes });
        return;
      }
      this.#dropRecent();
    }
    this.#storedCount++;
  }

  /**
   * Begins to refill this queue from the outbox table. An empty queue reserves memory for its next
   * message first, so that the node's queues do not all read large messages when only one of them
   * fits.
   */
  startReading(): void {
    this.#isReading = true;
    this.#recent = [];
    this.#advanceBytes = this.#held.length === this.#start ? this.#nextBytes : 0;
    this.#memory.hold(this.#advanceBytes);
  }

  /**
   * Adds a message that was read from the table.
   *
   * @param isNew the queue has not counted this message yet
   */
  read(item: DeliveredMessage, isNew: boolean): void {
    if (isNew) this.#storedCount++;
    if (!this.#isReading || item.sequence <= this.#takenTo) return;
    const bytes = outboxMessageBytesOf(item.message);
    if (this.#advanceBytes > 0) {
      this.#returnAdvance();
      this.#hold(bytes);
    } else if (!this.#keep(bytes)) {
      // Free memory by dropping the messages that were added during the read. This older message
      // has priority.
      this.#dropRecent();
      if (!this.#keep(bytes)) {
        this.#isReading = false;
        this.#isFull = true;
        this.#nextBytes = bytes;
        return;
      }
    }
    this.#held.push({ item, bytes });
    this.#takenTo = item.sequence;
    this.#nextBytes = 0;
    this.#storedCount--;
    // If the queue's memory is full, end the read now rather than fetch a message that cannot be
    // kept.
    if (this.#bytes < BYTES_MAX || this.#storedCount === 0) return;
    this.#dropRecent();
    this.#isReading = false;
    this.#isFull = true;
  }

  /** Called when a read of the table has ended. Appends the messages added meanwhile. */
  finishReading(): void {
    for (const held of this.#recent ?? []) this.#held.push(held);
    this.#recent = undefined;
    this.#isReading = false;
    this.#returnAdvance();
  }

  #dropRecent(): void {
    for (const { bytes } of this.#recent ?? []) {
      this.#hold(-bytes);
      this.#storedCount++;
    }
    this.#recent = undefined;
  }

  /**
   * Returns the next messages that fit in one record, at least one, and marks them as in flight.
   */
  nextBatch(): readonly DeliveredMessage[] {
    const from = this.#start + this.#inFlightCount;
    const batch: DeliveredMessage[] = [];
    for (let bytes = 0; batch.length < OUTBOX_BATCH_MESSAGES_MAX;) {
      const next = this.#held[from + batch.length];
      if (next === undefined) break;
      bytes += next.bytes;
      if (bytes > BATCH_BYTES_MAX && batch.length > 0) break;
      batch.push(next.item);
    }
    this.#inFlightCount += batch.length;
    return batch;
  }

  /** Removes the messages up to a sequence number, which the receiver has applied. */
  arrived(upTo: number): void {
    let end = this.#start;
    for (let next = this.#held[end]; next && next.item.sequence <= upTo; next = this.#held[end]) {
      this.#hold(-next.bytes);
      // Clear the array element, so that the message can be garbage collected before the array is
      // compacted.
      this.#held[end++] = undefined;
    }
    this.#inFlightCount -= end - this.#start;
    this.#start = end;
    this.#isFull = false;
    if (end < this.#held.length && (end < GAP_MAX || 2 * end < this.#held.length)) return;
    this.#held = this.#held.slice(end);
    this.#start = 0;
  }

  /** Marks the messages in flight as unsent. */
  takeBack(): void {
    this.#inFlightCount = 0;
  }

  /** Drops all messages from memory; they remain in the table. None may be in flight. */
  stall(): void {
    const first = this.#held[this.#start];
    if (first === undefined) return;
    this.isStalled = true;
    this.#dropRecent();
    this.#isReading = false;
    this.#storedCount += this.#held.length - this.#start;
    this.#takenTo = first.item.sequence - 1;
    this.#nextBytes = first.bytes;
    this.#held = [];
    this.#start = 0;
    this.#hold(-this.#bytes);
  }

  close(): void {
    this.retry?.cancel();
    this.#returnAdvance();
    this.#hold(-this.#bytes);
  }

  /** Counts a message as being in memory if it fits, and returns whether it did. */
  #keep(bytes: number): boolean {
    const count = this.#held.length - this.#start + (this.#recent?.length ?? 0);
    const total = this.#bytes + bytes;
    const isSure =
      count === 0
        ? this.#fitsFirst(bytes)
        : count < OUTBOX_BATCH_MESSAGES_MAX && total <= this.#memory.reservedBytes;
    if (isSure) this.#memory.hold(bytes);
    else if (count >= COUNT_MAX || total > BYTES_MAX || !this.#memory.take(bytes)) return false;
    this.#bytes = total;
    return true;
  }

  /**
   * Whether an empty queue may load a message of this size. A small one always fits. A large one
   * fits unless the node's budget is already exceeded.
   */
  #fitsFirst(bytes: number): boolean {
    return bytes <= this.#memory.reservedBytes || !this.#memory.isExceeded;
  }

  #hold(bytes: number): void {
    this.#bytes += bytes;
    this.#memory.hold(bytes);
  }

  #returnAdvance(): void {
    this.#memory.release(this.#advanceBytes);
    this.#advanceBytes = 0;
  }
}
