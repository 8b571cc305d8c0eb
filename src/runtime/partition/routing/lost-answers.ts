import type { Clock, Scheduler } from "#base/clock";
import type { IsDestroyed } from "#core/model/index";
import { partitionReplyCodec } from "#core/records/reply-codec";
import type { Caller } from "../caller.ts";
import type { PartitionReply, PartitionRequest } from "../client.ts";
import { encodeAnswer } from "./call-codec.ts";

/** How long an answer is kept: longer than it takes to notice a lost connection and ask again. */
const KEPT_MS = 45_000;
/** Answers of this node, and the bytes of all of them. */
const COUNT_MAX = 4_096;
const BYTES_MAX = 8 * 1024 * 1024;

interface KeptAnswer {
  readonly bytes: Uint8Array;
  readonly atMs: number;
  readonly scope: string | undefined;
}

/**
 * Results of calls for other nodes that the tables do not keep: should one get lost on its way, the
 * call does not run again, and this is the only place that has its result.
 */
export class LostAnswers {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  /** In the order in which they were given. */
  readonly #answers = new Map<string, KeptAnswer>();
  #bytes = 0;

  constructor({ clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler }) {
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  /** What tells a call whose result has to be kept here; undefined for all other requests. */
  nameOf(request: PartitionRequest, deduplicationId: string | undefined): string | undefined {
    if (request.kind !== "append-invocation" || request.mode !== "call") return undefined;
    const { id, retention } = request.request;
    return retention.completionMs > KEPT_MS ? undefined : `${id} ${deduplicationId ?? ""}`;
  }

  /** Waits for the answer when the caller has gone, since it may have lost its connection only. */
  outwait(caller: Caller): Caller {
    return {
      onAbandoned: (callback) =>
        caller.onAbandoned(() => void this.#scheduler.after(KEPT_MS, callback)),
    };
  }

  /** The answer to a call that comes again. */
  find(name: string): Uint8Array | undefined {
    return this.#answers.get(name)?.bytes;
  }

  keep(name: string, reply: PartitionReply): void {
    const atMs = this.#clock.monotonicMs();
    const bytes = encodeAnswer(partitionReplyCodec, reply);
    this.#forget(name);
    const scope = reply.kind === "result" ? reply.target?.scope : undefined;
    this.#answers.set(name, { bytes, atMs, scope });
    this.#bytes += bytes.length;
    for (const [oldest, answer] of this.#answers) {
      const isFull = this.#answers.size > COUNT_MAX || this.#bytes > BYTES_MAX;
      if (!isFull && answer.atMs + KEPT_MS > atMs) return;
      this.#forget(oldest);
    }
  }

  forgetDestroyed(isDestroyed: IsDestroyed): void {
    for (const [name, { scope }] of this.#answers) if (isDestroyed(scope)) this.#forget(name);
  }

  #forget(name: string): void {
    const answer = this.#answers.get(name);
    if (answer === undefined) return;
    this.#answers.delete(name);
    this.#bytes -= answer.bytes.length;
  }
}
