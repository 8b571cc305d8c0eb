import type { ScheduledCall } from "#base/clock";
import { isMeterIdle } from "#core/state-machine/flow-control/coordinator/meter";
import type { Effect } from "#core/state-machine/index";
import { LIMIT_METER_LAYOUT } from "#runtime/partition-store/rows/limit-rows";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

/** Longest delay of a system timer. For later due times, the timer is re-armed. */
const DELAY_MAX_MS = 60_000;
const RETRY_DELAY_MS = 20;
/** Most idle meters (usage counters of rates and budgets) that one log record removes. */
const IDLE_MAX = 256;

/**
 * Wakes a partition's flow control when a blocked limit is due to reopen or a wait ends. Also
 * removes the usage counters (meters) of idle limits.
 */
export class LimitTimerTask implements LeaderTask {
  readonly effectKinds = ["limits-due", "limit-refused"] as const;
  readonly #context: LeaderTaskContext;
  #timer: ScheduledCall | undefined;
  #sweep: ScheduledCall | undefined;
  /** The time for which the timer is armed; 0 while a record is in flight. */
  #armedForMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(context: LeaderTaskContext) {
    this.#context = context;
  }

  /**
   * The next due time. Undefined if nothing is pending, or while a cluster pause holds all
   * services.
   */
  get nextMs(): number | undefined {
    const { store, paused } = this.#context;
    return paused()?.released.size === 0 ? undefined : store.limits.order.firstDue?.dueMs;
  }

  start(): void {
    this.#arm();
    this.#sweepLater();
  }

  onEffect(effect: Effect): void {
    if (effect.kind === "limit-refused") this.#context.services.metrics.onLimitRefused(effect);
    else this.#arm();
  }

  onResume(): void {
    this.#arm();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#sweep?.cancel();
  }

  #arm(delayMsMin = 0): void {
    const { nextMs } = this;
    if (nextMs === undefined || nextMs >= this.#armedForMs || this.#isClosed) return;
    const { clock, scheduler } = this.#context.services;
    const delayMs = Math.min(Math.max(delayMsMin, nextMs - clock.nowMs()), DELAY_MAX_MS);
    this.#timer?.cancel();
    this.#armedForMs = nextMs;
    this.#timer = scheduler.after(delayMs, () => this.#wake());
  }

  #wake(): void {
    const again = (delayMsMin?: number): void => {
      this.#armedForMs = Number.POSITIVE_INFINITY;
      this.#arm(delayMsMin);
    };
    this.#armedForMs = 0;
    const isDue = (this.nextMs ?? Number.POSITIVE_INFINITY) <= this.#context.services.clock.nowMs();
    if (!isDue) again();
    else if (!this.#context.propose({ kind: "wake-limits", idle: [] }, again))
      again(RETRY_DELAY_MS);
  }

  #sweepLater(): void {
    if (this.#isClosed) return;
    const { services, onError } = this.#context;
    this.#sweep = services.scheduler.after(services.cleanupIntervalMs, () => {
      this.#removeIdle().then(() => this.#sweepLater(), onError);
    });
  }

  async #removeIdle(): Promise<void> {
    const { services, partitionId, apply } = this.#context;
    let idle: string[] = [];
    const tables = services.tables(partitionId).paced(services.scans.paceOf("idle-meters"));
    for await (const [path, meter] of tables.scan(LIMIT_METER_LAYOUT)) {
      if (this.#isClosed) return;
      if (!isMeterIdle(meter, services.clock.nowMs()) || idle.push(path) < IDLE_MAX) continue;
      if (!(await apply({ kind: "wake-limits", idle }))) return;
      idle = [];
    }
    if (idle.length > 0) await apply({ kind: "wake-limits", idle });
    services.scans.noteRound("idle-meters");
  }
}
