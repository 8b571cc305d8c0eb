import type { ActiveInvocation } from "./active-invocation.ts";
import type { AttemptStream } from "./attempt-stream.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "./deadlines.ts";
import type { InvokerHost } from "./invoker-contract.ts";
import type { Line } from "./line.ts";
import { onlyWaits, WAIT_MS_MIN } from "./slot-relief.ts";

/** Looks become rarer while all holders stay silent. */
const LOOK_MS_MAX = 1_000;

/**
 * Names the handlers under a limit that only wait to their partitions, and asks those to suspend
 * that the partitions choose. A parent may wait for the very child that needs its slot.
 */
export class LimitRelief implements Deadline {
  readonly #deadlines: Deadlines;
  readonly #silent: Line<AttemptStream>;
  /**
   * Invocations under a limit, until a look finds their attempt over. Each has the time for which
   * it had been silent when its partition was last asked about it.
   */
  readonly #holders = new Map<ActiveInvocation, number>();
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
    this.#holders.set(active, 0);
    if (this.heapIndex === NOT_SCHEDULED || this.#lookMs > WAIT_MS_MIN) this.#lookIn(WAIT_MS_MIN);
  }

  /** Called by `Deadlines`. */
  fire(): void {
    const waiting: ActiveInvocation[] = [];
    let lookMs = LOOK_MS_MAX;
    for (const [active, askedAtMs] of this.#holders) {
      if (!active.holdsSlot) {
        this.#holders.delete(active);
        continue;
      }
      const silentMs = active.stream?.silentMs ?? 0;
      lookMs = Math.min(lookMs, silentMs / 2);
      if (!isDue(silentMs, askedAtMs) || this.#asked.has(active.host)) continue;
      if (!this.#canSuspend(active)) continue;
      this.#holders.set(active, silentMs);
      waiting.push(active);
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

/** New holders keep the looks frequent, so each holder has a pace of its own, which slows down. */
function isDue(silentMs: number, askedAtMs: number): boolean {
  const pauseMs = Math.min(askedAtMs / 2, LOOK_MS_MAX - WAIT_MS_MIN);
  return silentMs < askedAtMs || silentMs - askedAtMs >= pauseMs;
}
