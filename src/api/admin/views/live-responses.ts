/**
 * Long polling for responses that the console keeps on screen. A client that has a response waits
 * for the next one. After a change, the node computes the new response once for all clients with
 * the same query, and spends only a bounded share of a CPU core on this.
 */
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterInvocationChanges, InvocationChangeReader } from "#runtime/partition/index";
import { AdminError } from "../admin-error.ts";

/** A JSON response and its ETag. */
export interface LongPollResponse {
  /** A weak ETag, since it stays the same whatever the compression and the `as_of` time. */
  readonly etag: string;
  readonly bytes: Uint8Array;
}

/** A query that clients poll. */
export interface LongPollQuery {
  /** Cache key. Equal queries have equal names. */
  readonly name: string;
  /**
   * The response is recomputed after this time even if nothing has changed. The default is a
   * minute.
   */
  readonly ageMsMax?: number;
  /**
   * Computes the response.
   *
   * @param isRenewal whether this is a refresh for polling clients, in which expensive parts may be
   *   some seconds old
   * @param signal aborts when all clients that wait for the response have disconnected
   */
  readonly answer: (isRenewal: boolean, signal: AbortSignal) => Promise<object>;
}

/** A client that waits for the next response. */
export interface LongPollClient {
  /** The client's `if-none-match` header. */
  readonly known: string;
  readonly waitMs: number;
  readonly signal: AbortSignal;
}

/**
 * Timing hints that the SQL index adds to a refreshed response. They are removed before the
 * response goes to clients.
 */
interface Pace {
  /**
   * Milliseconds until the SQL index has newer counts. Set only if the response contains cached
   * counts.
   */
  readonly renew_in_ms?: number;
  /**
   * Time that the computation waited for other queries, or for routine updates of the SQL index. It
   * does not count toward the refresh's CPU cost.
   */
  readonly waited_ms?: number;
}

interface ComputedResponse extends LongPollResponse {
  /** Sequence number of the computation. A response with a higher number is more recent. */
  readonly order: number;
  /**
   * The number of cluster changes that the cache had seen when this response's computation began. A
   * higher count later means that the response is stale.
   */
  readonly changeCount: number;
  readonly costMs: number;
  readonly staleAtMs: number;
  /**
   * False while the SQL index is still being built, so that the response is incomplete and reports
   * the progress.
   */
  readonly isWhole: boolean;
}

interface Topic {
  readonly query: LongPollQuery;
  latest: ComputedResponse | undefined;
  /** Computation times of the last few refreshes. */
  costsMs: readonly number[];
  clientCount: number;
  /** Aborts the refresh when the last waiting client disconnects. */
  wanted: AbortController;
  usedAtMs: number;
  /** The next refresh, shared by all waiting clients. */
  next: Promise<void> | undefined;
  /** An immediate refresh, for clients that cannot wait for the next regular refresh. */
  urgent: { readonly order: number; readonly made: Promise<ComputedResponse> } | undefined;
}

/** Share of a CPU core that all refreshes together may use. */
const SHARE = 0.015;
/** Number of recent computation times that are kept for each query. */
const COSTS = 4;
/** Minimum time between two refreshes. People do not read faster. */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 10_000;
/**
 * Default maximum age of a response. Figures such as "last hour" change even when nothing happens.
 */
const AGE_MS_MAX = 60_000;
const CHANGES_PACE_MS = 200;
const CLIENTS_MAX = 256;
const TOPICS_MAX = 64;
/**
 * A long-poll query counts as in use for this long after its last client has left. Clients poll
 * again immediately or not at all.
 */
const USED_MS = 2_000;
const UNUSED_MS = 10_000;
const STAYS = new AbortController().signal;
const AS_OF = /"as_of":"[^"]*",?/;

/**
 * Returns true if the client already has this response. `if-none-match` may list several ETags, and
 * proxies alter them: `W/"x"` may arrive as `"x"` or as `"x-gzip"`.
 */
export function matchesIfNoneMatch({ etag }: LongPollResponse, ifNoneMatch: string): boolean {
  return ifNoneMatch.includes(etag.slice(etag.indexOf('"'), -1));
}

/**
 * Caches and refreshes the responses of the long-polling routes, which call it through
 * `replyWithLongPoll`.
 *
 * Each distinct query has a topic that holds its latest response. While clients wait, the class
 * subscribes to the cluster's changes and counts them. A response is stale once that count has
 * grown or its maximum age has passed. Stale topics are refreshed together, in rounds whose spacing
 * grows with their cost. A waiting client returns as soon as the latest ETag differs from its own.
 */
export class LongPollCache {
  readonly #changes: Pick<ClusterInvocationChanges, "subscribe">;
  readonly #topics = new Map<string, Topic>();
  #reader: InvocationChangeReader | undefined;
  #changeCount = 0;
  #heard = Promise.withResolvers<void>();
  #turn: Promise<void> | undefined;
  #lastTurnMs = 0;
  #lastOrder = 0;
  #forgottenUpTo = 0;
  #clientCount = 0;
  #unusedTimer: NodeJS.Timeout | undefined;

