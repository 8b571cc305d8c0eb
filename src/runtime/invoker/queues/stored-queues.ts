import type { InvocationHandover, InvokerHost } from "../invoker-contract.ts";

/** The fields that decide on which deployment an invocation runs. */
export type InvocationDestination = Pick<InvocationHandover, "target" | "pinnedId">;

/** The invocations of one handler and pinned deployment that stay in a partition's store. */
export interface StoredQueue extends InvocationDestination {
  /**
   * Number of invocations that wait in the store. Those that have ended there still count until the
   * next scan of the store ends.
   */
  count: number;
  /** Invocations that were left in the store since the current scan of the store began. */
  leftInPass: number;
  /**
   * Scans of the store that must complete, even if the invoker is full, before `count` is correct
   * again.
   */
  passesToRecount: number;
}

/**
 * Bounds the memory for invocations that wait for a slot or for an unreachable deployment. Beyond
 * the bound, the invoker only counts them. They remain in their partition's store as running, and
 * the leader scans that table repeatedly to hand them over again.
 */
export class StoredQueues {
  readonly #waitingMax: number;
  readonly #countWaiting: (destination: InvocationDestination) => number;
  readonly #hosts = new Map<InvokerHost, Map<string, StoredQueue>>();

  /**
   * @param countWaiting counts the invocations in memory that are queued for the same destination
   */
  constructor(waitingMax: number, countWaiting: (destination: InvocationDestination) => number) {
    this.#waitingMax = waitingMax;
    this.#countWaiting = countWaiting;
  }

  get count(): number {
    return this.all().reduce((sum, queue) => sum + queue.count, 0);
  }

  all(): StoredQueue[] {
    return [...this.#hosts.values()].flatMap((queues) => [...queues.values()]);
  }

  /**
   * Returns true if too many invocations wait in memory, so that this one is only counted and stays
   * in the partition's store.
   */
  keeps(host: InvokerHost, handover: InvocationHandover): boolean {
    const queue = this.#hosts.get(host)?.get(keyOf(handover));
    const isCounted = queue !== undefined && handover.isFromPass === true;
    // While others wait in the store, new invocations get only half of the capacity, or they would
    // starve those others.
    const capacity = queue === undefined || isCounted ? this.#waitingMax : this.#waitingMax / 2;
    // Always accept an invocation under a flow control limit. Only an attempt frees its slot in the
    // limit, for which other services may wait.
    const isLimited = handover.grant !== undefined || handover.mustAsk === true;
    if (isLimited || this.#countWaiting(handover) < capacity) {
      if (isCounted && queue.count > 0) queue.count--;
      return false;
    }
    const kept = queue ?? this.#add(host, handover);
    kept.leftInPass++;
    if (!isCounted) kept.count++;
    return true;
  }

  /**
   * Requests a recount of all queues. That takes two scans of the store, since the current scan is
   * partly done.
   */
  recount(): void {
    for (const queue of this.all()) queue.passesToRecount = 2;
  }

  /**
   * Whether the scan for stored invocations should continue, because the invoker has capacity or
   * needs a recount.
   */
  wantsMore(host: InvokerHost): boolean {
    const wants = (queue: StoredQueue) =>
      queue.passesToRecount > 0 || this.#countWaiting(queue) < this.#waitingMax;
    return this.#hosts.get(host)?.values().some(wants) === true;
  }

  beginPass(host: InvokerHost): void {
    for (const queue of this.#hosts.get(host)?.values() ?? []) queue.leftInPass = 0;
  }

  /**
   * Ends a scan of the store. Each invocation that was stored at `beginPass` has been handed over
   * again.
   * @returns true if another scan is needed
   */
  endPass(host: InvokerHost): boolean {
    const queues = this.#hosts.get(host);
    for (const [key, queue] of queues ?? []) {
      queue.count = Math.min(queue.count, queue.leftInPass);
      if (queue.passesToRecount > 0) queue.passesToRecount--;
      if (queue.leftInPass === 0) queues?.delete(key);
    }
    if (queues?.size === 0) this.forget(host);
    return this.#hosts.has(host);
  }

  forget(host: InvokerHost): void {
    this.#hosts.delete(host);
  }

  #add(host: InvokerHost, { target, pinnedId }: InvocationDestination): StoredQueue {
    const queue = { target, pinnedId, count: 0, leftInPass: 0, passesToRecount: 0 };
    const known = this.#hosts.get(host);
    this.#hosts.set(host, (known ?? new Map<string, StoredQueue>()).set(keyOf(queue), queue));
    if (known === undefined) host.onLeftInStore?.();
    return queue;
  }
}

function keyOf({ target, pinnedId }: InvocationDestination): string {
  return `${target.service}/${target.handler} ${pinnedId}`;
}
