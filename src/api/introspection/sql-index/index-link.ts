import { sleep } from "#async/sleep";
import { backgroundScheduler } from "#async/timers";
import { errorMessage } from "#base/error-message";
import type { Logger } from "#base/logger";
import type { SqlIndexFeed } from "#runtime/partition/index";
import type { KeySecrets } from "#security/encryption/index";
import {
  type FromSqlIndex,
  INDEX_WORK_SLICE_MS,
  type SqlIndexRequest,
  type SqlIndexResponse,
  type ToSqlIndex,
} from "./index-protocol.ts";

/** The dependencies that connect the index with the partitions. */
export interface SqlIndexLinkOptions {
  readonly feed: SqlIndexFeed;
  readonly logger: Logger;
  /** Returns the secrets from which the keys of encrypted contents are derived. */
  readonly keys?: (() => KeySecrets | undefined) | undefined;
  /** Returns the fraction of time that the event loop is busy. */
  readonly busyShare?: (() => number) | undefined;
  post(message: ToSqlIndex): void;
}

/**
 * The most bytes of changes that may wait in the query process. Beyond that, the index is dropped
 * and rebuilt.
 */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
/**
 * When the event loop's utilization is above this, the build of the SQL index pauses after each
 * slice of work, for three times the slice's length.
 */
const BUSY_SHARE = 0.7;
const REST_MS = 3 * INDEX_WORK_SLICE_MS;
/** The node stops maintaining the SQL index after this long without queries. */
const UNUSED_MS = 7 * 24 * 3_600_000;

/**
 * The node's side of the SQL index. It forwards changes of invocations to the query process for as
 * long as clients send queries, and serves the requests of the index.
 */
export class SqlIndexLink {
  readonly #options: SqlIndexLinkOptions;
  #waitingBytes = 0;
  #isListening = false;
  #processCount = 0;
  #unusedTimer: NodeJS.Timeout | undefined;

  constructor(options: SqlIndexLinkOptions) {
    this.#options = options;
  }

  /** True while the node collects changes of invocations for the SQL index. */
  get isFollowing(): boolean {
    return this.#isListening;
  }

  /** Resets the timer that ends an unused index, as a query does. */
  keep(): void {
    this.#unusedTimer?.refresh();
  }

  accept(message: FromSqlIndex): void {
    if (message.kind === "index-request") void this.#answer(message.requestId, message.request);
    else if (message.kind === "index-merged") this.#waitingBytes -= message.byteCount;
    else if (message.kind === "index-saved") {
      // Ignore a failure to record the saved log positions, since other code stops the process when
      // a write to the store fails.
      this.#options.feed.noteSaved(message.places).catch(() => undefined);
    } else {
      const { reason } = message;
      if (reason !== undefined) {
        this.#options.logger.warn("The SQL index will be rebuilt at the next query", { reason });
      }
      this.close();
      this.forget();
    }
  }

  /**
   * Tells the node's feed of invocation changes that there is no SQL index file from which a later
   * process could resume.
   */
  forget(): void {
    this.#options.feed.forget().catch(() => undefined);
  }

  /** Stops collecting changes. The saved index stays. */
  close(): void {
    clearTimeout(this.#unusedTimer);
    this.#unusedTimer = undefined;
    if (this.#isListening) this.#options.feed.end();
    this.#isListening = false;
  }

  /**
   * Disconnects from a query process that has ended: stops collecting changes, and drops the
   * responses to its pending requests, so that the next process does not get them.
   */
  detach(): void {
    this.#processCount++;
    this.close();
  }

  /** Ends the index from the node's side. The next query starts a new one. */
  end(): void {
    this.close();
    this.#options.post({ kind: "index-end" });
  }

  async #answer(requestId: number, request: SqlIndexRequest): Promise<void> {
    const requestingProcess = this.#processCount;
    const post = (message: ToSqlIndex): void => {
      if (requestingProcess === this.#processCount) this.#options.post(message);
    };
    try {
      const answer = await this.#carryOut(request);
      post({ kind: "index-answer", requestId, answer, failure: undefined });
    } catch (error) {
      const failure = errorMessage(error);
      post({ kind: "index-answer", requestId, answer: undefined, failure });
    }
  }

  async #carryOut(request: SqlIndexRequest): Promise<SqlIndexResponse> {
    const { feed, busyShare = () => 0 } = this.#options;
    let isWhole = true;
    if (request.ask === "begin") {
      this.#waitingBytes = 0;
      this.#unusedTimer ??= setTimeout(() => this.end(), UNUSED_MS).unref();
      this.#isListening = true;
      const isBehind = () => this.#waitingBytes > WAITING_BYTES_MAX / 2;
      await feed.begin({ onChanges: (bytes) => this.#passOn(bytes), isBehind }, request.isResumed);
      // Stop the feed again if `close` was called while the feed was starting.
      if (!this.#isListening) feed.end();
    } else if (request.ask === "catch-up") {
      this.keep();
      isWhole = await feed.catchUp(request.withAttempts);
    } else if (request.ask === "tell-all") isWhole = await feed.sendNextRows(request.partitionId);
    else if (request.ask === "rest" && busyShare() > BUSY_SHARE)
      await sleep(backgroundScheduler, REST_MS);
    const rows = request.ask === "in-flight" ? await feed.readInFlight() : undefined;
    const { directory, storedIds, partitionIds } = feed;
    const keys = request.ask === "begin" ? this.#options.keys?.() : undefined;
    const extras = { ...(rows && { rows }), ...(keys && { keys }) };
    return { directory, storedIds, partitionIds, isWhole, ...extras };
  }

  #passOn(bytes: Uint8Array<ArrayBuffer>): void {
    this.#waitingBytes += bytes.length;
    if (this.#waitingBytes > WAITING_BYTES_MAX) {
      this.#options.logger.warn("The SQL index cannot keep up with changes");
      this.end();
    } else this.#options.post({ kind: "index-changes", bytes });
  }
}
