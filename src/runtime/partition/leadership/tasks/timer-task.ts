import type { Effect, Timer } from "#core/state-machine/index";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";
import type { ScheduleRunner } from "../schedule-runner.ts";
import { TimerQueue } from "../timer-queue.ts";
import { TimerSweep } from "../timer-sweep.ts";

/** Fires the timers that are due, unless their service is paused, and starts their sweep. */
export class TimerTask implements LeaderTask {
  readonly effectKinds = ["set-timer"] as const;
  readonly #context: LeaderTaskContext;
  readonly #schedules: ScheduleRunner;
  readonly #sweep: TimerSweep;
  queue: TimerQueue;

  constructor(context: LeaderTaskContext, schedules: ScheduleRunner) {
    this.#context = context;
    this.#schedules = schedules;
    this.#sweep = new TimerSweep(context);
    this.queue = this.#newQueue();
  }

  start(): void {
    if (this.#context.paused()?.released.size !== 0) this.queue.start();
  }

  onEffect(effect: Effect): void {
    if (effect.kind !== "set-timer") return;
    if (effect.timer.kind === "sleep") this.#sweep.start();
    const { queue } = this;
    const paused = this.#context.paused();
    if (paused === undefined) {
      queue.set(effect.timer);
      return;
    }
    // Queue the timer only if its service is not paused. If the service resumes during this
    // asynchronous check, the queue is rebuilt from the store, which has the timer.
    paused
      .select([effect.timer])
      .then(([timer]) => timer && queue.set(timer), this.#context.onError);
  }

  /**
   * Rebuilds the timer queue when paused services resume, since the old queue lacks their timers. A
   * timer that just fired may fire again.
   */
  onResume(): void {
    this.queue.close();
    this.queue = this.#newQueue();
    this.start();
  }

  close(): void {
    this.#sweep.close();
    this.queue.close();
  }

  #newQueue(): TimerQueue {
    const { partitionId, services, onError } = this.#context;
    const paused = this.#context.paused();
    return new TimerQueue({
      clock: services.clock,
      scheduler: services.scheduler,
      onError,
      fireDelay: services.metrics.timerFireDelay,
      pages: async (after, limit) => {
        await services.flush();
        const page = await services.tables(partitionId).timers(after, limit);
        // Sleeps may lie behind a full page.
        if (page.length === limit || page.some(({ kind }) => kind === "sleep")) this.#sweep.start();
        return page;
      },
      select: paused && ((page) => paused.select(page)),
      fire: (timers) => this.#fire(timers),
    });
  }

  /**
   * Proposes a log record that fires these timers. The timers of schedules go to the
   * `ScheduleRunner` instead, which works out which calls are due.
   */
  #fire(timers: readonly Timer[]): boolean {
    const others = timers.filter((timer) => timer.kind !== "schedule");
    const command = { kind: "fire-timers", timers: others } as const;
    if (others.length > 0 && !this.#context.propose(command)) return false;
    this.#schedules.run(timers.filter((timer) => timer.kind === "schedule"));
    return true;
  }
}
