import { sleep } from "#async/sleep";
import type { Effect, Timer } from "#core/state-machine/index";
import { GROUPS } from "#runtime/partition-store/rows/group-rows";
import type { LeaderTask, TaskContext } from "../leader-task.ts";

const TIMERS_MAX = 256;
const RETRY_MS = 20;

/**
 * Runs the open debounces and batches of a handler that no longer has that mode, so that their
 * input does not run after the handler's newer calls.
 *
 * The task fires the timers of those groups early: after an election, after each registry change,
 * and when a call that was accepted before the change arrives after it.
 */
export class WindowReviewTask implements LeaderTask {
  readonly effectKinds = ["window-opened"] as const;
  readonly #context: TaskContext;
  /** The registry version for which the last walk was queued. */
  #version: number | undefined;
  #walks = Promise.resolve();
  #isClosed = false;

  constructor(context: TaskContext) {
    this.#context = context;
  }

  start(): void {
    const { services, paused, onError } = this.#context;
    const { version } = services.schema();
    if (version === this.#version || paused() !== undefined) return;
    this.#version = version;
    this.#walks = this.#walks.then(() => this.#walk(version)).catch(onError);
  }

  onEffect(effect: Effect): void {
    if (effect.kind !== "window-opened" || this.#gathers(effect)) return;
    const { paused, onError } = this.#context;
    if (paused() === undefined) this.#fire([effect.timer]).catch(onError);
  }

  onRules(): void {
    this.start();
  }

  onResume(): void {
    this.start();
  }

  close(): void {
    this.#isClosed = true;
  }

  async #walk(version: number): Promise<void> {
    const { services, partitionId } = this.#context;
    await services.flush();
    if (this.#isClosed || version !== this.#version) return;
    const timers: Timer[] = [];
    for await (const [groupId, group] of services.tables(partitionId).scan(GROUPS)) {
      const { service, handler, window, waiting } = group;
      if (window === undefined || handler === undefined) continue;
      const mode = waiting[0]?.call === undefined ? "debounce" : "batch";
      if (this.#gathers({ service, handler, mode })) continue;
      // Fire both times: if later calls extended the window, the first timer only reschedules
      // itself.
      for (const timeMs of new Set([window.wakeMs, window.dueMs])) {
        timers.push({ kind: "group", timeMs, groupId });
      }
      if (timers.length >= TIMERS_MAX) await this.#fire(timers.splice(0));
      if (this.#isClosed) return;
    }
    if (timers.length > 0) await this.#fire(timers);
  }

  /**
   * Returns true if the handler still has this mode. Also true for an unregistered handler, which
   * this node may just not know yet.
   */
  #gathers({ service, handler, mode }: Record<"service" | "handler" | "mode", string>): boolean {
    const found = this.#context.services.schema().resolveHandler(service, handler);
    return found === undefined || found.flow?.group?.policy.mode === mode;
  }

  async #fire(timers: readonly Timer[]): Promise<void> {
    const { apply, services } = this.#context;
    while (!this.#isClosed && !(await apply({ kind: "fire-timers", timers }))) {
      await sleep(services.scheduler, RETRY_MS);
    }
  }
}
