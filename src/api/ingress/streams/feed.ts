import { sleep } from "#async/sleep";
import type { StreamOffset } from "#core/model/index";
import type { StreamReadOptions } from "#runtime/streams/stream-service";
import { IngressError } from "#runtime/submit/ingress-error";
import { StreamBatch } from "./batch.ts";
import type { IngressStreamOptions } from "./stream-options.ts";

/**
 * Identifies the stream that a feed tails: its address, its view (all or only committed messages),
 * and `born`, the log index of its creation, which tells apart streams that reuse a name.
 */
export interface FollowedStream extends Pick<StreamReadOptions, "address" | "view"> {
  readonly born: number;
  readonly ttlMs: number | undefined;
}

/**
 * A reader that is up to date and waits for an append. The feed calls exactly one of its methods,
 * once.
 */
export interface FeedWaiter {
  readonly offset: StreamOffset;
  take(batch: StreamBatch): void;
  fail(error: unknown): void;
  /** Makes the reader read from the store instead of the feed. */
  catchUp(): void;
}

/**
 * Target size of a batch of messages for a live reader. A reader leaves at most one batch unread.
 */
export const LIVE_BATCH_BYTES = 32 * 1024;
/**
 * Maximum time that the feed waits for an append on the local replica before it queries the leader.
 * An isolated replica receives no appends.
 */
const WAIT_MS = 10_000;
/**
 * After sending a batch, the feed pauses this long for each of its readers. A socket write takes 20
 * µs, so the pause limits one stream to 0.4 of a core.
 */
const PAUSE_MS_PER_READER = 0.05;
const PAUSE_MS_MIN = 2;
/** The feed yields the event loop after this many readers, so that calls are not delayed. */
const READERS_PER_YIELD = 250;

/**
 * Tails one stream for all its up-to-date readers on this node, so that each append is read and
 * encoded only once.
 *
 * The feed reads only while a reader is waiting. It hands each batch to the waiting readers and
 * does not keep it, so a reader that misses a batch catches up from the store. With many readers,
 * the feed pauses after a batch to bound its CPU use.
 */
export class StreamFeed {
  /** The number of readers that use the feed, whether or not they are waiting. */
  members = 0;
  readonly #options: Pick<IngressStreamOptions, "service" | "scheduler">;
  readonly #followed: FollowedStream;
  readonly #closed = new AbortController();
  #waiters = new Set<FeedWaiter>();
  /** The offset at which the next batch begins, or undefined while the feed is idle. */
  #offset: StreamOffset | undefined;

  constructor(
    options: Pick<IngressStreamOptions, "service" | "scheduler">,
    followed: FollowedStream,
  ) {
    this.#options = options;
    this.#followed = followed;
  }

  /**
   * Adds a reader that waits for the next batch, and starts tailing the stream if the feed is idle.
   * @returns false if the feed is past the waiter, which has to catch up from the store
   */
  add(waiter: FeedWaiter): boolean {
    if (waiter.offset.position < (this.#offset?.position ?? 0)) return false;
    this.#waiters.add(waiter);
    if (this.#offset === undefined) void this.#follow(waiter.offset);
    return true;
  }

  remove(waiter: FeedWaiter): void {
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
        await this.#publish(new StreamBatch(page));
        if (pause !== undefined) await pause;
      }
      this.#offset = undefined;
    } catch (error) {
      // If the read was refused at the feed's offset, it may still succeed at a later offset. So
      // readers that are ahead of the feed read from the store instead of failing.
      const lastRefused = error instanceof IngressError ? this.#offset?.position : undefined;
      this.#offset = undefined;
      for (const waiter of this.#takeWaiters()) {
        if (lastRefused !== undefined && waiter.offset.position > lastRefused) waiter.catchUp();
        else waiter.fail(error);
      }
    }
  }

  #nextRead(from: StreamOffset): StreamReadOptions {
    const { address, view, born, ttlMs = Number.POSITIVE_INFINITY } = this.#followed;
    // Each read renews the stream's TTL. Wait at most half the TTL, so that the stream does not
    // expire while it has readers.
    const waitMs = Math.min(WAIT_MS, Math.max(100, Math.ceil(ttlMs / 2)));
    return { address, from, view, bytesMax: LIVE_BATCH_BYTES, waitMs, born };
  }

  async #publish(batch: StreamBatch): Promise<void> {
    const { next, isAtEnd } = batch.page;
    let count = 0;
    for (const waiter of this.#takeWaiters()) {
      // A reader can be ahead of the feed: its first read went to the leader, which can be ahead of
      // this node.
      if (waiter.offset.position >= next.position && !isAtEnd) this.#waiters.add(waiter);
      else waiter.take(batch);
      if (++count % READERS_PER_YIELD === 0) await sleep(this.#options.scheduler, 0);
    }
  }

  #takeWaiters(): ReadonlySet<FeedWaiter> {
    const waiters = this.#waiters;
    this.#waiters = new Set();
    return waiters;
  }
}
