import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import { ERRORS, type ErrorCode, ServerError } from "#core/errors/index";
import { FIRST_OFFSET, type StreamOffset } from "#core/model/index";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { StreamBatch } from "./batch.ts";
import { type FeedWaiter, type FollowedStream, LIVE_BATCH_BYTES, type StreamFeed } from "./feed.ts";
import type { PageReadQueue, StreamPageReadOptions } from "./page-reads.ts";
import type { PortReaderQuotas } from "./port-shares.ts";
import type { FairShareOwner } from "./shares.ts";

/** The services that all readers of a node share. */
export interface ReaderHost {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly pages: PageReadQueue;
  join(followed: FollowedStream): StreamFeed;
  /** Called when a reader has ended. Removes it from the node and from its feed. */
  leave(reader: StreamReader, followed: FollowedStream | undefined): void;
}

/**
 * The client of a stream reader: the tenant and token that it counts against, its port and its
 * connection.
 */
export interface ReaderClient {
  readonly owner: FairShareOwner;
  readonly port: PortReaderQuotas;
  readonly connection: ConnectionInfo;
  /** The time at which the client's signed token expires, or undefined if it has no such token. */
  readonly expiresAtMs: number | undefined;
}

/** Thrown to close the connection of a client that does not read its response. */
export class ReaderStalled extends Error {}

const RETRY_MS = 250;
/** When a reader ends, its client has this long to read the part that is being sent. */
const LAST_READ_MS = 250;

/**
 * One client that reads a stream. It keeps only an offset and buffers nothing.
 *
 * An up-to-date reader waits on the stream's shared `StreamFeed`. If its client reads slowly and it
 * misses a batch, it reads pages from the store until it has caught up.
 */
export class StreamReader implements FeedWaiter {
  offset: StreamOffset = FIRST_OFFSET;
  readonly client: ReaderClient;
  readonly #host: ReaderHost;
  #followed: FollowedStream | undefined;
  #feed: StreamFeed | undefined;
  #isUpToDate = false;
  /** True while the reader waits for the feed or the store. */
  #isFetching = false;
  #isEnded = false;
  #next: PromiseWithResolvers<StreamBatch | undefined> | undefined;
  #timer: ScheduledCall | undefined;
  #cut: (() => void) | undefined;

  constructor(host: ReaderHost, client: ReaderClient) {
    this.#host = host;
    this.client = client;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Reads the first page from the leader, so that a writer sees its own append. */
  async first(read: StreamPageReadOptions): Promise<StreamBatch> {
    const batch = await this.#host.pages.read(read);
    const { born, ttlMs, next, isUpToDate } = batch.page;
    this.#followed = { address: read.address, view: read.view, born, ttlMs };
    this.offset = next;
    this.#isUpToDate = isUpToDate;
    return batch;
  }

  /**
   * Makes `next` resolve without a batch at this interval. Also ends the reader when its token
   * expires.
   */
  wakeEvery(intervalMs: number): void {
    if (this.#isEnded) return;
    const delayMs = Math.min(intervalMs, this.#leftMs());
    this.#timer = this.#host.scheduler.after(Math.max(0, delayMs), () => {
      if (this.#leftMs() <= 0) this.end();
      this.#settle()?.resolve(undefined);
      this.wakeEvery(intervalMs);
    });
  }

  /**
   * Resolves to the batch after the offset, or to undefined if the reader is woken or has ended. It
   * keeps waiting while the partition has no leader, and rejects if the stream or the offset is
   * gone.
   */
  next(): Promise<StreamBatch | undefined> {
    if (this.#isEnded) return Promise.resolve(undefined);
    const next = Promise.withResolvers<StreamBatch | undefined>();
    this.#next = next;
    if (!this.#isFetching) this.#fetch();
    return next.promise;
  }

  take(whole: StreamBatch): void {
    this.#isFetching = false;
    if (this.#leftMs() <= 0) this.end();
    if (this.#next === undefined) return;
    const batch = whole.after(this.offset);
    if (batch === undefined) {
      this.catchUp();
      return;
    }
    this.offset = batch.page.next;
    // Once up to date, keep using the shared feed even if the feed lags behind the stream. That is
    // cheaper than reading from the store.
    this.#isUpToDate ||= batch.page.isUpToDate;
    this.#settle()?.resolve(batch);
  }

  fail(error: unknown): void {
    if (error instanceof ServerError && ERRORS[error.code as ErrorCode].retryable)
      this.#fetchLater();
    else {
      this.#isFetching = false;
      this.#settle()?.reject(error);
    }
  }

  /**
   * Waits until the client has read the last part of the response, which has `bytes` bytes. Rejects
   * with `ReaderStalled` if the reader ends meanwhile, or if the port runs short of memory.
   */
  untilDrained(drained: Promise<void>, bytes: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let timer: ScheduledCall | undefined;
    const cutNow = () => reject(new ReaderStalled());
    const release = this.client.port.holdUnread(this.client.owner, bytes, cutNow);
    this.#cut = () => {
      timer = this.#host.scheduler.after(LAST_READ_MS, cutNow);
    };
    if (this.#isEnded) this.#cut();
    void drained.then(() => {
      this.#cut = undefined;
      timer?.cancel();
      resolve();
    });
    return promise.finally(release);
  }

  /** Ends the reader and removes it from its feed. Idempotent. */
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#timer?.cancel();
    this.#feed?.remove(this);
    this.#host.leave(this, this.#feed && this.#followed);
    this.#settle()?.resolve(undefined);
    this.#cut?.();
  }

  #fetch(): void {
    this.#isFetching = true;
    if (this.#isUpToDate) this.#feed ??= this.#host.join(this.#followed as FollowedStream);
    if (!this.#isUpToDate || this.#feed?.add(this) !== true) this.catchUp();
  }

  catchUp(): void {
    const { address, view, born } = this.#followed as FollowedStream;
    this.#isFetching = true;
    this.#isUpToDate = false;
    this.#host.pages
      .read({ address, view, born, from: this.offset, bytesMax: LIVE_BATCH_BYTES })
      .then(
        (batch) => {
          const { from, next, isAtEnd, isUpToDate } = batch.page;
          if (next.position > from.position || isAtEnd) return this.take(batch);
          // The page is empty, for example because a new leader has not yet applied the appends
          // that the feed has seen. Retry later.
          this.#isUpToDate = isUpToDate;
          return this.#fetchLater();
        },
        (error: unknown) => this.fail(error),
      );
  }

  #fetchLater(): void {
    if (this.#isEnded) return;
    this.#host.scheduler.after(RETRY_MS, () => {
      this.#isFetching = false;
      if (this.#next !== undefined) this.#fetch();
    });
  }

  #settle(): PromiseWithResolvers<StreamBatch | undefined> | undefined {
    const next = this.#next;
    this.#next = undefined;
    return next;
  }

  #leftMs(): number {
    const { expiresAtMs } = this.client;
    if (expiresAtMs === undefined) return Number.POSITIVE_INFINITY;
    return expiresAtMs - this.#host.clock.nowMs();
  }
}
