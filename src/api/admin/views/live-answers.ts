/**
 * Answers that pages keep on their screens. A page that has one waits for the next, which the node
 * makes once for all pages that show the same, after a change, in a bounded part of a core.
 */
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { ChangeReader, ClusterChanges } from "#runtime/partition/index";
import { AdminError } from "../admin-error.ts";

/** JSON, and a name for what it says. */
export interface LiveAnswer {
  /** Weak, since it names the answer however it is compressed, and whenever it was made. */
  readonly etag: string;
  readonly bytes: Uint8Array;
}

/** A question that is asked again and again. */
export interface LiveQuestion {
  /** The same for the same question. */
  readonly name: string;
  /** After this time its answer is made anew, although nothing has happened; a minute if absent. */
  readonly ageMsMax?: number;
  /**
   * @param isRenewal it is asked again and again: what costs much may be some seconds old
   * @param signal aborts when all who wait for the answer have left
   */
  readonly answer: (isRenewal: boolean, signal: AbortSignal) => Promise<object>;
}

/** A client that waits for the next answer. */
export interface LiveClient {
  /** What it sends as `if-none-match`. */
  readonly known: string;
  readonly waitMs: number;
  readonly signal: AbortSignal;
}

/** What the index adds to an answer that is asked again and again; clients are not told. */
interface Pace {
  /** If it has old counts: when newer ones can be had. */
  readonly renew_in_ms?: number;
  /** For other answers, and for changes that the index takes in whether pages are open or not. */
  readonly waited_ms?: number;
}

interface Made extends LiveAnswer {
  /** Later ones know more. */
  readonly order: number;
  /** Number of changes that were heard of when it was begun. */
  readonly changeCount: number;
  readonly costMs: number;
  readonly staleAtMs: number;
  /** False while it says how far something is. */
  readonly isWhole: boolean;
}

interface Topic {
  readonly question: LiveQuestion;
  latest: Made | undefined;
  /** How long the last answers took that were made for clients who waited. */
  costsMs: readonly number[];
  clientCount: number;
  /** Ends what is made for them when the last one has left. */
  wanted: AbortController;
  usedAtMs: number;
  /** The next answer, for all who wait. */
  next: Promise<void> | undefined;
  /** One that is made for clients who cannot wait for it. */
  urgent: { readonly order: number; readonly made: Promise<Made> } | undefined;
}

/** Part of a core that all answers together may take. */
const SHARE = 0.015;
/** Of each question, the last ones count. */
const COSTS = 4;
/** Least time between two answers: people do not read faster. */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 10_000;
/** Time passes for "last hour" as well, though nothing happens. */
const AGE_MS_MAX = 60_000;
const CHANGES_PACE_MS = 200;
const CLIENTS_MAX = 256;
const TOPICS_MAX = 64;
/** Clients come back at once, or not at all. */
const USED_MS = 2_000;
const UNUSED_MS = 10_000;
const STAYS = new AbortController().signal;
const AS_OF = /"as_of":"[^"]*",?/;

/**
 * True if a client says that it has the answer. It may name several, and proxies change the names:
 * `W/"x"` may come as `"x"`, or as `"x-gzip"`.
 */
export function isKnown({ etag }: LiveAnswer, ifNoneMatch: string): boolean {
  return ifNoneMatch.includes(etag.slice(etag.indexOf('"'), -1));
}

export class LiveAnswers {
  readonly #changes: Pick<ClusterChanges, "subscribe">;
  readonly #topics = new Map<string, Topic>();
  #reader: ChangeReader | undefined;
  #changeCount = 0;
  #heard = Promise.withResolvers<void>();
  #turn: Promise<void> | undefined;
  #lastTurnMs = 0;
  #lastOrder = 0;
  #forgottenUpTo = 0;
  #clientCount = 0;
  #unusedTimer: NodeJS.Timeout | undefined;

  constructor(changes: Pick<ClusterChanges, "subscribe">) {
    this.#changes = changes;
  }

  /**
   * Answers with everything that is applied now.
   *
   * @param goesOn the client will want to know what changes: it gets what others have on their
   *               screens, if nothing has changed since
   * @param signal aborts when the client leaves
   */
  async answer(
    question: LiveQuestion,
    goesOn: boolean,
    signal: AbortSignal = STAYS,
  ): Promise<LiveAnswer> {
    if (!goesOn) {
      const made = await this.#make(question, false, signal);
      // The client must not get an older answer after this one.
      const known = this.#topics.get(question.name);
      if (known !== undefined) keepNewest(known, made);
      return made;
    }
    const topic = this.#topicOf(question);
    const { latest } = topic;
    if (latest !== undefined && this.#isCurrent(latest)) return latest;
    const made = await this.#make(question, false, signal);
    keepNewest(topic, made);
    return made;
  }

  #isCurrent({ isWhole, changeCount, staleAtMs }: Made): boolean {
    const isSame = changeCount === this.#changeCount && this.#reader?.hasNews === false;
    return isWhole && isSame && performance.now() < staleAtMs;
  }

