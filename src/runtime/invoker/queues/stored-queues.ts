import type { Clock } from "#base/clock";
import type { InvocationId, LimitGrant } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { InvocationHandover, InvokerHost } from "../invoker-contract.ts";
import type { InvokerLimits } from "../resource-limits.ts";

/** Invocations that wait for their limits in the store are recounted at this interval. */
const RECOUNT_MS = 60_000;
/** Beyond the bound, this many invocations may ask their limits before they leave memory. */
const ASKING_MAX = 512;

/** The fields that decide on which deployment an invocation runs. */
export type InvocationDestination = Pick<InvocationHandover, "target" | "pinnedId">;

/**
 * Why invocations stay in the store. Each kind has its own capacity, so none blocks another.
 *
 * | kind       | the invocation                               | returns to memory            |
 * |------------|----------------------------------------------|------------------------------|
 * | `slot`     | waits for a slot                             | when fewer wait              |
 * | `admitted` | waits for a slot, and holds those of a limit | earlier than the kind `slot` |
 * | `limits`   | has asked its limits to admit a retry        | with their grant             |
 */
type StoredKind = "slot" | "admitted" | "limits";

/** The invocations of one kind, handler and pinned deployment that stay in a partition's store. */
export interface StoredQueue extends InvocationDestination {
  readonly kind: StoredKind;
  /**
   * Number of invocations that wait in the store. Those that have ended there still count until the
   * next scan of the store ends.
   */
  count: number;
  /**
   * The number of invocations that the invoker has declined, and left in the store, during the
   * current scan of the store.
   */
  leftInPass: number;
  /** The part of `leftInPass` that the scan itself has found. */
  foundInPass: number;
  /**
   * The number of full scans of the store until `count` is exact again. These scans run even if the
   * invoker is full.
   */
  passesToRecount: number;
  /** Monotonic time of the next recount, for the kind `limits`. */
  recountAtMs: number;
}

/** Hands one stored invocation over again, ahead of the scan. */
export type StoredInvocationReader = (id: InvocationId) => void;

interface StoredPartition {
  readonly queues: Map<string, StoredQueue>;
  read: StoredInvocationReader | undefined;
  /** The lowest log index of a grant whose invocation stayed in the store. */
  firstGrantIndex: number;
  hasNewQueue: boolean;
}

export interface StoredQueuesOptions {
  readonly limits: Pick<InvokerLimits, "waitingMax">;
  readonly clock: Clock;
  /** Counts the invocations of a service that wait for a slot. */
  countReady(service: string): number;
  /** Counts the invocations of a service that back off in memory. */
  countHeld(service: string): number;
}

/**
 * Bounds the memory for waiting invocations. Beyond the bounds, the invoker only counts them. They
 * remain in their partition's store as running, and the leader scans that table repeatedly to hand
 * them over again.
 */
export class StoredQueues {
  readonly #options: StoredQueuesOptions;
  readonly #hosts = new Map<InvokerHost, StoredPartition>();
  /** The invocations in memory that wait for their limits to admit a retry, by service. */
  readonly #asking = new Map<string, Set<ActiveInvocation>>();

  constructor(options: StoredQueuesOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.all().reduce((sum, queue) => sum + queue.count, 0);
  }

