import { type InvocationId, instanceOf, isExclusive } from "#core/model/index";
import type { ActiveInvocation } from "./active-invocation.ts";
import type { AttemptStream } from "./attempt-stream.ts";

interface Departure {
  readonly stay: ActiveInvocation;
  readonly followers: (() => void)[];
}

/**
 * Handlers that were left to themselves and may still run. What must not run beside them waits:
 * another attempt of the same invocation, and the next invocation that holds the same key.
 */
export class Departures {
  readonly #byName = new Map<string, Departure>();

  /** Notes the stream of a stay that has left it, if its handler may still run. */
  add(stay: ActiveInvocation, stream: AttemptStream): void {
    if (!stream.isDeparting) return;
    const names = namesOf(stay);
    const departure: Departure = { stay, followers: [] };
    for (const name of names) this.#byName.set(name, departure);
    stream.onGone = () => {
      for (const name of names) {
        if (this.#byName.get(name) === departure) this.#byName.delete(name);
      }
      for (const follow of departure.followers) follow();
    };
  }

  /** Invocations of a partition whose handlers may still run. */
  of(partitionId: number): InvocationId[] {
    const stays = [...this.#byName.values()].map(({ stay }) => stay);
    const ids = stays.filter((stay) => stay.partitionId === partitionId);
    return [...new Set(ids.map(({ invocationId }) => invocationId))];
  }

  /**
   * Calls `follow` when nothing is left that `stay` would run beside.
   *
   * @returns false if that is so already; then `follow` is not called
   */
  awaitFor(stay: ActiveInvocation, follow: () => void): boolean {
    if (this.#byName.size === 0) return false;
    for (const name of namesOf(stay)) {
      const departure = this.#byName.get(name);
      if (departure === undefined) continue;
      departure.followers.push(follow);
      return true;
    }
    return false;
  }
}

function namesOf({ invocationId, target }: ActiveInvocation): readonly string[] {
  return isExclusive(target) ? [invocationId, instanceOf(target)] : [invocationId];
}
