/** Processes with handlers of one name, and the requests that wait for them or are theirs. */
import type { DialInExchange } from "./exchange.ts";

type Taker = (exchange: DialInExchange | undefined) => void;

/** A process that has dialled in, with all its streams. */
interface Place {
  readonly takers: Set<Taker>;
  /** Requests that it has. */
  takenCount: number;
  /** When it was last given one, by count; 0: never. */
  lastTurn: number;
}

/** Shares requests out; requests and takers never wait at the same time. */
export class TakerLine {
  readonly requests = new Set<DialInExchange>();
  readonly #places = new Map<string, Place>();
  #turn = 0;

  /** True while any of the processes has a request. */
  get isBusy(): boolean {
    return [...this.#places.values()].some(({ takenCount }) => takenCount > 0);
  }

  /**
   * The next request for a stream of a process; undefined once `signal` ends the wait. The
   * caller has to `release` it.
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

  /** Ends what `take` has begun. */
  release(process: string): void {
    const place = this.#places.get(process);
    if (place === undefined) return;
    place.takenCount -= 1;
    this.#forgetIdle(process);
  }

  /**
   * Gives a request to the process that has fewest, or of several to the one whose last turn is
   * longest ago: one that has refused a request is asked last when it comes again.
   *
   * @returns false if no process waits for one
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

  /** Sends away those who wait for a request. */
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
