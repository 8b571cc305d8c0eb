import type { ScheduledCall } from "#base/clock";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { InvokerOptions } from "../invoker-options.ts";
import type { InvocationDestination } from "../queues/stored-queues.ts";
import { type BudgetShare, SharedBudget } from "./shared-budget.ts";

/** The bytes that a read from the disk counts as, until its real size is known. */
const READ_BYTES = 1024 * 1024;
/**
 * Bytes of journals that are replayed to one deployment at a time. An SDK keeps a whole journal
 * before it starts the handler, so many interleaved replays would fill its memory.
 */
const DEPLOYMENT_BYTES_MAX = 64 * 1024 * 1024;
/** The interval at which streams with unsent bytes count them again. */
const RECOUNT_MS = 25;

/** A stream whose transport has not sent all that it was given. */
export interface UnsentBytesHolder {
  recount(): void;
}

/**
 * Bounds the memory for everything that the invoker sends: journals, state and notifications.
 * Deployments own the shares, so one that stops reading blocks no other.
 *
 * Long journals have a budget of their own, so that short ones never wait behind them. A long
 * journal counts with its whole size, which paces the deployment and covers a Lambda request.
 */
export class ReplayMemory {
  readonly #options: Pick<InvokerOptions, "schema" | "scheduler">;
  /** Reads from the disk that are in flight, and bytes that a transport has not sent. */
  readonly #short: SharedBudget;
  readonly #long: SharedBudget;
  readonly #shortBytesMax: number;
  /** The part of the short budget that transports hold. */
  #unsentBytes = 0;
  readonly #holders = new Set<UnsentBytesHolder>();
  #recount: ScheduledCall | undefined;

  /** @param memoryBytesMax the invoker's memory limit, of which this uses up to half */
  constructor(memoryBytesMax: number, options: Pick<InvokerOptions, "schema" | "scheduler">) {
    this.#options = options;
    this.#shortBytesMax = memoryBytesMax / 8;
    this.#short = new SharedBudget(this.#shortBytesMax, READ_BYTES);
    this.#long = new SharedBudget(memoryBytesMax / 4, 1);
  }

  get usedBytes(): number {
    return this.#short.usedBytes + this.#long.usedBytes;
  }

  /** Returns a share that the attempt must be granted before it reads, unless it may read now. */
  admit(active: ActiveInvocation): BudgetShare | undefined {
    if (!this.#short.isContended) return undefined;
    const owner = this.ownerOf(active);
    if (!this.#short.isFullFor(owner)) return undefined;
    // An attempt whose data is in memory does not queue behind reads from the disk. It may overtake
    // them only while it leaves them half of the budget.
    const { host, invocationId, target } = active;
    const mayOvertake = this.#unsentBytes < this.#shortBytesMax / 2;
    if (mayOvertake && host.isStartCached?.(invocationId, target)) return undefined;
    return this.#short.request(owner, READ_BYTES);
  }

  /** Counts a read that has begun. */
  takeForRead(active: ActiveInvocation): BudgetShare {
    return this.#short.take(this.ownerOf(active), READ_BYTES);
  }

  /** Requests the memory for the replay of a long journal. */
  requestLong(active: ActiveInvocation, bytes: number): BudgetShare {
    const id = this.ownerOf(active);
    // Each request to Lambda goes to a process of its own, which needs no pacing.
    const isLambda = id !== "" && this.#options.schema().deployment(id)?.lambda !== undefined;
    if (isLambda) return this.#long.request(id, bytes);
    return this.#long.request(id, Math.min(bytes, DEPLOYMENT_BYTES_MAX), DEPLOYMENT_BYTES_MAX);
  }

  isLong(share: BudgetShare | undefined): boolean {
    return share?.budget === this.#long;
  }

  /** Returns whether unsent bytes fill the budget, and a good part of them is this deployment's. */
  isCongested(deployment: string): boolean {
    return this.#unsentBytes >= this.#shortBytesMax && this.#short.isFullFor(deployment);
  }

  /** Updates the bytes that a transport holds for one stream. Returns the share, unless it is 0. */
  countUnsent(deployment: string, share: BudgetShare | undefined, bytes: number) {
    this.#unsentBytes += bytes - (share?.bytes ?? 0);
    if (share === undefined) return this.#short.take(deployment, bytes);
    this.#short.resize(share, bytes);
    return bytes === 0 ? undefined : share;
  }

  /**
   * Polls a stream for as long as it holds a share. Transports report neither that a small backlog
   * has been sent, nor the end of a request that is complete.
   */
  watch(holder: UnsentBytesHolder): void {
    this.#holders.add(holder);
    this.#recount ??= this.#options.scheduler.after(RECOUNT_MS, () => {
      this.#recount = undefined;
      for (const each of this.#holders) each.recount();
    });
  }

  unwatch(holder: UnsentBytesHolder): void {
    this.#holders.delete(holder);
  }

  /**
   * Returns the owner of an attempt's shares: the deployment that it will most likely go to, or "".
   * The attempt keeps that owner even if it goes elsewhere, or nothing would hold back the next
   * one.
   */
  ownerOf({ pinnedId, target: { service, handler } }: InvocationDestination) {
    return pinnedId ?? this.#options.schema().resolveHandler(service, handler)?.deploymentId ?? "";
  }
}
