import type { Message, Snapshot } from "#raft";
import type { Replica } from "./replica.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** An append that is not durable yet, with the responses to deliver once it is. */
export interface PendingAppend {
  readonly sequence: number;
  readonly responses: readonly Message[];
  /** The Raft snapshot whose installation reset the log in this append, if any. */
  readonly snapshot: Snapshot | undefined;
}

interface DurableWaiter {
  readonly sequence: number;
  readonly resolve: () => void;
}

/** Tracks one replica's log writes, in order, until they are durable. */
export class AppendTracker {
  readonly #host: ReplicaHost;
  readonly #replica: Replica;
  #appends: PendingAppend[] = [];
  #waiters: DurableWaiter[] = [];

  constructor(host: ReplicaHost, replica: Replica) {
    this.#host = host;
    this.#replica = replica;
  }

  push(append: PendingAppend): void {
    this.#appends.push(append);
    this.#host.awaitDurable(this.#replica, append.sequence);
  }

  /** Removes and returns the appends that are durable as of `sequence`, oldest first. */
  take(sequence: number): readonly PendingAppend[] {
    const appends = this.#appends;
    let count = 0;
    while (count < appends.length && (appends[count] as PendingAppend).sequence <= sequence) {
      count++;
    }
    if (count === appends.length) {
      this.#appends = [];
      return appends;
    }
    return appends.splice(0, count);
  }

  whenDurable(sequence: number): Promise<void> {
    if (sequence <= this.#host.store.durableSequence) return Promise.resolve();
    return new Promise((resolve) => {
      this.#waiters.push({ sequence, resolve });
      this.#host.awaitDurable(this.#replica, sequence);
      this.#host.schedule(this.#replica);
    });
  }

  /** Wakes all waiters, because the replica has stopped and the log may be closed. */
  abandon(): void {
    this.release(Number.POSITIVE_INFINITY);
  }

  /**
   * Wakes the callers that wait for a log batch up to `sequence` to be durable, even if the replica
   * has stopped.
   */
  release(sequence: number): void {
    if (this.#waiters.length === 0) return;
    const due = this.#waiters.filter((waiter) => waiter.sequence <= sequence);
    this.#waiters = this.#waiters.filter((waiter) => waiter.sequence > sequence);
    for (const { resolve } of due) resolve();
  }
}
