import type { InvocationId } from "#core/model/index";
import type { PartitionClient } from "../client.ts";
import { type InvocationProgress, type KnownProgress, progressTokenOf } from "./progress.ts";

/** An update that `ProgressFollower.next` returns. */
export type ProgressUpdate =
  | {
      readonly kind: "progress";
      readonly progress: InvocationProgress;
      /** The known progress before this update. */
      readonly before: KnownProgress;
    }
  /** The invocation does not exist, or no longer exists. */
  | { readonly kind: "gone" }
  /** A new invocation has reused the id, so earlier updates do not apply to it. */
  | { readonly kind: "replaced" };

/** Follows the progress of one invocation, and remembers how much it has received. */
export class ProgressFollower {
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

  /** Waits for the next update. Rejects with `REQUEST_ABORTED` when the signal aborts. */
  async next(signal: AbortSignal): Promise<ProgressUpdate> {
    const before = this.#known;
    // A completed invocation will not change again. Omit the last seen state, so that the leader
    // replies immediately instead of waiting for a change.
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
      mark: hasMore ? before.mark : progressTokenOf(progress),
    };
    return { kind: "progress", progress, before };
  }
}
