import { sleep } from "#async/sleep";
import { backgroundScheduler } from "#async/timers";
import { errorMessage } from "#base/error-message";
import type { Logger } from "#base/logger";
import type { InvocationFeed } from "#runtime/partition/index";
import type { KeySecrets } from "#security/encryption/index";
import {
  type FromSqlIndex,
  type SqlIndexAnswer,
  type SqlIndexRequest,
  STRETCH_MS,
  type ToSqlIndex,
} from "./index-protocol.ts";

/** What connects the index with the partitions. */
export interface SqlIndexLinkOptions {
  readonly feed: InvocationFeed;
  readonly logger: Logger;
  /** What the keys of encrypted contents follow from. */
  readonly keys?: (() => KeySecrets | undefined) | undefined;
  /** How much of the time the event loop is at work. */
  readonly busyShare?: (() => number) | undefined;
  post(message: ToSqlIndex): void;
}

/** Changes that wait in the query process; beyond, the index is given up, and built again. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
/** Beside a busier node, building rests after each stretch of work, three times as long. */
const BUSY_SHARE = 0.7;
const REST_MS = 3 * STRETCH_MS;
/** An index ends after that long without queries. */
const UNUSED_MS = 7 * 24 * 3_600_000;

/** The event loop's end of the index: passes changes on, as long as clients send queries. */
export class SqlIndexLink {
  readonly #options: SqlIndexLinkOptions;
  #waitingBytes = 0;
  #isListening = false;
  #processCount = 0;
  #unusedTimer: NodeJS.Timeout | undefined;

  constructor(options: SqlIndexLinkOptions) {
    this.#options = options;
  }

  /** True while changes are collected. */
  get isFollowing(): boolean {
    return this.#isListening;
  }

  /** Counts as a question. */
  keep(): void {
    this.#unusedTimer?.refresh();
  }

  accept(message: FromSqlIndex): void {
    if (message.kind === "index-request") void this.#answer(message.requestId, message.request);
    else if (message.kind === "index-merged") this.#waitingBytes -= message.byteCount;
    else if (message.kind === "index-saved") {
      // What cannot be written ends the process elsewhere.
      this.#options.feed.noteSaved(message.places).catch(() => undefined);
    } else {
      const { reason } = message;
      if (reason !== undefined) {
        this.#options.logger.warn("The SQL index is built again at the next query", { reason });
      }
      this.close();
      this.forget();
    }
  }

  /** There is no file that a later process could go on with. */
  forget(): void {
    this.#options.feed.forget().catch(() => undefined);
  }

  /** Collects no more; what is saved stays. */
  close(): void {
    clearTimeout(this.#unusedTimer);
    this.#unusedTimer = undefined;
    if (this.#isListening) this.#options.feed.end();
    this.#isListening = false;
  }

  /** The query process has ended: the next one must not get answers to what that one has asked. */
  detach(): void {
    this.#processCount++;
    this.close();
  }

  /** Ends the index from here; the next query begins another one. */
  end(): void {
    this.close();
    this.#options.post({ kind: "index-end" });
  }

  async #answer(requestId: number, request: SqlIndexRequest): Promise<void> {
    const askedIn = this.#processCount;
    const post = (message: ToSqlIndex): void => {
      if (askedIn === this.#processCount) this.#options.post(message);
    };
    try {
      const answer = await this.#carryOut(request);
      post({ kind: "index-answer", requestId, answer, failure: undefined });
    } catch (error) {
      const failure = errorMessage(error);
      post({ kind: "index-answer", requestId, answer: undefined, failure });
    }
  }

  async #carryOut(request: SqlIndexRequest): Promise<SqlIndexAnswer> {
    const { feed, busyShare = () => 0 } = this.#options;
    let isWhole = true;
    if (request.ask === "begin") {
      this.#waitingBytes = 0;
      this.#unusedTimer ??= setTimeout(() => this.end(), UNUSED_MS).unref();
      this.#isListening = true;
      const isBehind = () => this.#waitingBytes > WAITING_BYTES_MAX / 2;
      await feed.begin({ onChanges: (bytes) => this.#passOn(bytes), isBehind }, request.isResumed);
      // It was closed meanwhile.
      if (!this.#isListening) feed.end();
    } else if (request.ask === "catch-up") {
      this.keep();
      isWhole = await feed.catchUp(request.withAttempts);
    } else if (request.ask === "tell-all") await feed.tellAll(request.partitionId);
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
      this.#options.logger.warn("Changes come faster than the SQL index can follow");
      this.end();
    } else this.#options.post({ kind: "index-changes", bytes });
  }
}
