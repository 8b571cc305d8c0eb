import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import { decode, encode } from "#base/wire-codec";
import { ClusterError, type NodeCalls } from "#cluster";
import { CHANGES_SERVICE, changesReplyCodec, changesRequestCodec } from "./change-service.ts";
import {
  type InvocationChangeReader,
  type InvocationChanges,
  InvocationNotifier,
} from "./invocation-notifier.ts";

export interface ClusterInvocationChangesOptions {
  readonly nodeId: number;
  readonly calls: NodeCalls;
  readonly scheduler: Scheduler;
  /** Source of the invocation changes on this node. */
  readonly feed: InvocationNotifier;
  /** Nodes that may lead partitions. */
  nodeIds(): readonly number[];
}

/** Minimum time between two polls of a node. */
const PACE_MS = 200;
/** Delay before retrying a node after a failed poll. */
const RETRY_MS = 1_000;
/**
 * After this many failed polls of a node in a row, readers are told that any invocation may have
 * changed. One failure needs no such notice, since the node's next reply gives it.
 */
const FAILURES_UNTIL_NOTIFY = 2;
/** Interval between checks for nodes that have joined or left. */
const NODES_MS = 2_000;

/**
 * Reports which invocations change anywhere in the cluster, as seen by the partition leaders. It
 * polls the other nodes only while it has readers, and all readers share those polls.
 */
export class ClusterInvocationChanges implements Pick<InvocationChanges, "subscribe"> {
  readonly #options: ClusterInvocationChangesOptions;
  readonly #feed = new InvocationNotifier();
  #listening: AbortController | undefined;

  constructor(options: ClusterInvocationChangesOptions) {
    this.#options = options;
  }

  subscribe(): InvocationChangeReader {
    const reader = this.#feed.subscribe();
    if (this.#listening === undefined) this.#begin();
    return {
      get hasChanges() {
        return reader.hasChanges;
      },
      next: () => reader.next(),
      close: () => {
        reader.close();
        if (!this.#feed.isWatched) this.close();
      },
    };
  }

  /** Stops listening for changes until the next reader subscribes. */
  close(): void {
    this.#listening?.abort();
    this.#listening = undefined;
  }

  #begin(): void {
    const listening = new AbortController();
    const { signal } = listening;
    this.#listening = listening;
    void this.#followOwn(signal);
    void this.#followOthers(signal);
  }

  async #followOthers(signal: AbortSignal): Promise<void> {
    const heard = new Map<number, AbortController>();
    while (!signal.aborted) {
      const nodes = this.#options.nodeIds().filter((node) => node !== this.#options.nodeId);
      for (const node of nodes) {
        if (heard.has(node)) continue;
        const leaving = new AbortController();
        heard.set(node, leaving);
        void this.#follow(node, AbortSignal.any([signal, leaving.signal]));
      }
      for (const [node, leaving] of heard) {
        if (nodes.includes(node)) continue;
        leaving.abort();
        heard.delete(node);
      }
      await sleep(this.#options.scheduler, NODES_MS, signal);
    }
  }

  async #followOwn(signal: AbortSignal): Promise<void> {
    const reader = this.#options.feed.subscribeToLed();
    signal.addEventListener("abort", () => reader.close());
    for (;;) {
      const changes = await reader.next();
      if (changes === undefined) return;
      if (changes.isPartial) this.#feed.notifyAllChanged();
      else this.#feed.notify(changes.ids, true);
    }
  }

  async #follow(nodeId: number, signal: AbortSignal): Promise<void> {
    const { calls, scheduler } = this.#options;
    const target = { nodeId, service: CHANGES_SERVICE };
    for (let session = "", failures = 0; !signal.aborted;) {
      let pauseMs = PACE_MS;
      try {
        const answer = await calls.call(target, encode(changesRequestCodec, { session }), {
          signal,
        });
        const { session: next, ids, isPartial } = decode(changesReplyCodec, answer);
        [session, failures] = [next, 0];
        if (isPartial) this.#feed.notifyAllChanged();
        else this.#feed.notify(ids, true);
      } catch (error) {
        // Readers learn of missed changes when the node responds again, or from the next leader.
        session = "";
        pauseMs = RETRY_MS;
        const isEarlier = error instanceof ClusterError && error.code === "SERVICE_UNKNOWN";
        // If a node stays unreachable, tell readers once to reread everything, which shows them
        // that their data may be stale.
        if (isEarlier || ++failures === FAILURES_UNTIL_NOTIFY) this.#feed.notifyAllChanged();
      }
      await sleep(scheduler, pauseMs, signal);
    }
  }
}
