import type { Clock } from "#base/clock";
import type { RetryRange } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "../deadlines.ts";
import type { RetrySource } from "../invoker-contract.ts";
import { IntrusiveQueue } from "../queues/intrusive-queue.ts";
import type { SlotWaiter } from "../queues/slot-quota.ts";
import { RetryWindow, WINDOW_CHECK_INTERVAL_MS, WINDOW_MAX } from "./retry-window.ts";

/** A deployment that is back gets this many retries at first. */
const RECOVERY_WINDOW_MIN = 128;
const LEAD_MS = 500;
const NEVER = Number.POSITIVE_INFINITY;

export interface RetryQueueOptions {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  /** Starts the retry of an invocation that backs off in memory. */
  retry(active: ActiveInvocation): void;
  onEmpty(queue: RetryQueue): void;
}

/**
 * Paces the retries of one range, for all partitions that this node leads. They leave the store
 * when they are due, and only as fast as the deployment takes them.
 *
 * The retries of a range that waits for its deployment also start early, from `release` until
 * `holdBack`.
 */
export class RetryQueue implements Deadline {
  readonly range: RetryRange;
  /** The invocations that back off in memory. Each has a deadline of its own. */
  readonly held = new IntrusiveQueue<SlotWaiter>();
  /** The source whose turn is next comes first. */
  readonly sources = new Set<RetrySource>();
  readonly #options: RetryQueueOptions;
  readonly #window: RetryWindow;
  /** The places in the window that are kept for the renewals under way. */
  readonly #renewing = new Map<RetrySource, number>();
  #isReleased = false;
  #lacksRoom = false;

  // This object's entry in the invoker's timer heap. Only `Deadlines` writes these fields.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  /** @param sibling a queue that is released together with this one, and shares its window */
  constructor(range: RetryRange, options: RetryQueueOptions, sibling?: RetryQueue) {
    this.range = range;
    this.#options = options;
    const sizeMin = range.waits ? RECOVERY_WINDOW_MIN : WINDOW_MAX;
    this.#window = sibling === undefined ? new RetryWindow(sizeMin, LEAD_MS) : sibling.#window;
  }

  get storedCount(): number {
    return this.sources.values().reduce((sum, { count }) => sum + count, 0);
  }

  get awaitsDeployment(): boolean {
    return this.range.waits && !this.#isReleased;
  }

  get isRenewing(): boolean {
    return this.#renewing.size > 0;
  }

  get hasLostWakeUp(): boolean {
    const waits = this.sources.size > 0 || (this.#isReleased && this.held.count > 0);
    return waits && !this.isRenewing && this.heapIndex === NOT_SCHEDULED;
  }

  /** Checks the queue after this delay, unless a check comes earlier. */
  checkIn(delayMs: number): void {
    const { clock, deadlines } = this.#options;
    const isEarlier = clock.monotonicMs() + delayMs < this.dueMs;
    if (isEarlier || this.heapIndex === NOT_SCHEDULED)
      deadlines.schedule(this, Math.max(0, delayMs));
  }

  /** Plans the check for the next retry of a source, or for those in memory. */
  checkFor(source?: RetrySource): void {
    const delayMs = this.#isReleased ? 0 : this.#dueInMs(source);
    if (delayMs !== NEVER) this.checkIn(delayMs);
  }

  /** Counts a retry that this queue has started against its window. */
  track(active: ActiveInvocation): void {
    active.retriedFrom = this;
    active.answeredAtMs = undefined;
    this.#window.add(active);
  }

  release(): void {
    if (!this.awaitsDeployment) return;
    this.#isReleased = true;
    this.checkIn(0);
  }

  holdBack(): void {
    this.#isReleased = false;
  }

  /** Notes that a retry has got a response, which may make room in the window. */
  noteAnswer(): void {
    if (this.#lacksRoom) this.checkIn(0);
    this.#lacksRoom = false;
  }

  closeIfEmpty(): void {
    if (this.held.count + this.sources.size + this.#renewing.size > 0) return;
    this.#options.deadlines.cancel(this);
    this.#options.onEmpty(this);
  }

  fire(): void {
    while (this.#isReleased && this.held.count > 0) {
      const first = this.held.first as ActiveInvocation;
      if (first.phase !== "backing-off") this.checkIn(WINDOW_CHECK_INTERVAL_MS);
      if (first.phase !== "backing-off" || this.#take() === 0) break;
      this.#options.retry(first);
      this.track(first);
    }
    for (const source of [...this.sources]) {
      const count = this.#renewing.has(source) ? 0 : this.#take(source);
      if (count > 0) this.#renew(source, count);
    }
  }

  /** Returns how many retries may start now. If none may, it plans the next check. */
  #take(source?: RetrySource): number {
    if (!this.#isReleased && this.#dueInMs(source) > 0) {
      this.checkFor(source);
      return 0;
    }
    const nowMs = this.#options.clock.monotonicMs();
    const kept = this.#renewing.values().reduce((sum, count) => sum + count, 0);
    const room = this.#window.room(nowMs, kept);
    this.#lacksRoom = room <= 0;
    if (this.#lacksRoom) this.checkIn(WINDOW_CHECK_INTERVAL_MS);
    return Math.max(0, room);
  }

  #renew(source: RetrySource, countMax: number): void {
    const count = Math.min(countMax, source.count, source.pageMax);
    this.#renewing.set(source, count);
    this.sources.delete(source);
    this.sources.add(source);
    void source.renew(count, this.#dueInMs(source) > 0).then((isApplied) => {
      if (!this.#renewing.delete(source)) return;
      this.checkIn(isApplied ? 0 : WINDOW_CHECK_INTERVAL_MS);
      this.closeIfEmpty();
    });
  }

  /** Drops a source whose leadership has ended or whose range is empty. */
  remove(source: RetrySource): void {
    this.sources.delete(source);
    // A renewal of a leadership that has ended is never confirmed.
    if (this.#renewing.delete(source)) this.checkIn(0);
    this.closeIfEmpty();
  }

  #dueInMs(source: RetrySource | undefined): number {
    return (source?.nextMs ?? NEVER) - this.#options.clock.nowMs();
  }
}
