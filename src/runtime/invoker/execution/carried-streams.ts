import type { Scheduler } from "#base/clock";
import {
  type DeploymentId,
  type InvocationId,
  isExclusive,
  serviceInstanceKeyOf,
} from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { InvocationAttemptStatus } from "../invoker-contract.ts";
import type { TrackedInvocation } from "../node-invoker.ts";
import type { AbandonedAttempts } from "./abandoned-attempts.ts";
import { type HeldLock, LocksElsewhere } from "./locks-elsewhere.ts";

/**
 * A carried attempt whose steps keep overlapping gets no more messages after this time, so that a
 * drain ends. That stalls its handler until the last step has ended, and so comes late.
 */
const WITHHOLD_AFTER_MS = 10 * 60_000;

/** Returns the status of an attempt that runs on another node, which alone knows the details. */
function runningElsewhere(deploymentId: DeploymentId | undefined): InvocationAttemptStatus {
  return {
    phase: "running",
    retryCount: 1,
    lastStartAtMs: undefined,
    nextRetryAtMs: undefined,
    lastAttemptDeploymentId: deploymentId,
    lastAttemptServer: undefined,
    lastFailure: undefined,
    lastAwaitingOn: undefined,
  };
}

/** What the other nodes run for a partition that this node leads. */
export interface WorkElsewhere {
  /** The deployment of each attempt, which is not drained while that runs. */
  readonly attempts: ReadonlyMap<InvocationId, DeploymentId | undefined>;
  /** This is undefined until all nodes have answered, or are no longer waited for. */
  readonly locks: readonly HeldLock[] | undefined;
}

/** The part of `CarriedStreams` that partitions use. */
export type CarriedStreamsView = Pick<
  CarriedStreams,
  "count" | "has" | "of" | "locksOf" | "setElsewhere" | "noteAbort"
>;

/**
 * The attempts that outlive the leadership under which they began: those that run here, and those
 * that other nodes run for the partitions that this node leads. Such an attempt is never retried.
 */
export class CarriedStreams {
  readonly #scheduler: Scheduler;
  readonly #here = new Map<InvocationId, ActiveInvocation>();
  readonly #elsewhere = new Map<number, WorkElsewhere["attempts"]>();
  readonly #locks = new Map<number, LocksElsewhere>();
  readonly #abandoned: AbandonedAttempts;

  constructor(scheduler: Scheduler, abandoned: AbandonedAttempts) {
    this.#scheduler = scheduler;
    this.#abandoned = abandoned;
  }

  get count(): number {
    return this.#here.size;
  }

  has(id: InvocationId): boolean {
    return this.#here.size > 0 && this.#here.has(id);
  }

  of(partitionId: number): InvocationId[] {
    const all = [...this.#here.values()].filter((active) => active.partitionId === partitionId);
    return all.map(({ invocationId }) => invocationId);
  }

  /** Returns the keys of a partition whose handlers may run here, carried or abandoned. */
  locksOf(partitionId: number): HeldLock[] {
    return [...this.#abandoned.invocations(), ...this.#here.values()]
      .filter((active) => active.partitionId === partitionId && isExclusive(active.target))
      .map(({ target, invocationId }) => [serviceInstanceKeyOf(target), invocationId]);
  }

  /** Takes invocations that have a stream, and asks their handlers to suspend between two steps. */
  add(invocations: readonly ActiveInvocation[]): void {
    for (const active of invocations) this.#here.set(active.invocationId, active);
    for (const { stream } of invocations) stream?.askToSuspend();
    if (!invocations.some(({ stream }) => stream?.isInStep)) return;
    this.#scheduler.after(WITHHOLD_AFTER_MS, () => {
      for (const { stream } of invocations) stream?.askToSuspend({ withholds: true });
    });
  }

  delete({ invocationId }: ActiveInvocation): void {
    if (this.#here.size > 0) this.#here.delete(invocationId);
  }

  /** A new leader sets what it knows so far, and `none` when it has stopped asking. */
  setElsewhere(partitionId: number, work: WorkElsewhere | "none"): void {
    const locks = this.#locks.get(partitionId) ?? new LocksElsewhere(this.#scheduler);
    if (work === "none") {
      this.#elsewhere.delete(partitionId);
      this.#locks.delete(partitionId);
      // The calls must not start before a leadership that is ending has dropped them.
      void Promise.resolve().then(() => locks.update([]));
      return;
    }
    this.#locks.set(partitionId, locks);
    this.#elsewhere.set(partitionId, work.attempts);
    if (work.locks !== undefined) locks.update(work.locks);
  }

  /** Notes that the leader of a partition has ended an invocation, as in a kill. */
  noteAbort(partitionId: number): void {
    const locks = this.#locks.get(partitionId);
    if (locks !== undefined) locks.hasAborted = true;
  }

  /**
   * Calls `follow` when no other node runs an earlier handler of the invocation's key any more.
   * @returns false if none does, in which case `follow` is not called
   */
  awaitFor(active: ActiveInvocation, follow: () => void): boolean {
    if (this.#locks.size === 0) return false;
    return this.#locks.get(active.partitionId)?.awaitFor(active, follow) === true;
  }

  /** Lists the attempts that other nodes run for the partitions that this node leads. */
  listElsewhere(): TrackedInvocation[] {
    return [...this.#elsewhere].flatMap(([partitionId, attempts]) =>
      [...attempts].map(([invocationId, deploymentId]) => ({
        invocationId,
        partitionId,
        status: () => runningElsewhere(deploymentId),
      })),
    );
  }

  statusElsewhere(id: InvocationId): InvocationAttemptStatus | undefined {
    for (const attempts of this.#elsewhere.values()) {
      if (attempts.has(id)) return runningElsewhere(attempts.get(id));
    }
    return undefined;
  }
}
