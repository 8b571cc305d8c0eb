import { type InLine, Line } from "./line.ts";

/** Something that waits for a slot. */
export interface Waiting extends InLine<Waiting> {
  readonly service: string;
  readonly partitionId: number;
  /** Called when it has the slot. It must release it, sooner or later, exactly once. */
  start(): void;
}

/**
 * A service takes another slot while it has less than so many times what is free: however much of
 * it runs, a 64th of the slots is left to others. Small limits are used up to the last slot.
 */
const FREE_SLOT_MULTIPLE = 63;

/** What one service has and wants. */
interface Share {
  readonly service: string;
  usedCount: number;
  waitingCount: number;
  /** It is in the list of those that wait for their turn. */
  hasTurn: boolean;
  /** One line per partition that has invocations waiting, the next one first. */
  readonly lines: Line<Waiting>[];
  readonly byPartition: Map<number, Line<Waiting>>;
}

/**
 * Slots for attempts of a node.
 *
 * At the limit callers wait. Services take turns, and within a service partitions do, so a long
 * line starves no other. `StoredQueues` bounds the lines.
 */
export class Quota {
  readonly #slotCount: number;
  readonly #slotsMaxOf: (service: string) => number | undefined;
  /** Grows with the names of services that ever ran here, which the registry bounds. */
  readonly #shares = new Map<string, Share>();
  /** Services that have invocations waiting, the next one first. */
  #turns: Share[] = [];
  #usedCount = 0;
  #waitingCount = 0;
  #isHandingOut = false;

  /** @param slotsMaxOf the limit of a service that has one of its own */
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

  /** Without those that wait for the limit of their service: more slots would not help them. */
  get waitingCount(): number {
    let count = this.#waitingCount;
    for (const share of this.#turns) {
      if (this.#isAtLimit(share)) count -= share.waitingCount;
    }
    return count;
  }

  waitingOf(service: string): number {
    return this.#waitingCount === 0 ? 0 : (this.#shares.get(service)?.waitingCount ?? 0);
  }

  /** Starts `waiting` when there is a slot for it: at once, or when its turn comes. */
  acquire(waiting: Waiting): void {
    const share = this.#shareOf(waiting.service);
    if (this.#waitingCount > 0 || this.#isHandingOut || !this.#mayStart(share)) {
      this.#joinLine(share, waiting);
      this.#handOut();
      return;
    }
    this.#isHandingOut = true;
    this.#start(share, waiting);
    this.#isHandingOut = false;
    if (this.#waitingCount > 0) this.#handOut();
  }

  /** Gives a slot of a service back. */
  release(service: string): void {
    this.#shareOf(service).usedCount--;
    this.#usedCount--;
    if (this.#waitingCount > 0) this.#handOut();
  }

  /** Takes back a request for a slot that was not answered yet. */
  abandon(waiting: Waiting): void {
    if (waiting.line === undefined) return;
    waiting.line.remove(waiting);
    this.#shareOf(waiting.service).waitingCount--;
    this.#waitingCount--;
  }

  #shareOf(service: string): Share {
    let share = this.#shares.get(service);
    if (share === undefined) {
      share = {
        service,
        usedCount: 0,
        waitingCount: 0,
        hasTurn: false,
        lines: [],
        byPartition: new Map(),
      };
      this.#shares.set(service, share);
    }
    return share;
  }

  #isAtLimit({ service, usedCount }: Share): boolean {
    return usedCount >= (this.#slotsMaxOf(service) ?? Number.POSITIVE_INFINITY);
  }

  #mayStart(share: Share): boolean {
    const free = this.freeCount;
    if (free <= 0 || this.#isAtLimit(share)) return false;
    return this.#shares.size === 1 || share.usedCount < FREE_SLOT_MULTIPLE * free;
  }

  #start(share: Share, waiting: Waiting): void {
    share.usedCount++;
    this.#usedCount++;
    waiting.start();
  }

  #joinLine(share: Share, waiting: Waiting): void {
    const { partitionId } = waiting;
    let line = share.byPartition.get(partitionId);
    if (line === undefined) {
      line = new Line();
      share.byPartition.set(partitionId, line);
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

  /** A loop, not a recursion: what starts may fail at once and release its slot. */
  #handOut(): void {
    if (this.#isHandingOut) return;
    this.#isHandingOut = true;
    let refusals = 0;
    while (this.#waitingCount > 0 && this.freeCount > 0 && refusals < this.#turns.length) {
      const share = this.#turns.shift() as Share;
      share.hasTurn = false;
      const waiting = this.#mayStart(share) ? nextOf(share) : undefined;
      if (share.lines.length > 0) this.#giveTurn(share);
      if (waiting === undefined) {
        refusals++;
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

/** Takes the next one out of its line; partitions take turns. */
function nextOf(share: Share): Waiting | undefined {
  for (let line = share.lines.shift(); line !== undefined; line = share.lines.shift()) {
    const waiting = line.first;
    // All invocations in this line have left.
    if (waiting === undefined) continue;
    line.remove(waiting);
    if (line.count > 0) share.lines.push(line);
    return waiting;
  }
  return undefined;
}