  /**
   * Resolves with an answer that says something else than the one that a client has. Undefined if
   * there is none in time: what the client has is still true then, however short the time was.
   *
   * @throws AdminError if too many wait
   */
  async next(question: LiveQuestion, client: LiveClient): Promise<LiveAnswer | undefined> {
    if (this.#clientCount >= CLIENTS_MAX) {
      const message = `${CLIENTS_MAX} clients wait for changes at this node; close some pages`;
      throw new AdminError("TOO_MANY_REQUESTS", message, { headers: { "retry-after": "10" } });
    }
    if (client.signal.aborted) return undefined;
    const topic = this.#topicOf(question);
    const isOver = AbortSignal.any([client.signal, AbortSignal.timeout(client.waitMs)]);
    const over = new Promise<void>((resolve) => {
      isOver.addEventListener("abort", () => resolve(), { once: true });
    });
    const askedOrder = this.#lastOrder;
    const isKept = topic.clientCount > 0 || topic.usedAtMs + USED_MS > performance.now();
    this.#clientCount++;
    topic.clientCount++;
    const left = new Promise<undefined>((resolve) => {
      client.signal.addEventListener("abort", () => resolve(undefined), { once: true });
    });
    try {
      // An answer that was not asked for lately may be old, and so may be the client's.
      if (!isKept) await Promise.race([this.#makeSince(topic, askedOrder), left]);
      while (!isOver.aborted) {
        const { latest } = topic;
        if (latest !== undefined && !isKnown(latest, client.known)) return latest;
        topic.next ??= this.#makeNext(topic).finally(() => {
          topic.next = undefined;
        });
        await Promise.race([topic.next, over]);
      }
      if (client.signal.aborted) return undefined;
      const last = await Promise.race([this.#makeSince(topic, askedOrder), left]);
      return last === undefined || isKnown(last, client.known) ? undefined : last;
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

  /** Something has changed that answers tell, beside invocations. */
  noteChange(): void {
    this.#changeCount++;
    const heard = this.#heard;
    this.#heard = Promise.withResolvers();
    heard.resolve();
  }

  /** Drops all answers, also those that are being made; clients that wait get new ones. */
  forget(): void {
    this.#forgottenUpTo = this.#lastOrder;
    for (const topic of this.#topics.values()) {
      topic.latest = undefined;
      topic.urgent = undefined;
    }
    this.noteChange();
  }

  /** Resolves with an answer that was begun after another one, or has missed nothing since. */
  async #makeSince(topic: Topic, order: number): Promise<Made> {
    const { latest } = topic;
    if (latest !== undefined && (latest.order > order || this.#isCurrent(latest))) return latest;
    if (topic.urgent === undefined || topic.urgent.order <= order) {
      const made = this.#renew(topic);
      topic.urgent = { order: this.#lastOrder, made };
    }
    return topic.urgent.made;
  }

  #topicOf(question: LiveQuestion): Topic {
    this.#listen();
    const known = this.#topics.get(question.name);
    if (known !== undefined) return known;
    for (const [name, { clientCount }] of this.#topics) {
      if (this.#topics.size < TOPICS_MAX) break;
      if (clientCount === 0) this.#topics.delete(name);
    }
    const topic: Topic = {
      question,
      latest: undefined,
      costsMs: [],
      clientCount: 0,
      wanted: new AbortController(),
      usedAtMs: Number.NEGATIVE_INFINITY,
      next: undefined,
      urgent: undefined,
    };
    this.#topics.set(question.name, topic);
    return topic;
  }

  /** Waits until there is something to say, and until it may cost something again. */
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

  /** Answers are made together, which costs less, and not too often. */
  #nextTurn(): Promise<void> {
    const inUse = [...this.#topics.values()].filter(
      ({ clientCount, usedAtMs }) => clientCount > 0 || usedAtMs + USED_MS > performance.now(),
    );
    // What else the machine does delays some of them, and costs nothing.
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

  /** Makes an answer for all who wait. */
  async #renew(topic: Topic): Promise<Made> {
    const { signal } = topic.wanted;
    try {
      const made = await this.#make(topic.question, true, signal);
      topic.costsMs = [...topic.costsMs.slice(1 - COSTS), made.costMs];
      keepNewest(topic, made);
      return made;
    } catch (error) {
      // Others have come since, and wait for this one.
      if (signal.aborted && topic.clientCount > 0) return this.#renew(topic);
      throw error;
    }
  }

  async #make(question: LiveQuestion, isRenewal: boolean, signal: AbortSignal): Promise<Made> {
    const { answer, ageMsMax = AGE_MS_MAX } = question;
    const order = ++this.#lastOrder;
    const changeCount = this.#changeCount;
    const startMs = performance.now();
    const isForgotten = () => order <= this.#forgottenUpTo;
    // The index gives up its questions when it forgets, too.
    const found = await answer(isRenewal, signal).catch((error: unknown) => {
      if (!isForgotten()) throw error;
      return {};
    });
    if (isForgotten()) return this.#make(question, isRenewal, signal);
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

  /** Hears of changes as long as clients wait for answers. */
  #listen(): void {
    this.#unusedTimer ??= setTimeout(() => this.#rest(), UNUSED_MS).unref();
    this.#unusedTimer.refresh();
    if (this.#reader !== undefined) return;
    const reader = this.#changes.subscribe();
    this.#reader = reader;
    void this.#count(reader);
  }

  async #count(reader: ChangeReader): Promise<void> {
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

function keepNewest(topic: Topic, made: Made): void {
  if (made.order > (topic.latest?.order ?? 0)) topic.latest = made;
}
