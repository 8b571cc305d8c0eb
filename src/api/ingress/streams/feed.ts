import { sleep } from "#async/sleep";
import type { StreamOffset } from "#core/model/index";
import type { StreamRead } from "#runtime/streams/stream-service";
import { IngressError } from "#runtime/submit/ingress-error";
import { Batch } from "./batch.ts";
import type { StreamOptions } from "./stream-options.ts";

/** One life of a stream, in one view. */
export interface Followed extends Pick<StreamRead, "address" | "view"> {
  readonly born: number;
  readonly ttlMs: number | undefined;
}

/** A reader that has read all there is. The feed calls one of the three, once. */
export interface Waiter {
  readonly offset: StreamOffset;
  take(batch: Batch): void;
  fail(error: unknown): void;
  /** It has to read from the store by itself. */
  catchUp(): void;
}

/** What a reader that follows a stream gets at once, and so the most that it can leave unread. */
export const BATCH_BYTES = 32 * 1024;
/** A replica that is cut off hears of nothing. After this time, the feed asks the leader. */
const WAIT_MS = 10_000;
/** A write to a socket costs 20 µs, so one stream takes at most 0.4 of a core. */
const PAUSE_MS_PER_READER = 0.05;
const PAUSE_MS_MIN = 2;
/** Calls get their turn after so many readers. */
const READERS_PER_TURN = 250;

/** Follows a stream for all its readers on this node. It reads only while one of them waits. */
export class Feed {
  /** The readers that use it, whether they wait or not. */
  members = 0;
  readonly #options: Pick<StreamOptions, "service" | "scheduler">;
  readonly #followed: Followed;
  readonly #closed = new AbortController();
  #waiters = new Set<Waiter>();
  /** Where the next batch begins; undefined while the feed rests. */
  #offset: StreamOffset | undefined;

  constructor(options: Pick<StreamOptions, "service" | "scheduler">, followed: Followed) {
    this.#options = options;
    this.#followed = followed;
  }

  /** @returns false if the feed is past the waiter, which has to catch up from the store */
  add(waiter: Waiter): boolean {
    if (waiter.offset.position < (this.#offset?.position ?? 0)) return false;
    this.#waiters.add(waiter);
    if (this.#offset === undefined) void this.#follow(waiter.offset);
    return true;
  }

  remove(waiter: Waiter): void {
    this.#waiters.delete(waiter);
  }

  close(): void {
    this.#closed.abort();
  }

  async #follow(start: StreamOffset): Promise<void> {
    const { service, scheduler } = this.#options;
    this.#offset = start;
    try {
      while (this.#waiters.size > 0) {
        const page = await service.read(this.#nextRead(this.#offset), this.#closed.signal);
        if (page.kind === "refused") throw new IngressError(page.code, page.message);
        if (page.next.position === page.from.position && !page.isAtEnd) continue;
        this.#offset = page.next;
        const pauseMs = this.#waiters.size * PAUSE_MS_PER_READER;
        const pauses = page.isUpToDate && pauseMs >= PAUSE_MS_MIN;
        const pause = pauses ? sleep(scheduler, pauseMs) : undefined;
        await this.#publish(new Batch(page));
        if (pause !== undefined) await pause;
      }
      this.#offset = undefined;
    } catch (error) {
      // What is refused at the feed's offset may be there at a later one.
      const lastRefused = error instanceof IngressError ? this.#offset?.position : undefined;
      this.#offset = undefined;
      for (const waiter of this.#takeWaiters()) {
        if (lastRefused !== undefined && waiter.offset.position > lastRefused) waiter.catchUp();
        else waiter.fail(error);
      }
    }
  }

  #nextRead(from: StreamOffset): StreamRead {
    const { address, view, born, ttlMs = Number.POSITIVE_INFINITY } = this.#followed;
    // Each read extends a TTL, so a stream does not expire under its readers.
    const waitMs = Math.min(WAIT_MS, Math.max(100, Math.ceil(ttlMs / 2)));
    return { address, from, view, bytesMax: BATCH_BYTES, waitMs, born };
  }

  async #publish(batch: Batch): Promise<void> {
    const { next, isAtEnd } = batch.page;
    let count = 0;
    for (const waiter of this.#takeWaiters()) {
      // A first read asks the leader, which can be ahead of this node.
      if (waiter.offset.position >= next.position && !isAtEnd) this.#waiters.add(waiter);
      else waiter.take(batch);
      if (++count % READERS_PER_TURN === 0) await sleep(this.#options.scheduler, 0);
    }
  }

  #takeWaiters(): ReadonlySet<Waiter> {
    const waiters = this.#waiters;
    this.#waiters = new Set();
    return waiters;
  }
}
