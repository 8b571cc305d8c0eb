/** Distributes requests among the processes that have dialled in under one deployment name. */
import type { DialInExchange } from "./exchange.ts";

type Taker = (exchange: DialInExchange | undefined) => void;

/** A process that has dialled in, with all its streams. */
interface Place {
  readonly takers: Set<Taker>;
  /** Number of requests that the process is serving. */
  takenCount: number;
  /** Sequence number of the last request given to the process, or 0 if it has had none. */
  lastTurn: number;
}

/** Matches requests with idle streams. Requests and streams never both wait at the same time. */
export class TakerLine {
  readonly requests = new Set<DialInExchange>();
  readonly #places = new Map<string, Place>();
  #turn = 0;

  /** True while any of the processes has a request. */
  get isBusy(): boolean {
    return [...this.#places.values()].some(({ takenCount }) => takenCount > 0);
  }

  /**
   * Resolves with the next request for a stream of a process, or with undefined if `signal` aborts
   * first. After a request, the caller must call `release`.
   */
  take(process: string, signal: AbortSignal): Promise<DialInExchange | undefined> {
    if (signal.aborted) return Promise.resolve(undefined);
    const place = this.#places.get(process) ?? { takers: new Set(), takenCount: 0, lastTurn: 0 };
    this.#places.set(process, place);
    for (const exchange of this.requests) {
      this.requests.delete(exchange);
      this.#note(place);
      return Promise.resolve(exchange);
    }
    return new Promise((resolve) => {
      const take: Taker = (exchange) => {
        signal.removeEventListener("abort", giveUp);
        resolve(exchange);
      };
      const giveUp = (): void => {
        place.takers.delete(take);
        this.#forgetIdle(process);
        resolve(undefined);
      };
      place.takers.add(take);
      signal.addEventListener("abort", giveUp, { once: true });
    });
  }

  /** Records that a process has finished a request that it got from `take`. */
  release(process: string): void {
    const place = this.#places.get(process);
    if (place === undefined) return;
    place.takenCount -= 1;
    this.#forgetIdle(process);
  }

  /**
   * Gives a request to the process with the fewest requests. Ties go to the least recently used, so
   * a process that has refused a request is tried last when the request is resent.
   * @returns false if no process has an idle stream
   */
  give(exchange: DialInExchange): boolean {
    let chosen: Place | undefined;
    for (const place of this.#places.values()) {
      if (place.takers.size > 0 && (chosen === undefined || isBefore(place, chosen)))
        chosen = place;
    }
    if (chosen === undefined) return false;
    const [take] = chosen.takers;
    if (take === undefined) return false;
    chosen.takers.delete(take);
    this.#note(chosen);
    take(exchange);
    return true;
  }

  /** Ends the wait of all idle streams, without a request. */
  dismiss(): void {
    for (const [process, { takers }] of this.#places) {
      for (const take of takers) take(undefined);
      takers.clear();
      this.#forgetIdle(process);
    }
  }

  #note(place: Place): void {
    place.takenCount += 1;
    this.#turn += 1;
    place.lastTurn = this.#turn;
  }

  #forgetIdle(process: string): void {
    const place = this.#places.get(process);
    if (place?.takers.size === 0 && place.takenCount === 0) this.#places.delete(process);
  }
}

function isBefore(left: Place, right: Place): boolean {
  if (left.takenCount !== right.takenCount) return left.takenCount < right.takenCount;
  return left.lastTurn < right.lastTurn;
}