  constructor(changes: Pick<ClusterInvocationChanges, "subscribe">) {
    this.#changes = changes;
  }

  /**
   * Returns a response that reflects all changes applied so far.
   * @param willPoll whether the client will poll for changes. If so, it gets the cached response,
   *   provided that nothing has changed since
   * @param signal aborts when the client disconnects
   */
  async answer(
    query: LongPollQuery,
    willPoll: boolean,
    signal: AbortSignal = STAYS,
  ): Promise<LongPollResponse> {
    if (!willPoll) {
      const made = await this.#make(query, false, signal);
      // Update the cache, so that the client cannot get an older response later.
      const known = this.#topics.get(query.name);
      if (known !== undefined) keepNewest(known, made);
      return made;
    }
    const topic = this.#topicOf(query);
    const { latest } = topic;
    if (latest !== undefined && this.#isCurrent(latest)) return latest;
    const made = await this.#make(query, false, signal);
    keepNewest(topic, made);
    return made;
  }

  #isCurrent({ isWhole, changeCount, staleAtMs }: ComputedResponse): boolean {
    const isSame = changeCount === this.#changeCount && this.#reader?.hasChanges === false;
    return isWhole && isSame && performance.now() < staleAtMs;
  }

  /**
   * Resolves with a response that differs from the client's. Resolves with undefined if there is
   * none before the timeout. The client's response is then still current, however short the timeout
   * was.
   *
   * @throws AdminError if too many clients wait
   */
  async next(query: LongPollQuery, client: LongPollClient): Promise<LongPollResponse | undefined> {
    if (this.#clientCount >= CLIENTS_MAX) {
      const message = `${CLIENTS_MAX} clients wait for changes at this node; close some pages`;
      throw new AdminError("TOO_MANY_REQUESTS", message, { headers: { "retry-after": "10" } });
    }
    if (client.signal.aborted) return undefined;
    const topic = this.#topicOf(query);
    const isOver = AbortSignal.any([client.signal, AbortSignal.timeout(client.waitMs)]);
    const over = new Promise<void>((resolve) => {
      isOver.addEventListener("abort", () => resolve(), { once: true });
    });
    const orderAtRequest = this.#lastOrder;
    const isKept = topic.clientCount > 0 || topic.usedAtMs + USED_MS > performance.now();
    this.#clientCount++;
    topic.clientCount++;
    const left = new Promise<undefined>((resolve) => {
      client.signal.addEventListener("abort", () => resolve(undefined), { once: true });
    });
    try {
      // If no client has polled this query lately, refresh the response first: both the cached copy
      // and the client's may be stale.
      if (!isKept) await Promise.race([this.#makeSince(topic, orderAtRequest), left]);
      while (!isOver.aborted) {
        const { latest } = topic;
        if (latest !== undefined && !matchesIfNoneMatch(latest, client.known)) return latest;
        topic.next ??= this.#makeNext(topic).finally(() => {
          topic.next = undefined;
        });
        await Promise.race([topic.next, over]);
      }
      if (client.signal.aborted) return undefined;
      const last = await Promise.race([this.#makeSince(topic, orderAtRequest), left]);
      return last === undefined || matchesIfNoneMatch(last, client.known) ? undefined : last;
    } finally {
      this.#clientCount--;
      topic.clientCount--;
      topic.usedAtMs = performance.now();
      if (topic.clientCount === 0) {
        topic.wanted.abort();
        topic.wanted = new AbortController();
      }
    }
  }

  /**
   * Marks all cached responses as stale. The cache notices changes of invocations itself; other
   * code calls this for all other changes.
   */
  noteChange(): void {
    this.#changeCount++;
    const heard = this.#heard;
    this.#heard = Promise.withResolvers();
    heard.resolve();
  }

  /** Drops all responses, including those being computed. Waiting clients get new responses. */
  forget(): void {
    this.#forgottenUpTo = this.#lastOrder;
    for (const topic of this.#topics.values()) {
      topic.latest = undefined;
      topic.urgent = undefined;
    }
    this.noteChange();
  }

  /**
   * Resolves with a query's response that is up to date, or that was computed after the computation
   * numbered `order`. Starts a computation if there is no such response.
   */
  async #makeSince(topic: Topic, order: number): Promise<ComputedResponse> {
    const { latest } = topic;
    if (latest !== undefined && (latest.order > order || this.#isCurrent(latest))) return latest;
    if (topic.urgent === undefined || topic.urgent.order <= order) {
      const made = this.#renew(topic);
      topic.urgent = { order: this.#lastOrder, made };
    }
    return topic.urgent.made;
  }

  #topicOf(query: LongPollQuery): Topic {
    this.#listen();
    const known = this.#topics.get(query.name);
    if (known !== undefined) return known;
    for (const [name, { clientCount }] of this.#topics) {
      if (this.#topics.size < TOPICS_MAX) break;
      if (clientCount === 0) this.#topics.delete(name);
    }
    const topic: Topic = {
      query,
      latest: undefined,
      costsMs: [],
      clientCount: 0,
      wanted: new AbortController(),
      usedAtMs: Number.NEGATIVE_INFINITY,
      next: undefined,
      urgent: undefined,
    };
    this.#topics.set(query.name, topic);
    return topic;
  }

  /**
   * Waits until the response is stale and the next round of refreshes is due, and then refreshes
   * it.
   */
  async #makeNext(topic: Topic): Promise<void> {
    const { latest } = topic;
    if (latest?.isWhole === true) {
      const { staleAtMs } = latest;
      while (latest.changeCount === this.#changeCount && performance.now() < staleAtMs) {
        const restMs = staleAtMs - performance.now();
        await Promise.race([this.#heard.promise, sleep(restMs, undefined, { ref: false })]);
      }
    }
    await this.#nextTurn();
    if (topic.clientCount > 0) await this.#renew(topic);
  }

  /**
   * Resolves when the next round of refreshes is due. Refreshing queries together costs less, and
   * the rounds are spaced to stay within `SHARE`.
   */
  #nextTurn(): Promise<void> {
    const inUse = [...this.#topics.values()].filter(
      ({ clientCount, usedAtMs }) => clientCount > 0 || usedAtMs + USED_MS > performance.now(),
    );
    // Estimate a query's CPU cost by its fastest recent refresh, since other work on the machine
    // inflates the slower timings.
    const costOf = ({ costsMs }: Topic) => (costsMs.length === 0 ? 0 : Math.min(...costsMs));
    const costMs = inUse.reduce((sum, topic) => sum + costOf(topic), 0);
    const pauseMs = Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, costMs / SHARE));
    const restMs = Math.max(0, this.#lastTurnMs + pauseMs - performance.now());
    this.#turn ??= sleep(restMs, undefined, { ref: false }).then(() => {
      this.#turn = undefined;
      this.#lastTurnMs = performance.now();
    });
    return this.#turn;
  }

  /** Computes a new response for all waiting clients. */
  async #renew(topic: Topic): Promise<ComputedResponse> {
    const { signal } = topic.wanted;
    try {
      const made = await this.#make(topic.query, true, signal);
      topic.costsMs = [...topic.costsMs.slice(1 - COSTS), made.costMs];
      keepNewest(topic, made);
      return made;
    } catch (error) {
      // Retry if the computation was aborted, but new clients have arrived since and wait for it.
      if (signal.aborted && topic.clientCount > 0) return this.#renew(topic);
      throw error;
    }
  }

