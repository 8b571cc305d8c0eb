import { ChurningMap } from "#base/churning-map";
import type { InvocationId } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "../deadlines.ts";
import type { AttemptStream } from "../execution/attempt-stream.ts";
import type { InvokerHost } from "../invoker-contract.ts";
import type { IntrusiveQueue } from "../queues/intrusive-queue.ts";
import { isHandlerIdle, PREEMPT_WAIT_MS_MIN } from "../queues/slot-preemption.ts";

/** The longest poll interval. Polls slow down while all slot holders stay idle. */
const POLL_MS_MAX = 1_000;

/** An invocation that holds a slot in a limit. */
interface Holder {
  readonly active: ActiveInvocation;
  /** How long it had been idle when its partition was last asked whether to preempt it. */
  idleAtQueryMs: number;
}

/**
 * Preempts handlers that hold a slot in a limit while they only wait. It reports them to their
 * partitions, and asks those that the partitions choose to suspend. Otherwise a parent could wait
 * forever for a child that needs its slot.
 */
export class LimitPreemption implements Deadline {
  readonly #deadlines: Deadlines;
  readonly #silent: IntrusiveQueue<AttemptStream>;
  readonly #holders = new ChurningMap<InvocationId, Holder>();
  /** Partitions with a query in flight. */
  readonly #queried = new Set<InvokerHost>();
  #pollMs = 0;

  // This object's entry in the invoker's timer heap. Only `Deadlines` writes these fields.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  constructor(deadlines: Deadlines, silent: IntrusiveQueue<AttemptStream>) {
    this.#deadlines = deadlines;
    this.#silent = silent;
  }

  /**
   * Adds an invocation to the polled slot holders. The invoker calls this for each attempt under a
   * limit.
   */
  watch(active: ActiveInvocation): void {
    this.#holders.set(active.invocationId, { active, idleAtQueryMs: 0 });
    if (this.heapIndex === NOT_SCHEDULED || this.#pollMs > PREEMPT_WAIT_MS_MIN)
      this.#pollIn(PREEMPT_WAIT_MS_MIN);
  }

  /**
   * Stops polling an invocation whose attempt is over. If it stayed until the next poll, the
   * garbage collector would have to copy all that it refers to.
   */
  unwatch(active: ActiveInvocation): void {
    const { invocationId } = active;
    if (this.#holders.size > 0 && this.#holders.get(invocationId)?.active === active)
      this.#holders.delete(invocationId);
  }

  /** Polls the slot holders, and suspends idle ones whose slot another call needs. */
  fire(): void {
    const waiting: ActiveInvocation[] = [];
    let pollMs = POLL_MS_MAX;
    for (const holder of this.#holders.values()) {
      const { active, idleAtQueryMs } = holder;
      const silentMs = active.stream?.silentMs ?? 0;
      pollMs = Math.min(pollMs, silentMs / 2);
      if (!isDue(silentMs, idleAtQueryMs) || this.#queried.has(active.host)) continue;
      if (!this.#canSuspend(active)) continue;
      holder.idleAtQueryMs = silentMs;
      waiting.push(active);
    }
    if (this.#holders.size > 0) this.#pollIn(Math.max(PREEMPT_WAIT_MS_MIN, pollMs));
    for (const [host, invocations] of Map.groupBy(waiting, ({ host }) => host)) {
      void this.#preempt(host, invocations);
    }
  }

  #pollIn(delayMs: number): void {
    this.#pollMs = delayMs;
    this.#deadlines.schedule(this, delayMs);
  }

  #canSuspend({ stream }: ActiveInvocation): boolean {
    return stream?.line === this.#silent && isHandlerIdle(stream);
  }

  async #preempt(host: InvokerHost, invocations: readonly ActiveInvocation[]): Promise<void> {
    this.#queried.add(host);
    const wanted = await host.findInTheWay(invocations.map(({ invocationId }) => invocationId));
    this.#queried.delete(host);
    for (const active of invocations) {
      if (!wanted.has(active.invocationId) || !this.#canSuspend(active)) continue;
      this.unwatch(active);
      active.stream?.askToSuspend();
    }
  }
}

/**
 * Returns true if it is time to ask the partition again whether to preempt an idle invocation. The
 * pause grows with that invocation's idle time, since the shared poll stays frequent while new
 * invocations arrive.
 */
function isDue(silentMs: number, idleAtQueryMs: number): boolean {
  const pauseMs = Math.min(idleAtQueryMs / 2, POLL_MS_MAX - PREEMPT_WAIT_MS_MIN);
  return silentMs < idleAtQueryMs || silentMs - idleAtQueryMs >= pauseMs;
}
