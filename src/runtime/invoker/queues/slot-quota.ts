import type { WatchedQueue } from "#base/watched-queue";
import { IntrusiveQueue, type IntrusiveQueueItem } from "./intrusive-queue.ts";

/** The services of an app count as one service of this name, within which handlers take turns. */
export interface AppSlots {
  readonly name: string;
  readonly slotsMax: number | undefined;
  readonly line: string;
}

/** An invocation that waits for a slot. */
export interface SlotWaiter extends IntrusiveQueueItem<SlotWaiter> {
  readonly service: string;
  readonly partitionId: number;
  readonly app?: AppSlots | undefined;
  /**
   * Called when the slot is granted. The invocation must later free it with `SlotQuota.release`,
   * exactly once.
   */
  start(): void;
}

/**
 * A service may take another slot only while it holds fewer than this many times the number of free
 * slots. So one service leaves about 1/64 of all slots to the others, unless there are only a few
 * slots in total.
 */
const FREE_SLOT_MULTIPLE = 63;

/** The slots that one service holds, and its queues. */
interface Share {
  readonly service: string;
  /** An app's last known bound. Its queue keeps it if a deploy renames or removes the bound. */
  slotsMax: number | undefined;
  usedCount: number;
  waitingCount: number;
  /** True while the service is in the round-robin queue `#turns`. */
  hasTurn: boolean;
  /** One queue per partition, or handler of an app, with waiting invocations, in turn. */
  readonly lines: IntrusiveQueue<SlotWaiter>[];
  readonly byKey: Map<number | string, IntrusiveQueue<SlotWaiter>>;
}

/**
 * Hands out the slots for concurrent attempts on a node.
 *
 * When slots run out, invocations queue. Services are served round-robin, and so are partitions
 * within a service, so a long queue starves no other. `StoredQueues` bounds the queues.
 */
export class SlotQuota implements WatchedQueue {
  readonly #slotCount: number;
  readonly #slotsMaxOf: (service: string) => number | undefined;
  /**
   * The slots and queues of each service. Entries are never removed, but the registry bounds their
   * number.
   */
  readonly #shares = new Map<string, Share>();
  /** Services with waiting invocations, in round-robin order. */
  #turns: Share[] = [];
  #usedCount = 0;
  #waitingCount = 0;
  #isHandingOut = false;

  /** @param slotsMaxOf returns the maximum of slots for a service, if the service sets one */
  constructor(
    slotCount: number,
    slotsMaxOf: (service: string) => number | undefined = () => undefined,
  ) {
    this.#slotsMaxOf = slotsMaxOf;
    this.#slotCount = slotCount;
  }

  get freeCount(): number {
    return this.#slotCount - this.#usedCount;
  }

