import type { WatchedQueue } from "#base/watched-queue";

/** The bytes that one attempt holds of a `SharedBudget`, or waits for. */
export class BudgetShare {
  readonly budget: SharedBudget;
  readonly owner: string;
  bytes = 0;
  /** Resolves when the share is granted. Undefined if it never waited, or no longer does. */
  granted: Promise<void> | undefined;

  constructor(budget: SharedBudget, owner: string) {
    this.budget = budget;
    this.owner = owner;
  }

  /** Frees the bytes, or withdraws the request for them. It may be called again. */
  free(): void {
    this.budget.resize(this, 0);
  }
}

interface ShareRequest {
  readonly bytes: number;
  readonly ownerBytesMax: number;
  onGranted(): void;
}

interface Owner {
  bytes: number;
  readonly waiting: Map<BudgetShare, ShareRequest>;
}

/**
 * Bytes of memory that several owners, such as deployments, share.
 *
 * The requests of one owner are granted in order, and owners take turns. An owner that holds less
 * than `assuredBytes` is always served, even beyond the budget. So an owner that has
 * stopped reading cannot block the others.
 */
export class SharedBudget implements WatchedQueue {
  readonly #bytesMax: number;
  readonly #assuredBytes: number;
  readonly #owners = new Map<string, Owner>();
  /** The owners that have waiting requests, in the order of their turns. */
  readonly #queued = new Set<Owner>();
  #usedBytes = 0;

  constructor(bytesMax: number, assuredBytes: number) {
    this.#bytesMax = bytesMax;
    this.#assuredBytes = assuredBytes;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** True if the budget is used up, or a request waits for it. */
  get isContended(): boolean {
    return this.#usedBytes >= this.#bytesMax || this.#queued.size > 0;
  }

  get hasLostWakeUp(): boolean {
    return [...this.#queued].some((owner) => {
      const [first] = owner.waiting.values();
      return first !== undefined && this.#fits(owner, first);
    });
  }

  /** Returns whether a further request of an owner would have to wait. */
  isFullFor(name: string): boolean {
    const owner = this.#owners.get(name);
    if (owner === undefined || owner.waiting.size > 0) return owner !== undefined;
    return this.#usedBytes >= this.#bytesMax && owner.bytes >= this.#assuredBytes;
  }

  /** Counts bytes that are in use already, even beyond the budget. */
  take(owner: string, bytes: number): BudgetShare {
    const share = new BudgetShare(this, owner);
    this.resize(share, bytes);
    return share;
  }

  /**
   * Requests bytes for an owner. If they are not available yet, await `granted` on the returned
   * share.
   * @param ownerBytesMax the most that the owner may hold in total; an owner's only share may
   *   exceed it
   */
  request(name: string, bytes: number, ownerBytesMax = Number.POSITIVE_INFINITY): BudgetShare {
    const owner = this.#ownerOf(name);
    if (owner.waiting.size === 0 && this.#fits(owner, { bytes, ownerBytesMax }))
      return this.take(name, bytes);
    const share = new BudgetShare(this, name);
    share.granted = new Promise((onGranted) => {
      owner.waiting.set(share, { bytes, ownerBytesMax, onGranted });
    });
    this.#queued.add(owner);
    return share;
  }

  /**
   * Changes the bytes that a share holds, even beyond the budget. A waiting share stops waiting.
   */
  resize(share: BudgetShare, bytes: number): void {
    const change = bytes - share.bytes;
    if (change === 0 && share.granted === undefined) return;
    const mayFreeOthers = change < 0 || share.granted !== undefined;
    const owner = this.#ownerOf(share.owner);
    this.#assign(owner, share, bytes);
    if (mayFreeOthers && this.#queued.size > 0) this.wake();
    if (owner.bytes === 0 && owner.waiting.size === 0) this.#owners.delete(share.owner);
  }

  #assign(owner: Owner, share: BudgetShare, bytes: number): void {
    if (owner.waiting.delete(share) && owner.waiting.size === 0) this.#queued.delete(owner);
    owner.bytes += bytes - share.bytes;
    this.#usedBytes += bytes - share.bytes;
    share.bytes = bytes;
    share.granted = undefined;
  }

  wake(): void {
    // Serve the owners round-robin: each served owner moves to the end of the set, where this loop
    // reaches it again.
    for (const owner of this.#queued) {
      const [first] = owner.waiting;
      if (first === undefined || !this.#fits(owner, first[1])) continue;
      const [share, { bytes, onGranted }] = first;
      this.#assign(owner, share, bytes);
      onGranted();
      if (this.#queued.delete(owner)) this.#queued.add(owner);
    }
  }

  #fits(owner: Owner, { bytes, ownerBytesMax }: Omit<ShareRequest, "onGranted">): boolean {
    if (owner.bytes < this.#assuredBytes) return true;
    return this.#usedBytes + bytes <= this.#bytesMax && owner.bytes + bytes <= ownerBytesMax;
  }

  #ownerOf(name: string): Owner {
    let owner = this.#owners.get(name);
    if (owner === undefined) {
      owner = { bytes: 0, waiting: new Map() };
      this.#owners.set(name, owner);
    }
    return owner;
  }
}
