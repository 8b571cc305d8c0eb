import { sleep } from "#async/sleep";
import { formatAllows } from "#core/records/formats";
import type { SleepTimer } from "#core/state-machine/command";
import type { Timer } from "#core/state-machine/index";
import { SWEPT_ALL_MS } from "#core/state-machine/open-sleeps";
import { AdaptivePageSize } from "#runtime/partition-store/index";
import type { LeaderTaskContext } from "./leader-task.ts";
import { noteResultSizes } from "./tasks/cleaner-task.ts";

/** With the pause, a partition sweeps at most about 1,000 timers a second. */
const PAGE_ROWS = 256;
const PAGE_PAUSE_MS = 250;
/** During an upgrade, the sweep checks the cluster's format at this interval. */
const FORMAT_CHECK_MS = 5_000;

/**
 * Takes each timer of a partition through the log once, so that the state machine removes or lists
 * those of sleeps; see `core/state-machine/open-sleeps.ts`. The partition stores how far the sweep
 * has come, so the next leader continues it, and none repeats it.
 */
export class TimerSweep {
  readonly #context: LeaderTaskContext;
  readonly #closed = new AbortController();
  #isStarted = false;

  constructor(context: LeaderTaskContext) {
    this.#context = context;
  }

  /** The leader calls this when it sees a sleep, so a partition without sleeps writes nothing. */
  start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    this.#run().catch(this.#context.onError);
  }

  close(): void {
    this.#closed.abort();
  }

  async #run(): Promise<void> {
    const { store, services, partitionId } = this.#context;
    const fromMs = store.timers.sweptToMs();
    if (fromMs === SWEPT_ALL_MS) return;
    while (!formatAllows(services.format(), "listed-sleeps")) await this.#pause(FORMAT_CHECK_MS);
    // The state machine lists every sleep after this record, and the flush writes all before it.
    if (fromMs === undefined) await this.#apply([], 0);
    await services.flush();
    const size = new AdaptivePageSize(PAGE_ROWS);
    for (let after: Timer | undefined; ; await this.#pause(PAGE_PAUSE_MS)) {
      const limit = size.rows;
      const page = await services.tables(partitionId).timers(after, limit, fromMs);
      const sleeps = page.filter((timer) => timer.kind === "sleep");
      const ids = sleeps.map(({ invocationId }) => invocationId);
      await noteResultSizes(store, ids, size, page.length);
      after = page.at(-1);
      if (after === undefined || page.length < limit) return this.#apply(sleeps, SWEPT_ALL_MS);
      await this.#apply(sleeps, Math.min(after.timeMs, SWEPT_ALL_MS - 1));
    }
  }

  async #apply(timers: readonly SleepTimer[], upToMs: number): Promise<void> {
    const command = { kind: "sweep-timers", timers, upToMs } as const;
    while (!(await this.#context.apply(command))) await this.#pause(PAGE_PAUSE_MS);
  }

  /** Rejects once the leadership has ended, which ends the sweep. */
  async #pause(delayMs: number): Promise<void> {
    const { signal } = this.#closed;
    await sleep(this.#context.services.scheduler, delayMs, signal);
    signal.throwIfAborted();
  }
}