  async #make(
    query: LongPollQuery,
    isRenewal: boolean,
    signal: AbortSignal,
  ): Promise<ComputedResponse> {
    const { answer, ageMsMax = AGE_MS_MAX } = query;
    const order = ++this.#lastOrder;
    const changeCount = this.#changeCount;
    const startMs = performance.now();
    const isForgotten = () => order <= this.#forgottenUpTo;
    // Ignore an error if `forget` was called during the computation, since the SQL index aborts its
    // queries at the same time.
    const found = await answer(isRenewal, signal).catch((error: unknown) => {
      if (!isForgotten()) throw error;
      return {};
    });
    if (isForgotten()) return this.#make(query, isRenewal, signal);
    const { renew_in_ms = ageMsMax, waited_ms = 0, ...json }: Pace = found;
    const text = JSON.stringify(json);
    const digest = createHash("sha1").update(text.replace(AS_OF, "")).digest("base64url");
    return {
      etag: `W/"${digest}"`,
      bytes: Buffer.from(text),
      order,
      changeCount,
      costMs: Math.max(0, performance.now() - startMs - waited_ms),
      staleAtMs: performance.now() + Math.min(ageMsMax, renew_in_ms),
      isWhole: !("indexing" in json) || json.indexing === null,
    };
  }

  /** Subscribes to the cluster's changes for as long as clients poll. */
  #listen(): void {
    this.#unusedTimer ??= setTimeout(() => this.#rest(), UNUSED_MS).unref();
    this.#unusedTimer.refresh();
    if (this.#reader !== undefined) return;
    const reader = this.#changes.subscribe();
    this.#reader = reader;
    void this.#count(reader);
  }

  async #count(reader: InvocationChangeReader): Promise<void> {
    while ((await reader.next()) !== undefined) {
      this.noteChange();
      await sleep(CHANGES_PACE_MS, undefined, { ref: false });
    }
  }

  #rest(): void {
    if (this.#clientCount > 0) {
      this.#unusedTimer?.refresh();
      return;
    }
    clearTimeout(this.#unusedTimer);
    this.#unusedTimer = undefined;
    this.#topics.clear();
    this.#reader?.close();
    this.#reader = undefined;
  }
}

function keepNewest(topic: Topic, made: ComputedResponse): void {
  if (made.order > (topic.latest?.order ?? 0)) topic.latest = made;
}
