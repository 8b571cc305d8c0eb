import { type InvocationId, instanceOf, isExclusive } from "#core/model/index";
import type { ActiveInvocation } from "./active-invocation.ts";
import type { AttemptStream } from "./attempt-stream.ts";

interface Departure {
  readonly active: ActiveInvocation;
  readonly followers: (() => void)[];
}

/**
 * Handlers that were left to themselves and may still run. What must not run beside them waits:
 * another attempt of the same invocation, and the next invocation that holds the same key.
 */
export class Departures {
  readonly #byName = new Map<string, Departure>();

  /** Notes the stream of an invocation that has left it, if its handler may still run. */
  add(active: ActiveInvocation, stream: AttemptStream): void {
    if (!stream.isDeparting) return;
    const names = namesOf(active);
    const departure: Departure = { active, followers: [] };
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
    const invocations = [...this.#byName.values()].map(({ active }) => active);
    const ids = invocations.filter((active) => active.partitionId === partitionId);
    return [...new Set(ids.map(({ invocationId }) => invocationId))];
  }

  /**
   * Calls `follow` when nothing is left that `active` would run beside.
   *
   * @returns false if that is so already; then `follow` is not called
   */
  awaitFor(active: ActiveInvocation, follow: () => void): boolean {
    if (this.#byName.size === 0) return false;
    for (const name of namesOf(active)) {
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
