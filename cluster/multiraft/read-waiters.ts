import { ClusterError } from "#base/cluster-error";

interface Waiter {
  readonly resolve: (index: number) => void;
  readonly reject: (error: Error) => void;
  /**
   * True if the caller also waits until the read index is applied. False if it only checks that the
   * leader still leads.
   */
  readonly needsApplied: boolean;
}

/** The callers that share one read request to the leader. */
interface ReadRound {
  readonly waiters: Waiter[];
  /** Confirmed read point; `undefined` until a leader has confirmed it. */
  index: number | undefined;
  ticks: number;
}

/**
 * Size of the context of a read-index request: this process's random id, followed by the request's
 * number.
 */
const CONTEXT_BYTES = 16;
const MARK_BYTES = 8;

/**
 * Tracks callers that wait for a linearizable read index, and then for it to be applied.
 *
 * Callers in the same event loop turn share one request. It is sent after all of them have called,
 * so its response is valid for each.
 */
export class ReadWaiters {
  /** Read-index requests in flight, by id, each with the callers that share it. */
  readonly #rounds = new Map<number, ReadRound>();
  /** Callers that wait for the next read-index request to be sent. */
  #gathering: Waiter[] = [];
  #nextId = 1;
  /**
   * A random id of this process, sent with each read-index request. It keeps a late response to a
   * request from before a restart from confirming a new request with the same number.
   */
  readonly #mark: Uint8Array;

  /** @param mark eight random bytes that identify this process in its read-index requests */
  constructor(mark: Uint8Array) {
    this.#mark = mark;
  }

  get isEmpty(): boolean {
    return this.#gathering.length === 0 && this.#rounds.size === 0;
  }

  /**
   * Adds a caller to the next read-index request. Resolves with the read index once that is
   * applied.
   */
  add(): Promise<number> {
    return this.#add(true);
  }

  /**
   * Adds a caller that is resolved as soon as a quorum has confirmed the leader, without waiting
   * for entries to be applied.
   */
  addConfirmation(): Promise<number> {
    return this.#add(false);
  }

  /**
   * Starts one read-index request for all waiting callers, if any. Returns the context that
   * identifies the request to the Raft core.
   */
  startRound(): Uint8Array | undefined {
    if (this.#gathering.length === 0) return undefined;
    const id = this.#nextId++;
    this.#rounds.set(id, { waiters: this.#gathering, index: undefined, ticks: 0 });
    this.#gathering = [];
    const context = new Uint8Array(CONTEXT_BYTES);
    context.set(this.#mark);
    new DataView(context.buffer).setFloat64(MARK_BYTES, id);
    return context;
  }

  /** Records the read index that the leader has confirmed for the request with this context. */
  confirm(context: Uint8Array, index: number): void {
    if (!this.#mark.every((byte, at) => context[at] === byte)) return;
    const view = new DataView(context.buffer, context.byteOffset, context.byteLength);
    const round = this.#rounds.get(view.getFloat64(MARK_BYTES));
    if (round === undefined) return;
    round.index = index;
    for (const waiter of round.waiters) if (!waiter.needsApplied) waiter.resolve(index);
  }

  /** Resolves the callers whose read index has been applied. */
  release(appliedIndex: number): void {
    if (this.#rounds.size === 0) return;
    for (const [id, { waiters, index }] of this.#rounds) {
      if (index === undefined || index > appliedIndex) continue;
      this.#rounds.delete(id);
      for (const waiter of waiters) waiter.resolve(index);
    }
  }

  /**
   * Counts a tick, and fails the read-index requests that are unconfirmed after `ticksMax` ticks,
   * since they may be lost.
   */
  tick(ticksMax: number, makeError: () => Error): void {
    if (this.#rounds.size === 0) return;
    for (const [id, round] of this.#rounds) {
      round.ticks++;
      if (round.index !== undefined || round.ticks < ticksMax) continue;
      this.#rounds.delete(id);
      const error = makeError();
      for (const waiter of round.waiters) waiter.reject(error);
    }
  }

  /** Fails all waiting reads: leadership is lost, or the replica has stopped. */
  rejectAll(makeError: () => Error): void {
    if (this.isEmpty) return;
    const waiters = this.#gathering;
    for (const round of this.#rounds.values()) waiters.push(...round.waiters);
    this.#gathering = [];
    this.#rounds.clear();
    const error = makeError();
    for (const waiter of waiters) waiter.reject(error);
  }

  #add(needsApplied: boolean): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#gathering.push({ resolve, reject, needsApplied });
    });
  }
}

/** Creates the error for a request that only a leader can serve. */
export function notLeaderError(group: number): ClusterError {
  return new ClusterError("NOT_LEADER", `Group ${group} has no confirmed leader here`, {
    details: { group },
  });
}