  all(): StoredQueue[] {
    return [...this.#hosts.values()].flatMap(({ queues }) => [...queues.values()]);
  }

  /**
   * Returns true if too many invocations wait in memory, so that this one is only counted and stays
   * in the partition's store.
   */
  keeps(host: InvokerHost, handover: InvocationHandover): boolean {
    // The invoker has asked for a renewed retry.
    if (handover.renewedFrom !== undefined) return false;
    const kind = kindOf(handover);
    const { isFromPass = false, isGranted, grant } = handover;
    if (isGranted === true) uncount(this.#find(host, "limits", handover));
    const queue = this.#find(host, kind, handover);
    const isCounted = queue !== undefined && isFromPass;
    if (this.#accepts(kind, handover, queue)) {
      if (isCounted) uncount(queue);
      return false;
    }
    const kept = queue ?? this.#add(host, kind, handover);
    kept.leftInPass++;
    if (!isCounted) kept.count++;
    if (isFromPass) kept.foundInPass++;
    if (grant !== undefined) this.#noteGrant(host, grant);
    return true;
  }

  noteAsking(active: ActiveInvocation): void {
    this.#asking.set(active.service, (this.#asking.get(active.service) ?? new Set()).add(active));
  }

  /** Notes that an invocation has got its grant, or has left the invoker. */
  endAsking(active: ActiveInvocation): void {
    if (active.limits !== undefined) this.#asking.get(active.service)?.delete(active);
  }

  /**
   * Returns true if too many retries wait for their limits in memory. This one is then counted as
   * stored, and the invoker must drop it.
   */
  evicts(active: ActiveInvocation): boolean {
    // The scan decides by the stored rows, so these must include all reports of the invocation.
    if (active.limits?.isAsking !== true || active.unappliedReports > 0) return false;
    if (this.#countAsking(active.service) <= this.#options.limits.waitingMax) return false;
    const { host } = active;
    const queue = this.#find(host, "limits", active) ?? this.#add(host, "limits", active);
    queue.count++;
    queue.leftInPass++;
    return true;
  }

  /** Sets the function by which `wake` reads an invocation of this partition. */
  setReader(host: InvokerHost, read: StoredInvocationReader): void {
    const partition = this.#hosts.get(host);
    if (partition !== undefined) partition.read = read;
  }

  /** Has a stored retry handed over now, because its limits have granted it. */
  wake(host: InvokerHost, id: InvocationId, grant: LimitGrant): void {
    const partition = this.#hosts.get(host);
    if (partition === undefined) return;
    this.#noteGrant(host, grant);
    if (partition.read === undefined) this.recount();
    else partition.read(id);
  }

  /**
   * Whether the grant at this log index was made for this leader. If its invocation is not in
   * memory, and no failure has ended the grant, then no attempt has used it.
   */
  isOwnGrant(host: InvokerHost, index: number): boolean {
    return index >= (this.#hosts.get(host)?.firstGrantIndex ?? Number.POSITIVE_INFINITY);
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
    const queues = [...(this.#hosts.get(host)?.queues.values() ?? [])];
    if (queues.some((queue) => queue.passesToRecount > 0 || this.#wants(queue))) return true;
    // Invocations that wait for limits need a scan only to be recounted, which any other scan does
    // too.
    if (queues.some(({ kind }) => kind !== "limits")) return false;
    const nowMs = this.#options.clock.monotonicMs();
    return queues.some(({ count, recountAtMs }) => count === 0 || nowMs >= recountAtMs);
  }

  /** Whether a queue has come into being since the latest scan began. */
  hasNewQueue(host: InvokerHost): boolean {
    return this.#hosts.get(host)?.hasNewQueue === true;
  }

  beginPass(host: InvokerHost): void {
    const partition = this.#hosts.get(host);
    if (partition === undefined) return;
    partition.hasNewQueue = false;
    for (const queue of partition.queues.values()) {
      Object.assign(queue, { leftInPass: 0, foundInPass: 0 });
    }
  }

  /**
   * Ends a scan of the store, which has offered the invoker every invocation that was stored when
   * the scan began.
   * @returns true if another scan is needed
   */
  endPass(host: InvokerHost): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const queues = this.#hosts.get(host)?.queues;
    for (const [key, queue] of queues ?? []) {
      queue.count = Math.min(queue.count, queue.leftInPass);
      // The scan may sort an invocation into another queue than the one that counted it. Those that
      // wait for limits leave without the scan, so it may have found more than there are now.
      if (queue.kind !== "limits") queue.count = Math.max(queue.count, queue.foundInPass);
      if (queue.passesToRecount > 0) queue.passesToRecount--;
      queue.recountAtMs = nowMs + RECOUNT_MS;
      if (queue.leftInPass === 0) queues?.delete(key);
    }
    if (queues?.size === 0) this.forget(host);
    return this.#hosts.has(host);
  }

  forget(host: InvokerHost): void {
    this.#hosts.delete(host);
  }

  #accepts(kind: StoredKind, handover: InvocationHandover, queue?: StoredQueue): boolean {
    const { waitingMax } = this.#options.limits;
    const { isFromPass, mustAsk, target } = handover;
    if (kind === "limits") return !isFromPass && this.#countAsking(target.service) < waitingMax;
    if (mustAsk === true && !this.#takesAsking(target.service)) return false;
    // While others wait in the store, new invocations get less of the capacity, or they would
    // starve those others.
    const capacity = queue === undefined || isFromPass === true ? waitingMax : waitingMax / 2;
    return this.#hasRoom(kind, target.service, capacity);
  }

  #wants({ kind, target: { service } }: StoredQueue): boolean {
    if (kind === "limits" || (kind === "admitted" && !this.#takesAsking(service))) return false;
    return this.#hasRoom(kind, service, this.#options.limits.waitingMax);
  }

  #hasRoom(kind: StoredKind, service: string, capacity: number): boolean {
    const { limits, countReady, countHeld } = this.#options;
    // Other services may wait for the limit's slots that an invocation holds, so it gets more.
    const extra = kind === "admitted" ? limits.waitingMax : 0;
    return countReady(service) + countHeld(service) < capacity + extra;
  }

  #takesAsking(service: string): boolean {
    const { waitingMax } = this.#options.limits;
    return this.#countAsking(service) < waitingMax + Math.min(ASKING_MAX, waitingMax);
  }

  #countAsking(service: string): number {
    return this.#asking.get(service)?.size ?? 0;
  }

  #noteGrant(host: InvokerHost, { index }: LimitGrant): void {
    const partition = this.#hosts.get(host) as StoredPartition;
    partition.firstGrantIndex = Math.min(partition.firstGrantIndex, index);
  }

  #find(host: InvokerHost, kind: StoredKind, to: InvocationDestination): StoredQueue | undefined {
    return this.#hosts.get(host)?.queues.get(keyOf(kind, to));
  }

  #add(host: InvokerHost, kind: StoredKind, to: InvocationDestination): StoredQueue {
    const queue = {
      kind,
      target: to.target,
      pinnedId: to.pinnedId,
      count: 0,
      leftInPass: 0,
      foundInPass: 0,
      passesToRecount: 0,
      recountAtMs: this.#options.clock.monotonicMs() + RECOUNT_MS,
    };
    const known = this.#hosts.get(host);
    const partition = known ?? {
      queues: new Map<string, StoredQueue>(),
      read: undefined,
      firstGrantIndex: Number.POSITIVE_INFINITY,
      hasNewQueue: true,
    };
    partition.queues.set(keyOf(kind, to), queue);
    partition.hasNewQueue = true;
    this.#hosts.set(host, partition);
    if (known === undefined) host.onLeftInStore?.();
    return queue;
  }
}

function kindOf({ waitsForLimits, grant, mustAsk }: InvocationHandover): StoredKind {
  if (waitsForLimits === true) return "limits";
  return grant !== undefined || mustAsk === true ? "admitted" : "slot";
}

function uncount(queue: StoredQueue | undefined): void {
  if (queue !== undefined && queue.count > 0) queue.count--;
}

function keyOf(kind: StoredKind, { target, pinnedId }: InvocationDestination): string {
  return `${kind} ${target.service}/${target.handler} ${pinnedId}`;
}
