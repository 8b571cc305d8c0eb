import type { Clock } from "#base/clock";
import type { DeploymentId, InvocationId, LimitGrant } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { InvocationHandover, InvokerHost } from "../invoker-contract.ts";
import type { InvokerLimits } from "../resource-limits.ts";
import { RetryQuota } from "./retry-quota.ts";

/**
 * The pause between two rounds, in each of which every stored retry gets one attempt. It equals the
 * longest backoff of the default retry policy.
 */
const ROUND_PAUSE_MS = 60_000;

/** The fields that decide on which deployment an invocation runs. */
export type InvocationDestination = Pick<InvocationHandover, "target" | "pinnedId">;

/**
 * Why invocations stay in the store. Each kind has its own capacity, so none blocks another.
 *
 * | kind       | the invocation                                | returns to memory             |
 * |------------|-----------------------------------------------|-------------------------------|
 * | `slot`     | waits for a slot or an unreachable deployment | when fewer wait               |
 * | `admitted` | waits for a slot, and holds those of a limit  | earlier than the kind `slot`  |
 * | `retry`    | has failed                                    | once a round, for one attempt |
 * | `limits`   | has asked its limits to admit a retry         | with their grant              |
 */
type StoredKind = "slot" | "admitted" | "retry" | "limits";

/** The invocations of one kind, handler and pinned deployment that stay in a partition's store. */
export interface StoredQueue extends InvocationDestination {
  readonly kind: StoredKind;
  /**
   * Number of invocations that wait in the store. Those that have ended there still count until the
   * next scan of the store ends.
   */
  count: number;
  /** The deployment at which the latest of these invocations failed, if this node has seen that. */
  failedAtId: DeploymentId | undefined;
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
  /** Monotonic time at which the next round begins. Only `retry` and `limits` have rounds. */
  roundAtMs: number;
  /** True once the current scan has found a retry that had to stay. It then takes no more. */
  isStopped: boolean;
  /** The retry at which a scan has stopped in the current round. The next scan continues there. */
  resumeAtId: InvocationId | undefined;
}

/** Hands one stored invocation over again, ahead of the scan. */
export type StoredInvocationReader = (
  id: InvocationId,
  cause: NonNullable<InvocationHandover["wokenBy"]>,
) => void;

interface StoredPartition {
  readonly queues: Map<string, StoredQueue>;
  read: StoredInvocationReader | undefined;
  /** The lowest log index of a grant whose invocation stayed in the store. */
  firstGrantIndex: number;
  hasNewQueue: boolean;
}

export interface StoredQueuesOptions {
  readonly limits: Pick<InvokerLimits, "waitingMax" | "unparkedMax">;
  readonly clock: Clock;
  /** Counts the invocations of a service that wait for a slot. */
  countReady(service: string): number;
  /** Counts the parked invocations that wait for the same destination. */
  countParked(destination: InvocationDestination): number;
}

/**
 * Bounds the memory for waiting invocations. Beyond the bounds, the invoker only counts them. They
 * remain in their partition's store as running, and the leader scans that table repeatedly to hand
 * them over again.
 */
export class StoredQueues {
  readonly retries: RetryQuota;
  readonly #options: StoredQueuesOptions;
  readonly #hosts = new Map<InvokerHost, StoredPartition>();

