import type { Clock, Scheduler } from "#base/clock";
import type { IsScopeKeyDestroyed } from "#core/model/index";
import { partitionReplyCodec } from "#core/records/reply-codec";
import type { WaitingCaller } from "../caller.ts";
import type { PartitionReply, PartitionRequest } from "../client.ts";
import { encodeLeaderResponse } from "./call-codec.ts";

/**
 * Replies are kept for this time, which is longer than it takes to notice a lost connection and
 * retry.
 */
const KEPT_MS = 45_000;
/** Limits on the number and total size of the replies that this node keeps. */
const COUNT_MAX = 4_096;
const BYTES_MAX = 8 * 1024 * 1024;

interface KeptAnswer {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly atMs: number;
  readonly scope: string | undefined;
  older: KeptAnswer | undefined;
  newer: KeptAnswer | undefined;
}

/**
 * Caches the results of calls that other nodes forwarded, where the partition's tables do not
 * retain them for long enough. If a response gets lost, the retry is answered from here, since the
 * call does not run again.
 */
export class ReplyCache {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #answers = new Map<string, KeptAnswer>();
  /**
   * The replies also form a list by age. Finding the first entry of the map would have to skip
   * thousands of deleted ones for each reply.
   */
  #oldest: KeptAnswer | undefined;
  #newest: KeptAnswer | undefined;
  #bytes = 0;

  constructor({ clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler }) {
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  /**
   * Returns the cache key of a call whose result must be cached, or undefined for other requests.
   */
  nameOf(request: PartitionRequest, deduplicationId: string | undefined): string | undefined {
    if (request.kind !== "append-invocation" || request.mode !== "call") return undefined;
    const { id, retention } = request.request;
    return retention.completionMs > KEPT_MS ? undefined : `${id} ${deduplicationId ?? ""}`;
  }

  /**
   * Wraps a caller so that its disconnect is reported only after `KEPT_MS`. The node thus keeps
   * waiting for the reply, since the caller may only have lost its connection.
   */
  outwait(caller: WaitingCaller): WaitingCaller {
    return {
      onAbandoned: (callback) =>
        caller.onAbandoned(() => void this.#scheduler.after(KEPT_MS, callback)),
    };
  }

  /** Returns the cached reply for a retried call. */
  find(name: string): Uint8Array | undefined {
    return this.#answers.get(name)?.bytes;
  }

  /** Caches a reply, and returns its encoded response. */
  keep(name: string, reply: PartitionReply): Uint8Array {
    const atMs = this.#clock.monotonicMs();
    const bytes = encodeLeaderResponse(partitionReplyCodec, reply).slice();
    this.#forget(name);
    const scope = reply.kind === "result" ? reply.target?.scope : undefined;
    const answer = { name, bytes, atMs, scope, older: this.#newest, newer: undefined };
    if (this.#newest === undefined) this.#oldest = answer;
    else this.#newest.newer = answer;
    this.#newest = answer;
    this.#answers.set(name, answer);
    this.#bytes += bytes.length;
    while (this.#oldest !== undefined) {
      const isFull = this.#answers.size > COUNT_MAX || this.#bytes > BYTES_MAX;
      if (!isFull && this.#oldest.atMs + KEPT_MS > atMs) break;
      this.#forget(this.#oldest.name);
    }
    return bytes;
  }

  forgetDestroyed(isDestroyed: IsScopeKeyDestroyed): void {
    for (const [name, { scope }] of this.#answers) if (isDestroyed(scope)) this.#forget(name);
  }

  #forget(name: string): void {
    const answer = this.#answers.get(name);
    if (answer === undefined) return;
    this.#answers.delete(name);
    this.#bytes -= answer.bytes.length;
    const { older, newer } = answer;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
  }
}