  /**
   * Number of waiting invocations, except those at their service's maximum: more slots would not
   * help them.
   */
  get waitingCount(): number {
    let count = this.#waitingCount;
    for (const share of this.#turns) {
      if (this.#isAtLimit(share)) count -= share.waitingCount;
    }
    return count;
  }

  /** Counts the waiting invocations of a service, and all those of its app. */
  waitingOf(service: string, app = ""): number {
    if (this.#waitingCount === 0) return 0;
    const [own, shared] = [this.#shares.get(service), this.#shares.get(app)];
    return (own?.waitingCount ?? 0) + (shared?.waitingCount ?? 0);
  }

  /** Follows a change of an app's bound. */
  resize(app: AppSlots | undefined): void {
    if (app === undefined || this.#shareOf(app.name).slotsMax === app.slotsMax) return;
    this.#shareOf(app.name).slotsMax = app.slotsMax;
    this.wake();
  }

  get hasLostWakeUp(): boolean {
    return this.#turns.some((share) => share.waitingCount > 0 && this.#mayStart(share));
  }

  /** Starts `waiting` immediately if a slot is available to it, and otherwise queues it. */
  acquire(waiting: SlotWaiter): void {
    const share = this.#shareOf(waiting.app?.name ?? waiting.service);
    share.slotsMax = waiting.app?.slotsMax;
    if (this.#waitingCount > 0 || this.#isHandingOut || !this.#mayStart(share)) {
      this.#enqueue(share, waiting);
      this.wake();
      return;
    }
    this.#isHandingOut = true;
    this.#start(share, waiting);
    this.#isHandingOut = false;
    if (this.#waitingCount > 0) this.wake();
  }

  /** Frees a slot of a service or an app. */
  release(service: string): void {
    this.#shareOf(service).usedCount--;
    this.#usedCount--;
    if (this.#waitingCount > 0) this.wake();
  }

  /** Cancels a queued request for a slot. */
  abandon(waiting: SlotWaiter): void {
    if (waiting.line === undefined) return;
    waiting.line.remove(waiting);
    this.#shareOf(waiting.app?.name ?? waiting.service).waitingCount--;
    this.#waitingCount--;
  }

  #shareOf(service: string): Share {
    let share = this.#shares.get(service);
    if (share === undefined) {
      share = {
        service,
        slotsMax: undefined,
        usedCount: 0,
        waitingCount: 0,
        hasTurn: false,
        lines: [],
        byKey: new Map(),
      };
      this.#shares.set(service, share);
    }
    return share;
  }

  #isAtLimit({ service, slotsMax, usedCount }: Share): boolean {
    return usedCount >= (slotsMax ?? this.#slotsMaxOf(service) ?? Number.POSITIVE_INFINITY);
  }

  #mayStart(share: Share): boolean {
    const free = this.freeCount;
    if (free <= 0 || this.#isAtLimit(share)) return false;
    return this.#shares.size === 1 || share.usedCount < FREE_SLOT_MULTIPLE * free;
  }

  #start(share: Share, waiting: SlotWaiter): void {
    share.usedCount++;
    this.#usedCount++;
    waiting.start();
  }

  #enqueue(share: Share, waiting: SlotWaiter): void {
    const key = waiting.app?.line ?? waiting.partitionId;
    let line = share.byKey.get(key);
    if (line === undefined) {
      line = new IntrusiveQueue();
      share.byKey.set(key, line);
    }
    if (line.count === 0 && !share.lines.includes(line)) share.lines.push(line);
    this.#giveTurn(share);
    line.join(waiting);
    share.waitingCount++;
    this.#waitingCount++;
  }

  #giveTurn(share: Share): void {
    if (share.hasTurn) return;
    share.hasTurn = true;
    this.#turns.push(share);
  }

  /**
   * Grants free slots in a loop, not recursively, since an attempt may fail and free its slot
   * synchronously.
   */
  wake(): void {
    if (this.#isHandingOut) return;
    this.#isHandingOut = true;
    let refusals = 0;
    while (this.#waitingCount > 0 && this.freeCount > 0 && refusals < this.#turns.length) {
      const share = this.#turns.shift() as Share;
      share.hasTurn = false;
      const waiting = this.#mayStart(share) ? nextOf(share) : undefined;
      if (share.lines.length > 0) this.#giveTurn(share);
      if (waiting === undefined) {
        // A service that has lost its turn has shortened the round instead.
        if (share.hasTurn) refusals++;
        continue;
      }
      refusals = 0;
      share.waitingCount--;
      this.#waitingCount--;
      this.#start(share, waiting);
    }
    this.#isHandingOut = false;
  }
}

/** Dequeues a service's next invocation, round-robin over its partitions. */
function nextOf(share: Share): SlotWaiter | undefined {
  for (let line = share.lines.shift(); line !== undefined; line = share.lines.shift()) {
    const waiting = line.first;
    // All invocations in this queue were removed.
    if (waiting === undefined) continue;
    line.remove(waiting);
    if (line.count > 0) share.lines.push(line);
    return waiting;
  }
  return undefined;
}
