import type { ActiveInvocation } from "./active-invocation.ts";
import type { AttemptStream } from "./attempt-stream.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "./deadlines.ts";
import type { InvokerHost } from "./invoker-contract.ts";
import type { Line } from "./line.ts";
import { onlyWaits, WAIT_MS_MIN } from "./slot-relief.ts";

/** Looks become rarer while all holders stay silent. */
const LOOK_MS_MAX = 1_000;

/**
 * Asks handlers that only wait to suspend when others wait for their slots in a limit. A parent
 * may wait for the very child that needs its slot.
 */
export class LimitRelief implements Deadline {
  readonly #deadlines: Deadlines;
  readonly #silent: Line<AttemptStream>;
  /** Invocations under a limit, until a look finds their attempt over. */
  readonly #holders = new Set<ActiveInvocation>();
  /** Partitions that have not answered the last question. */
  readonly #asked = new Set<InvokerHost>();
  #lookMs = 0;

  // Fields of `Deadline`, written by `Deadlines`.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  constructor(deadlines: Deadlines, silent: Line<AttemptStream>) {
    this.#deadlines = deadlines;
    this.#silent = silent;
  }

  /** Must be called for each attempt under a limit. */
  watch(active: ActiveInvocation): void {
    this.#holders.add(active);
    if (this.heapIndex === NOT_SCHEDULED || this.#lookMs > WAIT_MS_MIN) this.#lookIn(WAIT_MS_MIN);
  }

  /** Called by `Deadlines`. */
  fire(): void {
    const waiting: ActiveInvocation[] = [];
    let lookMs = LOOK_MS_MAX;
    for (const active of this.#holders) {
      if (!active.holdsSlot) this.#holders.delete(active);
      else lookMs = Math.min(lookMs, (active.stream?.silentMs ?? 0) / 2);
      if (this.#canSuspend(active) && !this.#asked.has(active.host)) waiting.push(active);
    }
    if (this.#holders.size > 0) this.#lookIn(Math.max(WAIT_MS_MIN, lookMs));
    for (const [host, invocations] of Map.groupBy(waiting, ({ host }) => host)) {
      void this.#relieve(host, invocations);
    }
  }

  #lookIn(delayMs: number): void {
    this.#lookMs = delayMs;
    this.#deadlines.schedule(this, delayMs);
  }

  #canSuspend({ stream }: ActiveInvocation): boolean {
    return stream?.line === this.#silent && onlyWaits(stream);
  }

  async #relieve(host: InvokerHost, invocations: readonly ActiveInvocation[]): Promise<void> {
    this.#asked.add(host);
    const wanted = await host.findInTheWay(invocations.map(({ invocationId }) => invocationId));
    this.#asked.delete(host);
    for (const active of invocations) {
      if (!wanted.has(active.invocationId) || !this.#canSuspend(active)) continue;
      this.#holders.delete(active);
      active.stream?.askToSuspend();
    }
  }
}
