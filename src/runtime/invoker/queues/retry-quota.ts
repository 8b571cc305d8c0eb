import type { ActiveInvocation } from "../active-invocation.ts";

/**
 * Maximum of a service's retries that have returned from the store and still wait to start. New
 * calls queue behind them, so the number is small.
 */
const RETURNING_MAX = 512;

interface Counts {
  retrying: number;
  returning: number;
}

/**
 * Bounds the invocations of each service that stay in memory between two attempts, whatever made
 * them fail. An invocation keeps its place until it leaves the invoker, also while it is parked, so
 * its retry policy is exact. One that gets no place waits in the store (see `StoredQueues`).
 */
export class RetryQuota {
  readonly #retryingMax: number;
  readonly #returningMax: number;
  /** Entries are never removed, but the registry bounds their number. */
  readonly #services = new Map<string, Counts>();

  constructor(retryingMax: number) {
    this.#retryingMax = retryingMax;
    this.#returningMax = Math.min(RETURNING_MAX, retryingMax);
  }

  /** Returns the share of a service's places that are taken, from 0 to 1. */
  usedShareOf(service: string): number {
    return this.#countsOf(service).retrying / this.#retryingMax;
  }

  /** Gives an invocation a place if one is free. Returns true if it has one now. */
  acquire(active: ActiveInvocation): boolean {
    if (active.hasRetryPlace) return true;
    if (this.usedShareOf(active.service) >= 1) return false;
    this.#countsOf(active.service).retrying++;
    active.hasRetryPlace = true;
    return true;
  }

  /** Frees all that an invocation has taken, when it leaves the invoker. */
  release(active: ActiveInvocation): void {
    this.endReturn(active);
    if (!active.hasRetryPlace) return;
    active.hasRetryPlace = false;
    this.#countsOf(active.service).retrying--;
  }

  /** Whether another retry of a service may return from the store. */
  mayReturn(service: string): boolean {
    return this.#countsOf(service).returning < this.#returningMax;
  }

  beginReturn(active: ActiveInvocation): void {
    active.isReturning = true;
    this.#countsOf(active.service).returning++;
  }

  /** Notes that a retry from the store has started, or has joined the queue of its limits. */
  endReturn(active: ActiveInvocation): void {
    if (!active.isReturning) return;
    active.isReturning = false;
    this.#countsOf(active.service).returning--;
  }

  #countsOf(service: string): Counts {
    let counts = this.#services.get(service);
    if (counts === undefined) {
      counts = { retrying: 0, returning: 0 };
      this.#services.set(service, counts);
    }
    return counts;
  }
}
