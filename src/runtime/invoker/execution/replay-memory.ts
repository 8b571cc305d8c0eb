import type { ScheduledCall } from "#base/clock";
import type { NamedQueue } from "#base/watched-queue";
import type { DeploymentId } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { LongJournal } from "../invoker-contract.ts";
import type { InvokerOptions } from "../invoker-options.ts";
import { knownDeploymentOf } from "../queues/deployment-work.ts";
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
/** Owns the shares of attempts whose deployment is unknown. */
export const NO_OWNER = "";
export type ReplayOwner = DeploymentId | typeof NO_OWNER;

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

  /**
   * @param memoryBytesMax the invoker's memory limit, of which short journals get an eighth and
   *   long ones a quarter
   */
  constructor(memoryBytesMax: number, options: Pick<InvokerOptions, "schema" | "scheduler">) {
    this.#options = options;
    this.#shortBytesMax = memoryBytesMax / 8;
    this.#short = new SharedBudget(this.#shortBytesMax, READ_BYTES);
    this.#long = new SharedBudget(memoryBytesMax / 4, 1);
  }

  get usedBytes(): number {
    return this.#short.usedBytes + this.#long.usedBytes;
  }

  get queues(): readonly NamedQueue[] {
    return [
      ["short-replays", this.#short],
      ["long-replays", this.#long],
    ];
  }

  /** True if some attempts may have to wait before they replay a short journal. */
  get isContended(): boolean {
    return this.#short.isContended;
  }

  /** Returns a share that the attempt must be granted before it reads, unless it may read now. */
  admit(active: ActiveInvocation): BudgetShare | undefined {
    return this.isContended ? this.#requestShort(active, this.#knownOwnerOf(active)) : undefined;
  }

  /** Counts a read that has begun. */
  takeForRead(active: ActiveInvocation): BudgetShare {
    return this.#short.take(this.#knownOwnerOf(active), READ_BYTES);
  }

  /**
   * Replaces the attempt's share if its input shows that it needs another one: the journal is long,
   * or the attempt goes to another deployment than the one that admitted it.
   */
  reserve(active: ActiveInvocation, deployment: ReplayOwner, long: LongJournal | undefined): void {
    const { memory } = active;
    const isOwner = (memory?.owner ?? this.#knownOwnerOf(active)) === deployment;
    if (isOwner && (long === undefined || memory?.budget === this.#long)) return;
    active.freeMemory();
    active.memory =
      long === undefined
        ? this.#requestShort(active, deployment)
        : this.#requestLong(deployment, long.bytes);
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

  #requestShort({ host, invocationId, target }: ActiveInvocation, owner: string) {
    if (!this.#short.isFullFor(owner)) return undefined;
    // An attempt whose data is in memory does not queue behind reads from the disk. It may overtake
    // them only while it leaves them half of the budget.
    const mayOvertake = this.#unsentBytes < this.#shortBytesMax / 2;
    if (mayOvertake && host.isStartCached?.(invocationId, target)) return undefined;
    return this.#short.request(owner, READ_BYTES);
  }

  #requestLong(id: ReplayOwner, bytes: number): BudgetShare {
    // Each request to Lambda goes to a process of its own, which needs no pacing.
    const isLambda = id !== NO_OWNER && this.#options.schema().deployment(id)?.lambda !== undefined;
    if (isLambda) return this.#long.request(id, bytes);
    return this.#long.request(id, Math.min(bytes, DEPLOYMENT_BYTES_MAX), DEPLOYMENT_BYTES_MAX);
  }

  /** A gradual release has no owner, since a guess would let one side wait for the other. */
  #knownOwnerOf(active: ActiveInvocation): ReplayOwner {
    return knownDeploymentOf(this.#options.schema(), active) ?? NO_OWNER;
  }
}
