/** Streams the changes of all partitions to one client, starting at a cursor. */

import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import type { Counter } from "#base/metric";
import { findErrorDefinition } from "#core/errors/index";
import {
  type ChangePosition,
  type ChangeRow,
  changeLogEndPosition,
} from "#core/state-machine/index";
import {
  isWithinRestrictions,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";
import { encodeFeedCursor, parseFeedCursor } from "./cursor.ts";
import type { FeedEvent } from "./feed-event.ts";
import { type FeedPartitions, foreignCursorError, LONG_POLL_MS } from "./feed-partitions.ts";

const RETRY_MS = 500;

export interface FollowRequest {
  /** A cursor, `oldest` or `now`. */
  readonly cursor: string;
  /** The services to include. Undefined means all services in the feed. */
  readonly services: readonly string[] | undefined;
  /** The restrictions of the client's token. */
  readonly limits: TokenRestrictions | undefined;
  /** Must abort when the client disconnects or its response is complete. */
  readonly signal: AbortSignal;
}

interface ReaderParts {
  readonly partitions: FeedPartitions;
  readonly feedId: number;
  readonly scheduler: Scheduler;
  readonly delivered: Counter;
}

/**
 * Reads the feed for one client. It holds one page at a time, and reads the next only when the
 * client wants it. Partitions with changes are read round-robin, and idle partitions are watched
 * with a long poll to their leader.
 */
export class FeedReader {
  readonly #parts: ReaderParts;
  readonly #request: FollowRequest;
  readonly #positions: ChangePosition[];
  /** Each partition's last change number at the time the reader was opened. */
  readonly #ends: readonly number[];
  /** Indexes of the partitions that have something to read. */
  readonly #ready: number[] = [];
  #wake: AbortController | undefined;

  /**
   * Opens a reader at the request's cursor.
   * @throws ServerError if the cursor cannot be continued without a gap
   */
  static async open(parts: ReaderParts, request: FollowRequest): Promise<FeedReader> {
    const { partitions, feedId } = parts;
    const { cursor } = request;
    const given = cursor === "oldest" || cursor === "now" ? undefined : parseFeedCursor(cursor);
    if (given && (given.feedId !== feedId || given.positions.length !== partitions.ids.length)) {
      throw foreignCursorError();
    }
    const ranges = await Promise.all(
      partitions.ids.map(async (id, index) => {
        const after = given?.positions[index];
        const { head } = await partitions.read(id, {
          feedId,
          isPeek: true,
          ...(after && { after }),
        });
        const end = changeLogEndPosition(head);
        return { position: after ?? (cursor === "now" ? end : head.start), end: end.number };
      }),
    );
    return new FeedReader(parts, request, ranges);
  }

  private constructor(
    parts: ReaderParts,
    request: FollowRequest,
    ranges: readonly { readonly position: ChangePosition; readonly end: number }[],
  ) {
    this.#parts = parts;
    this.#request = request;
    this.#positions = ranges.map(({ position }) => position);
    this.#ends = ranges.map(({ end }) => end);
    for (const index of ranges.keys()) void this.#watch(index);
    request.signal.addEventListener("abort", () => this.#wake?.abort(), { once: true });
  }

  /** The cursor after the last change that was consumed. */
  get cursor(): string {
    return encodeFeedCursor({ feedId: this.#parts.feedId, positions: this.#positions });
  }

  /** Whether the reader has passed all changes that existed when it was opened. */
  get isCurrent(): boolean {
    return this.#positions.every(({ number }, index) => number >= (this.#ends[index] ?? 0));
  }

  /** True once the client has disconnected or the node is stopping. */
  get isOver(): boolean {
    return this.#request.signal.aborted;
  }

  /**
   * Returns the next changes of one partition. The result is empty if nothing happens for `waitMs`,
   * or if all changes are filtered out for this client. The cursor advances during iteration, so
   * consume the whole result before the next call.
   *
   * @throws ServerError if the stream cannot continue without a gap
   */
  async next(waitMs: number): Promise<Iterable<FeedEvent>> {
    const { partitions, feedId, scheduler } = this.#parts;
    if (this.#ready.length === 0 && !this.isOver) {
      this.#wake = new AbortController();
      await sleep(scheduler, waitMs, this.#wake.signal);
    }
    const index = this.#ready.shift();
    if (index === undefined) return [];
    const { id, after } = this.#positionAt(index);
    try {
      const { rows, readableUpTo } = await partitions.read(id, { feedId, after });
      return this.#take(index, rows, readableUpTo);
    } catch (error) {
      if (!isTemporary(error)) throw error;
      void this.#watch(index);
      return [];
    }
  }

  *#take(index: number, rows: readonly ChangeRow[], readableUpTo: number): Iterable<FeedEvent> {
    const { partitions, delivered } = this.#parts;
    const { services, limits } = this.#request;
    const { id } = this.#positionAt(index);
    for (const row of rows) {
      const event = partitions.open(id, row);
      this.#positions[index] = { number: row.number, mark: row.mark };
      if (event === undefined || !isWithinRestrictions(limits, event)) continue;
      if (services !== undefined && !services.includes(event.service)) continue;
      delivered.add();
      yield event;
    }
    if ((rows.at(-1)?.number ?? readableUpTo) < readableUpTo) this.#ready.push(index);
    else void this.#watch(index);
  }

  /**
   * Polls a partition, and marks it ready when it has changes or an error that must reach the
   * client.
   */
  async #watch(index: number): Promise<void> {
    const { partitions, feedId, scheduler } = this.#parts;
    const { id, after } = this.#positionAt(index);
    while (!this.isOver) {
      try {
        const page = await partitions.read(id, {
          feedId,
          after,
          waitMs: LONG_POLL_MS,
          isPeek: true,
        });
        if (page.readableUpTo > after.number) break;
      } catch (error) {
        if (!isTemporary(error)) break;
        await sleep(scheduler, RETRY_MS, this.#request.signal);
      }
    }
    this.#ready.push(index);
    this.#wake?.abort();
  }

  #positionAt(index: number): { readonly id: number; readonly after: ChangePosition } {
    const id = this.#parts.partitions.ids[index] as number;
    return { id, after: this.#positions[index] as ChangePosition };
  }
}

/**
 * Returns whether an error is retryable, such as a missing leader or a failed node. The stream then
 * waits for the next leader.
 */
function isTemporary(error: unknown): boolean {
  return findErrorDefinition(String((error as { code?: unknown }).code))?.retryable === true;
}
