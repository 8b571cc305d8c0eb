import { type Deadline, type Deadlines, NOT_SCHEDULED } from "../deadlines.ts";
import type { AttemptStream } from "../execution/attempt-stream.ts";
import type { Transport } from "../transport/transport.ts";
import { IntrusiveQueue } from "./intrusive-queue.ts";
import type { SlotQuota } from "./slot-quota.ts";

/** Preemption keeps one in this many slots free, as long as there are idle handlers to suspend. */
const RESERVE_SHARE = 8;
/** Poll interval while slots are scarce. A suspension takes a few milliseconds. */
const POLL_INTERVAL_MS = 50;
/**
 * While a connection is being opened, streams may queue for this many polls before idle handlers
 * are preempted.
 */
const CONNECTING_POLLS_MAX = 4;
/**
 * If streams queue although connections have free slots, the deployment is just slow. Idle handlers
 * are then preempted only after this many polls.
 */
const FREE_SLOTS_POLLS_MAX = 40;
/**
 * Handlers under a flow control limit are preempted to free a stream only after streams have queued
 * for this many polls.
 */
const LIMITED_POLLS_MIN = 100;
/**
 * A handler is preempted only after it has waited this long. A shorter wait may end before the
 * handler has suspended.
 */
export const PREEMPT_WAIT_MS_MIN = 100;
/** Idle time after which a handler counts as waiting, even if it does not report that. */
const SILENCE_MS_MIN = 2000;
/**
 * If a handler has not suspended this long after it was asked to, preemption no longer counts on
 * its slot.
 */
const ANSWER_MS_MAX = 1000;

/** Whether a handler that is not in a step appears to do nothing but wait. */
export function isHandlerIdle({ isAwaiting, silentMs }: AttemptStream): boolean {
  return silentMs >= (isAwaiting ? PREEMPT_WAIT_MS_MIN : SILENCE_MS_MIN);
}

/**
 * Keeps slots free by asking handlers that only wait to suspend, the longest waiting first.
 *
 * A waiting handler keeps its slot and its stream only as long as no other handler needs them. A
 * suspended handler replays its journal when it has something to do.
 *
 * Handlers under a limit are preempted last, and never just to refill the reserve, since each would
 * pass its slot in the limit to yet another call.
 */
export class SlotPreemption implements Deadline {
  readonly #quota: SlotQuota;
  readonly #deadlines: Deadlines;
  readonly #silent: IntrusiveQueue<AttemptStream>;
  readonly #reserveCount: number;
  /** Handlers that were asked to suspend and have not done so yet, oldest request first. */
  readonly #suspending = new IntrusiveQueue<AttemptStream>();
  /** Transports whose streams may be queued, each with the number of polls that found a queue. */
  readonly #transports = new Map<Transport, number>();

  // This object's entry in the invoker's timer heap. Only `Deadlines` writes these fields.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  constructor(parts: {
    readonly quota: SlotQuota;
    readonly deadlines: Deadlines;
    readonly silent: IntrusiveQueue<AttemptStream>;
    readonly slotCount: number;
  }) {
    this.#quota = parts.quota;
    this.#deadlines = parts.deadlines;
    this.#silent = parts.silent;
    this.#reserveCount = Math.floor(parts.slotCount / RESERVE_SHARE);
  }

  /**
   * Starts preempting idle handlers if slots are scarce. The invoker calls this after each request
   * for a slot.
   */
  onAcquired(): void {
    if (this.heapIndex === NOT_SCHEDULED && this.#missingSlots() > 0) this.#poll();
  }

  /**
   * Starts polling a transport for streams that queue. The invoker calls this after it has opened a
   * stream.
   */
  onOpened(transport: Transport): void {
    if (!this.#transports.has(transport)) this.#transports.set(transport, 0);
    if (this.heapIndex === NOT_SCHEDULED) this.#deadlines.schedule(this, POLL_INTERVAL_MS);
  }

  /**
   * Polls for scarce slots and queued streams, and preempts idle handlers. `Deadlines` calls this.
   */
  fire(): void {
    this.#poll();
  }

  #poll(): void {
    this.#forgetUnwilling();
    this.#preempt(this.#missingSlots(), (stream) => !stream.isLimited);
    this.#preempt(this.#quota.waitingCount, () => true);
    for (const [transport, polls] of this.#transports) {
      const { streamsQueued, connecting, hasFreeSlots } = transport.stats();
      if (streamsQueued === 0) {
        this.#transports.delete(transport);
        continue;
      }
      this.#transports.set(transport, polls + 1);
      // If another connection opens soon, no invocation has to suspend.
      if (connecting > 0 && polls < CONNECTING_POLLS_MAX) continue;
      if (hasFreeSlots === true && polls < FREE_SLOTS_POLLS_MAX) continue;
      this.#preempt(streamsQueued, (stream) => stream.transport === transport && !stream.isLimited);
      if (polls < LIMITED_POLLS_MIN) continue;
      this.#preempt(streamsQueued, (stream) => stream.transport === transport);
    }
    if (this.#missingSlots() > 0 || this.#transports.size > 0) {
      this.#deadlines.schedule(this, POLL_INTERVAL_MS);
    }
  }

  #missingSlots(): number {
    const { waitingCount, freeCount } = this.#quota;
    return Math.max(0, waitingCount + this.#reserveCount - freeCount);
  }

  /** Asks idle handlers to suspend, longest idle first, until `count` suspensions are pending. */
  #preempt(count: number, selects: (stream: AttemptStream) => boolean): void {
    let left = count - this.#suspending.count;
    let stream = this.#silent.first;
    while (left > 0 && stream !== undefined && stream.silentMs >= PREEMPT_WAIT_MS_MIN) {
      const next = stream.behind;
      if (selects(stream) && isHandlerIdle(stream)) {
        stream.askToSuspend();
        this.#suspending.join(stream);
        left--;
      }
      stream = next;
    }
  }

  #forgetUnwilling(): void {
    for (
      let stream = this.#suspending.first;
      stream !== undefined;
      stream = this.#suspending.first
    ) {
      if (stream.silentMs < ANSWER_MS_MAX) return;
      this.#suspending.remove(stream);
    }
  }
}
