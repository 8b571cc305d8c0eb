import type { InvocationId } from "#core/model/index";
import type { PartitionClient } from "../client.ts";
import { type InvocationProgress, type KnownProgress, markOf } from "./progress.ts";

/** What one who follows an invocation hears next. */
export type FollowedNews =
  | {
      readonly kind: "progress";
      readonly progress: InvocationProgress;
      /** What was known before. */
      readonly before: KnownProgress;
    }
  /** There is no such invocation, or not any more. */
  | { readonly kind: "gone" }
  /** Another run has taken the id: nothing of what was told is true of it. */
  | { readonly kind: "replaced" };

/** Follows one invocation, and remembers what was told of it. */
export class InvocationFollower {
  readonly #partitions: PartitionClient;
  readonly #id: InvocationId;
  #known: KnownProgress;

  constructor(partitions: PartitionClient, id: InvocationId, known: KnownProgress) {
    this.#partitions = partitions;
    this.#id = id;
    this.#known = known;
  }

  get known(): KnownProgress {
    return this.#known;
  }

  /** Waits for news. Rejects with `REQUEST_ABORTED` when the signal aborts. */
  async next(signal: AbortSignal): Promise<FollowedNews> {
    const before = this.#known;
    // The end comes right behind this status: there is nothing to wait for.
    const mark = before.mark === "completed" ? undefined : before.mark;
    const request = { invocationId: this.#id, known: { ...before, mark } };
    const progress = await this.#partitions.progress(request, signal);
    if (progress === undefined) return { kind: "gone" };
    const { incarnation, entries, hasMore } = progress;
    if (before.incarnation !== undefined && before.incarnation !== incarnation) {
      return { kind: "replaced" };
    }
    this.#known = {
      incarnation,
      entryCount: before.entryCount + entries.length,
      mark: hasMore ? before.mark : markOf(progress),
    };
    return { kind: "progress", progress, before };
  }
}