  constructor(options: StoredQueuesOptions) {
    this.#options = options;
    this.retries = new RetryQuota(options.limits.waitingMax + options.limits.unparkedMax);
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
    const kind = kindOf(handover);
    const { isFromPass = false, wokenBy, grant } = handover;
    if (wokenBy === "grant") uncount(this.#find(host, "limits", handover));
    const queue = this.#find(host, kind, handover);
    const isCounted = queue !== undefined && (isFromPass || wokenBy === "operator");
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

  /** Counts a retry that the invoker has just accepted against the bounds for retries. */
  noteAccepted(active: ActiveInvocation, handover: InvocationHandover): void {
    const { waitsFor, mustAsk, isFromPass, wokenBy } = handover;
    active.isStoredRetry = waitsFor === "retry" && (isFromPass === true || wokenBy !== undefined);
    const lacksPlace = mustAsk === true && !this.retries.acquire(active);
    if (active.isStoredRetry || lacksPlace) this.retries.beginReturn(active);
  }

  /**
   * Returns true if an invocation between two attempts has no place in memory. It is then counted
   * as stored, and the invoker must drop it.
   */
  evicts(active: ActiveInvocation): boolean {
    // The scan decides by the stored rows, so these must include all reports of the invocation.
    if (active.phase !== "backing-off" || active.isHeldBack || active.unappliedReports > 0) {
      return false;
    }
    const kind = active.limits?.isAsking === true ? "limits" : "retry";
    this.retries.endReturn(active);
    if (active.hasRetryPlace) return false;
    const queue = this.#find(active.host, kind, active) ?? this.#add(active.host, kind, active);
    queue.count++;
    queue.leftInPass++;
    queue.failedAtId = active.lastDeploymentId;
    return true;
  }

  /** Sets the function by which `wake` reads an invocation of this partition. */
  setReader(host: InvokerHost, read: StoredInvocationReader): void {
    const partition = this.#hosts.get(host);
    if (partition !== undefined) partition.read = read;
  }

  /**
   * Has a stored retry handed over now, because its limits have granted it or an operator asks for
   * it.
   */
  wake(host: InvokerHost, id: InvocationId, grant?: LimitGrant): void {
    const partition = this.#hosts.get(host);
    if (partition === undefined) return;
    if (grant !== undefined) this.#noteGrant(host, grant);
    if (partition.read === undefined) this.recount();
    else partition.read(id, grant === undefined ? "operator" : "grant");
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
    return queues.some((queue) => queue.count === 0 || this.#isRoundDue(queue));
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
      Object.assign(queue, { leftInPass: 0, foundInPass: 0, isStopped: false });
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
      if (!queue.isStopped) {
        queue.resumeAtId = undefined;
        if (nowMs >= queue.roundAtMs) queue.roundAtMs = nowMs + ROUND_PAUSE_MS;
      }
      if (queue.leftInPass === 0) queues?.delete(key);
    }
    if (queues?.size === 0) this.forget(host);
    return this.#hosts.has(host);
  }

  forget(host: InvokerHost): void {
    this.#hosts.delete(host);
  }

  #accepts(kind: StoredKind, handover: InvocationHandover, queue?: StoredQueue): boolean {
    const { limits, countReady, countParked } = this.#options;
    const { isFromPass, mustAsk, wokenBy } = handover;
    const { service } = handover.target;
    if (kind === "limits") return isFromPass !== true && this.retries.usedShareOf(service) < 1;
    if (kind === "retry" && isFromPass === true) return this.#advanceRound(handover, queue);
    if (mustAsk === true && !this.#takesAsking(service)) return false;
    // While others wait in the store, new invocations get less of the capacity, or they would
    // starve those others.
    const isFirst = queue === undefined || isFromPass === true || wokenBy === "operator";
    const capacity = isFirst ? limits.waitingMax : limits.waitingMax / 2;
    // Other services may wait for the limit's slots that an invocation holds. So it gets additional
    // capacity, and waits for no outage.
    if (kind === "admitted") return countReady(service) < limits.waitingMax + capacity;
    return countReady(service) + countParked(handover) < capacity;
  }

  #wants(queue: StoredQueue): boolean {
    const { limits, countReady, countParked } = this.#options;
    const { service } = queue.target;
    switch (queue.kind) {
      case "slot":
        return countReady(service) + countParked(queue) < limits.waitingMax;
      case "admitted":
        return countReady(service) < 2 * limits.waitingMax && this.#takesAsking(service);
      case "retry":
        return this.#takesRetry(queue, queue);
      case "limits":
        return false;
    }
  }

  #takesAsking(service: string): boolean {
    return this.retries.usedShareOf(service) < 1 || this.retries.mayReturn(service);
  }

  /**
   * Returns true if a retry that the scan has found gets its attempt now. Another queue may drive
   * the scan on while retries have no capacity. Their round then takes several scans, or those with
   * high ids would starve.
   */
  #advanceRound(handover: InvocationHandover, queue: StoredQueue | undefined): boolean {
    if (queue === undefined) return this.#takesRetry(handover, queue);
    const { invocationId } = handover;
    if (queue.isStopped || (queue.resumeAtId ?? invocationId) !== invocationId) return false;
    queue.isStopped = !this.#takesRetry(handover, queue);
    queue.resumeAtId = queue.isStopped && this.#isRoundDue(queue) ? invocationId : undefined;
    return !queue.isStopped;
  }

  #takesRetry(destination: InvocationDestination, queue: StoredQueue | undefined): boolean {
    const { limits, countParked } = this.#options;
    if (queue !== undefined && !this.#isRoundDue(queue)) return false;
    const isDown = countParked(destination) >= limits.waitingMax;
    return !isDown && this.retries.mayReturn(destination.target.service);
  }

  /** Retries need not wait for their round while many places in memory are free. */
  #isRoundDue({ kind, target, roundAtMs }: StoredQueue): boolean {
    if (kind === "retry" && this.retries.usedShareOf(target.service) < 0.5) return true;
    return this.#options.clock.monotonicMs() >= roundAtMs;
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
      ...{ kind, target: to.target, pinnedId: to.pinnedId, failedAtId: undefined },
      ...{ count: 0, leftInPass: 0, foundInPass: 0, passesToRecount: 0 },
      ...{ isStopped: false, resumeAtId: undefined },
      roundAtMs: this.#options.clock.monotonicMs() + ROUND_PAUSE_MS,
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

function kindOf({ waitsFor, grant, mustAsk }: InvocationHandover): StoredKind {
  return waitsFor ?? (grant !== undefined || mustAsk === true ? "admitted" : "slot");
}

function uncount(queue: StoredQueue | undefined): void {
  if (queue !== undefined && queue.count > 0) queue.count--;
}

function keyOf(kind: StoredKind, { target, pinnedId }: InvocationDestination): string {
  return `${kind} ${target.service}/${target.handler} ${pinnedId}`;
}
