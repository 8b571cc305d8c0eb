import type { AttemptStream } from "./attempt-stream.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "./deadlines.ts";
import { Line } from "./line.ts";
import type { Quota } from "./quota.ts";
import type { Transport } from "./transport/transport.ts";

/** Part of the slots that is kept free as long as there are handlers that only wait. */
const RESERVE_SHARE = 8;
/** Pause between two looks while slots are short; a suspension takes a few milliseconds. */
const LOOK_MS = 50;
/** Looks for which a queue may stand while a connection is being opened. */
const CONNECTING_LOOKS_MAX = 4;
/** The same while connections have free slots, so that the deployment is only slow to answer. */
const FREE_SLOTS_LOOKS_MAX = 40;
/** Looks for which a queue has to stand before handlers under a limit suspend for it. */
const LIMITED_LOOKS_MIN = 100;
/** A wait that is younger may be over before the handler has suspended. */
export const WAIT_MS_MIN = 100;
/** Silence after which a handler counts as waiting though it does not say so. */
const SILENCE_MS_MIN = 2000;
/** A handler that was asked and has not suspended by then is not expected to. */
const ANSWER_MS_MAX = 1000;

/** Whether a handler that is in no step does nothing but wait, for all that is known. */
export function onlyWaits({ isAwaiting, silentMs }: AttemptStream): boolean {
  return silentMs >= (isAwaiting ? WAIT_MS_MIN : SILENCE_MS_MIN);
}

/**
 * Keeps slots free: asks handlers that only wait to suspend, the longest waiting first.
 *
 * Waiting costs a slot here and a stream at the deployment only as long as no other handler needs
 * them. A suspended handler runs again from its journal when there is something to do for it.
 *
 * Handlers under a limit come last, and never suspend for the reserve: each would give its slot in
 * the limit to a further call.
 */
export class SlotRelief implements Deadline {
  readonly #quota: Quota;
  readonly #deadlines: Deadlines;
  readonly #silent: Line<AttemptStream>;
  readonly #reserveCount: number;
  /** Handlers that were asked and have not suspended yet, in the order of asking. */
  readonly #asked = new Line<AttemptStream>();
  /** Where streams were opened and may wait for others to end, with the looks that found some. */
  readonly #transports = new Map<Transport, number>();

  // Fields of `Deadline`, written by `Deadlines`.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  constructor(parts: {
    readonly quota: Quota;
    readonly deadlines: Deadlines;
    readonly silent: Line<AttemptStream>;
    readonly slotCount: number;
  }) {
    this.#quota = parts.quota;
    this.#deadlines = parts.deadlines;
    this.#silent = parts.silent;
    this.#reserveCount = Math.floor(parts.slotCount / RESERVE_SHARE);
  }

  /** Must be called after an invocation asked for a slot. */
  onAcquired(): void {
    if (this.heapIndex === NOT_SCHEDULED && this.#missingSlots() > 0) this.#look();
  }

  /** Must be called after a stream was opened. */
  onOpened(transport: Transport): void {
    if (!this.#transports.has(transport)) this.#transports.set(transport, 0);
    if (this.heapIndex === NOT_SCHEDULED) this.#deadlines.schedule(this, LOOK_MS);
  }

  /** Called by `Deadlines`. */
  fire(): void {
    this.#look();
  }

  #look(): void {
    this.#forgetUnwilling();
    this.#ask(this.#missingSlots(), (stream) => !stream.isLimited);
    this.#ask(this.#quota.waitingCount, () => true);
    for (const [transport, looks] of this.#transports) {
      const { streamsQueued, connecting, hasFreeSlots } = transport.stats();
      if (streamsQueued === 0) {
        this.#transports.delete(transport);
        continue;
      }
      this.#transports.set(transport, looks + 1);
      // If another connection opens soon, no invocation has to suspend.
      if (connecting > 0 && looks < CONNECTING_LOOKS_MAX) continue;
      if (hasFreeSlots === true && looks < FREE_SLOTS_LOOKS_MAX) continue;
      this.#ask(streamsQueued, (stream) => stream.transport === transport && !stream.isLimited);
      if (looks < LIMITED_LOOKS_MIN) continue;
      this.#ask(streamsQueued, (stream) => stream.transport === transport);
    }
    if (this.#missingSlots() > 0 || this.#transports.size > 0) {
      this.#deadlines.schedule(this, LOOK_MS);
    }
  }

  #missingSlots(): number {
    const { waitingCount, freeCount } = this.#quota;
    return Math.max(0, waitingCount + this.#reserveCount - freeCount);
  }

  /** Asks handlers until `count` are about to suspend. */
  #ask(count: number, selects: (stream: AttemptStream) => boolean): void {
    let left = count - this.#asked.count;
    let stream = this.#silent.first;
    while (left > 0 && stream !== undefined && stream.silentMs >= WAIT_MS_MIN) {
      const next = stream.behind;
      if (selects(stream) && onlyWaits(stream)) {
        stream.askToSuspend();
        this.#asked.join(stream);
        left--;
      }
      stream = next;
    }
  }

  #forgetUnwilling(): void {
    for (let stream = this.#asked.first; stream !== undefined; stream = this.#asked.first) {
      if (stream.silentMs < ANSWER_MS_MAX) return;
      this.#asked.remove(stream);
    }
  }
}
