import type { ActiveInvocation } from "../active-invocation.ts";
import { type BudgetShare, SharedBudget } from "./shared-budget.ts";

/** The memory to reserve for a read from the disk, until its real size is known. */
const READ_BYTES = 1024 * 1024;
/**
 * Bytes of journals that are replayed to one deployment at a time. An SDK keeps a whole journal
 * before it starts the handler, so many interleaved replays would fill its memory.
 */
const DEPLOYMENT_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Bounds the memory for everything that the invoker sends: journals, state and notifications.
 *
 * Long journals have a budget of their own, so that short ones never wait behind them. A long
 * journal counts with its whole size, which paces the deployment and covers a Lambda request.
 */
export class ReplayMemory {
  /** Reads from the disk that are in flight, and bytes that a transport has not sent. */
  readonly #short: SharedBudget;
  readonly #long: SharedBudget;
  readonly #shortBytesMax: number;
  /** The bytes that transports have buffered but not sent, as counted in the budget `#short`. */
  #unsentBytes = 0;

  /** @param memoryBytesMax the invoker's memory limit, of which this uses up to half */
  constructor(memoryBytesMax: number) {
    this.#shortBytesMax = memoryBytesMax / 8;
    this.#short = new SharedBudget(this.#shortBytesMax, READ_BYTES);
    this.#long = new SharedBudget(memoryBytesMax / 4, 1);
  }

  get usedBytes(): number {
    return this.#short.usedBytes + this.#long.usedBytes;
  }

  /**
   * Reserves memory for reading an attempt's journal and state. Returns a reservation whose grant
   * the attempt must await, or undefined if it may read now.
   */
  admit({ service, host, invocationId, target }: ActiveInvocation): BudgetShare | undefined {
    if (!this.#short.isFullFor(service)) return undefined;
    // An attempt whose data is in memory does not queue behind reads from the disk.
    if (!this.isCongested(service) && host.isStartCached?.(invocationId, target)) return undefined;
    return this.#short.request(service, READ_BYTES);
  }

  /** Reserves memory for a disk read that has already begun, even beyond the budget. */
  takeForRead(service: string): BudgetShare {
    return this.#short.take(service, READ_BYTES);
  }

  /**
   * Requests memory for the replay of a long journal.
   * @param isLambda lifts the cap per deployment, since each Lambda request has its own process
   */
  requestLong(deployment: string, bytes: number, isLambda: boolean): BudgetShare {
    if (isLambda) return this.#long.request(deployment, bytes);
    const counted = Math.min(bytes, DEPLOYMENT_BYTES_MAX);
    return this.#long.request(deployment, counted, DEPLOYMENT_BYTES_MAX);
  }

  isLong(share: BudgetShare | undefined): boolean {
    return share?.budget === this.#long;
  }

  /**
   * Returns whether bytes that transports have not sent fill the budget, and this service holds at
   * least its guaranteed share of the budget.
   */
  isCongested(service: string): boolean {
    return this.#unsentBytes >= this.#shortBytesMax && this.#short.isFullFor(service);
  }

  /**
   * Sets the number of unsent bytes that a transport buffers for one stream. Returns the stream's
   * reservation, or undefined once it has shrunk to zero.
   */
  countUnsent(service: string, share: BudgetShare | undefined, bytes: number) {
    this.#unsentBytes += bytes - (share?.bytes ?? 0);
    if (share === undefined) return this.#short.take(service, bytes);
    this.#short.resize(share, bytes);
    return bytes === 0 ? undefined : share;
  }
}
