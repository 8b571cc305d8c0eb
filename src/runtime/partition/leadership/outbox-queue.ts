import type { ByteBudget } from "#async/byte-budget";
import type { ScheduledCall } from "#base/clock";
import { outboxPayloadBytesOf } from "#core/records/command-kinds";
import type { DeliveredMessage } from "#core/state-machine/index";

/**
 * Most outbox messages in one delivery, which becomes one log record of the receiving partition.
 */
export const OUTBOX_BATCH_MESSAGES_MAX = 64;
/** Most payload bytes in one delivery, unless its only message is larger. */
const BATCH_BYTES_MAX = 1024 * 1024;
/** Limits on the messages that one queue keeps in memory. */
const COUNT_MAX = 4_096;
const BYTES_MAX = 4 * 1024 * 1024;
/**
 * Bytes that a queue may keep even if the shared budget is used up. Its first message may have any
 * size.
 */
const SURE_BYTES = 64 * 1024;
/** Approximate memory overhead of a message, besides its value. */
const MESSAGE_BYTES = 512;
/** The array is compacted only once this many acknowledged messages are at its front. */
const GAP_MAX = 1_024;

function bytesOf({ message }: DeliveredMessage): number {
  return MESSAGE_BYTES + outboxPayloadBytesOf(message);
}

/**
 * The ordered queue of outbox messages for one receiving partition. The next messages are in
 * memory, and the rest only in the outbox table.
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
  /** Incremented when messages are lost, so that outcomes of earlier sends are ignored. */
  round = 0;
  readonly #memory: ByteBudget;
  /** Messages in memory. The first `#inFlightCount` of them from `#start` on are in flight. */
  #held: DeliveredMessage[] = [];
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
  #recent: DeliveredMessage[] | undefined;
  /** True if the next message did not fit in memory, and none has been acknowledged since. */
  #isFull = false;

  constructor(partitionId: number, memory: ByteBudget) {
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

  /** Sequence number below which all messages are acknowledged; undefined if all messages are. */
  get firstOpen(): number | undefined {
    const first = this.#held[this.#start];
    if (first !== undefined) return first.sequence;
    return this.waitingCount > 0 ? this.#takenTo + 1 : undefined;
  }

  /**
   * Sequence number from which to read the table; undefined if there is nothing to read, or no
   * space for it.
   */
  get readFrom(): number | undefined {
    const count = this.#held.length - this.#start;
    const hasCapacity = count <= COUNT_MAX / 2 && this.#bytes <= BYTES_MAX / 2;
    const isWanted = this.#storedCount > 0 && hasCapacity && !this.#isFull;
    return isWanted && this.retry === undefined ? this.#takenTo + 1 : undefined;
  }

  get isReading(): boolean {
    return this.#isReading;
  }

  /** Adds a new message, which is also in the table. */
  add(item: DeliveredMessage): void {
    if (!this.#isReading && this.#storedCount === 0) {
      if (this.#keep(item)) {
        this.#held.push(item);
        return;
      }
      this.#takenTo = item.sequence - 1;
    }
    if (this.#recent !== undefined && this.#keep(item)) {
      this.#recent.push(item);
      return;
    }
    this.#dropRecent();
    this.#storedCount++;
  }

  startReading(): void {
    this.#isReading = true;
    this.#recent = [];
  }

  /**
   * Adds a message that was read from the table.
   *
   * @param isNew the queue has not counted this message yet
   */
  read(item: DeliveredMessage, isNew: boolean): void {
    if (isNew) this.#storedCount++;
    if (!this.#isReading || item.sequence <= this.#takenTo) return;
    if (!this.#keep(item)) {
      // Free memory by dropping the messages that were added during the read. This older message
      // has priority.
      this.#dropRecent();
      if (!this.#keep(item)) {
        this.#isReading = false;
        this.#isFull = true;
        return;
      }
    }
    this.#held.push(item);
    this.#takenTo = item.sequence;
    this.#storedCount--;
  }

  /** Called when the table has been read to its end. Appends the messages added meanwhile. */
  finishReading(): void {
    for (const item of this.#recent ?? []) this.#held.push(item);
    this.#recent = undefined;
    this.#isReading = false;
  }

  #dropRecent(): void {
    const dropped = this.#recent ?? [];
    this.#recent = undefined;
    this.#storedCount += dropped.length;
    this.#release(dropped);
  }

  /**
   * Returns the next messages that fit in one record, at least one, and marks them as in flight.
   */
  nextBatch(): readonly DeliveredMessage[] {
    const from = this.#start + this.#inFlightCount;
    let to = from;
    for (let bytes = 0; to < this.#held.length && to - from < OUTBOX_BATCH_MESSAGES_MAX; to++) {
      bytes += outboxPayloadBytesOf((this.#held[to] as DeliveredMessage).message);
      if (bytes > BATCH_BYTES_MAX && to > from) break;
    }
    this.#inFlightCount += to - from;
    return this.#held.slice(from, to);
  }

  /** Removes the messages up to a sequence number, which the receiver has applied. */
  arrived(upTo: number): void {
    let end = this.#start;
    while ((this.#held[end]?.sequence ?? Number.POSITIVE_INFINITY) <= upTo) end++;
    this.#release(this.#held.slice(this.#start, end));
    this.#inFlightCount -= end - this.#start;
    this.#start = end;
    this.#isFull = false;
    if (end < this.#held.length && (end < GAP_MAX || 2 * end < this.#held.length)) return;
    this.#held = this.#held.slice(end);
    this.#start = 0;
  }

  /**
   * Marks the messages in flight as unsent. If memory is short, the stalled queue also drops all
   * but its first few messages from memory; they remain in the table.
   */
  takeBack(): void {
    this.#inFlightCount = 0;
    if (!this.#memory.isTight || this.#isReading) return;
    let bytes = 0;
    const kept = this.#held
      .slice(this.#start, this.#start + OUTBOX_BATCH_MESSAGES_MAX)
      .filter((item, i) => {
        bytes += bytesOf(item);
        return i === 0 || bytes <= SURE_BYTES;
      });
    const dropped = this.#held.slice(this.#start + kept.length);
    this.#held = kept;
    this.#start = 0;
    if (dropped.length === 0) return;
    this.#release(dropped);
    this.#storedCount += dropped.length;
    this.#takenTo = kept.at(-1)?.sequence ?? this.#takenTo;
  }

  close(): void {
    this.retry?.cancel();
    this.#memory.release(this.#bytes);
    this.#bytes = 0;
  }

  #keep(item: DeliveredMessage): boolean {
    const bytes = bytesOf(item);
    const count = this.#held.length - this.#start + (this.#recent?.length ?? 0);
    const isSure =
      count === 0 || (count < OUTBOX_BATCH_MESSAGES_MAX && this.#bytes + bytes <= SURE_BYTES);
    if (isSure) this.#memory.hold(bytes);
    else {
      const hasCapacity = count < COUNT_MAX && this.#bytes + bytes <= BYTES_MAX;
      if (!hasCapacity || !this.#memory.takeEvenIfOversized(bytes)) return false;
    }
    this.#bytes += bytes;
    return true;
  }

  #release(items: readonly DeliveredMessage[]): void {
    let bytes = 0;
    for (const item of items) bytes += bytesOf(item);
    this.#bytes -= bytes;
    this.#memory.release(bytes);
  }
}
