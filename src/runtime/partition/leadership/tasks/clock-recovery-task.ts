import { sleep } from "#async/sleep";
import { FUTURE_MS_MIN, isInFuture, type ScheduledCall, STEADY_MS } from "#base/clock";
import {
  closedGapAt,
  type InvocationId,
  latestTimeOfSchedule,
  type NextDue,
  type ScheduleStatus,
  scheduleIdOf,
} from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import { nextDueInGaps, nextDueOf } from "#core/schedules/index";
import type { RewoundSchedule } from "#core/state-machine/commands/rewind-times";
import type { Meter } from "#core/state-machine/flow-control/coordinator/meter";
import { isMeterInFuture } from "#core/state-machine/flow-control/coordinator/rewind-meter";
import { limitLevelsWithRules } from "#core/state-machine/flow-control/levels";
import type { CommandOf } from "#core/state-machine/index";
import { stopScheduleAtCallsMax } from "#core/state-machine/schedules";
import type { RetryCursor } from "#runtime/partition-store/index";
import { LIMIT_METER_LAYOUT } from "#runtime/partition-store/rows/limit-rows";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

/** Most rows that one log record rewinds. */
const ROWS_MAX = 256;
const RETRY_MS = 20;
const STEADY_CHECK_MS = 1_000;
/** While rows stay in the future, scans pause for this long, or for ten times their duration. */
const RESCAN_MS = 30_000;
/** The task names at most this many rows that it cannot rewind. */
const NAMES_MAX = 5;

type Rewind = Omit<CommandOf<"rewind-times">, "kind">;

/**
 * Finds the meters, schedules and retries that wait for a future in which a clock has been, and
 * brings them back to the present. It looks after an election, when the clock is set back, and when
 * the format first allows it. The tasks that scan leases and call groups anyway look after those.
 *
 * A clock that is behind looks the same as one that has been ahead. So rates and schedules wait
 * until the clock is steady, a schedule goes back only into its gaps, and budgets do not go back.
 */
export class ClockRecoveryTask implements LeaderTask {
  /** Names the budgets and schedules that only an operator can bring back, for health. */
  leftInFuture: readonly string[] = [];
  readonly #context: LeaderTaskContext;
  readonly #stopWatching: (() => void) | undefined;
  #isDue = true;
  #isScanning = false;
  #hasRewound = false;
  #isClosed = false;
  /** The monotonic time since which a rewind waits for a steady clock. */
  #postponedAtMs: number | undefined;
  /** The next `leftInFuture`, which the running scan collects. */
  #found: string[] = [];
  #hasSeenFuture = false;
  #rescan: ScheduledCall | undefined;

  constructor(context: LeaderTaskContext) {
    this.#context = context;
    this.#stopWatching = context.services.clock.onSetBack?.(() => this.#scanAgain());
  }

  start(): void {
    const { services, onError } = this.#context;
    if (this.#isScanning || !formatAllows(services.format(), "rewound-times")) return;
    this.#scanWhileDue().catch(onError);
  }

  onRules(): void {
    this.start();
  }

  close(): void {
    this.#isClosed = true;
    this.#stopWatching?.();
    this.#rescan?.cancel();
  }

  #scanAgain(): void {
    this.#isDue = true;
    this.start();
  }

  get #nowMs(): number {
    return this.#context.services.clock.nowMs();
  }

  get #waitedMs(): number {
    const monotonicMs = this.#context.services.clock.monotonicMs();
    return Math.round(monotonicMs - (this.#postponedAtMs ?? monotonicMs));
  }

  get #tables() {
    return this.#context.services.tables(this.#context.partitionId);
  }

  async #scanWhileDue(): Promise<void> {
    this.#isScanning = true;
    while (this.#isDue && !this.#isClosed) {
      this.#isDue = false;
      this.#hasRewound = false;
      await this.#scan();
      // A record that was planned before the rewind may have brought an old time back.
      if (this.#hasRewound) await this.#scan();
    }
    this.#isScanning = false;
    this.#postponedAtMs = undefined;
  }

  async #scan(): Promise<void> {
    const { services, store } = this.#context;
    this.#rescan?.cancel();
    [this.#found, this.#hasSeenFuture] = [[], false];
    const startMs = services.clock.monotonicMs();
    await services.flush();
    for (const range of [...(await store.invocations.retries.counts()).keys()])
      await this.#rewind(
        () => this.#findRetries(range),
        (retries) => ({ retries }),
      );
    await this.#rewind(
      () => this.#ifSteady(this.#findMeters()),
      (meters) => ({ meters }),
    );
    await this.#rewind(
      () => this.#ifSteady(this.#findSchedules()),
      (schedules) => ({ schedules }),
    );
    this.leftInFuture = this.#found;
    if (!this.#hasSeenFuture || this.#isClosed) return;
    const pauseMs = Math.max(RESCAN_MS, 10 * (services.clock.monotonicMs() - startMs));
    this.#rescan = services.scheduler.after(pauseMs, () => this.#scanAgain());
  }

  #noteLeft(name: string): void {
    this.#hasSeenFuture = true;
    const isSteady = this.#context.services.clock.isSteady?.() !== false;
    if (isSteady && this.#found.length < NAMES_MAX) this.#found.push(name);
  }

  /** Yields the rows if the clock is steady. Otherwise it waits for that, and orders a new scan. */
  async *#ifSteady<T>(rows: AsyncIterable<T>): AsyncIterable<T> {
    const { clock, scheduler } = this.#context.services;
    let isPostponed = false;
    for await (const row of rows) {
      isPostponed = clock.isSteady?.() === false;
      if (isPostponed) break;
      yield row;
    }
    if (!isPostponed) return;
    this.#postponedAtMs ??= clock.monotonicMs();
    while (!this.#isClosed && !this.#isDue && !clock.isSteady?.())
      await sleep(scheduler, STEADY_CHECK_MS);
    this.#isDue = true;
  }

  async #rewind<T>(find: () => AsyncIterable<T>, rewindOf: (rows: T[]) => Rewind): Promise<void> {
    if (this.#isClosed) return;
    const rows: T[] = [];
    for await (const row of find()) {
      if (rows.push(row) === ROWS_MAX) await this.#apply(rewindOf(rows.splice(0)));
    }
    if (rows.length > 0) await this.#apply(rewindOf(rows));
  }

  async #apply(rewind: Rewind): Promise<void> {
    const { apply, services } = this.#context;
    while (!this.#isClosed && !(await apply({ kind: "rewind-times", ...rewind })))
      await sleep(services.scheduler, RETRY_MS);
    this.#hasRewound = true;
  }

  async *#findMeters(): AsyncIterable<string> {
    for await (const [path, meter] of this.#tables.scan(LIMIT_METER_LAYOUT)) {
      if (this.#isClosed) return;
      if (this.#hasBudgetInFuture(path, meter)) this.#noteLeft(`budget of ${path}`);
      if (isMeterInFuture(meter, this.#nowMs)) yield path;
    }
  }

  /** The count of a budget that no rule has any more holds nothing back. */
  #hasBudgetInFuture(path: string, { budgets }: Meter): boolean {
    return budgets.some(({ fromMs, unit, per }) => {
      if (!isInFuture(fromMs, this.#nowMs)) return false;
      const level = limitLevelsWithRules(this.#context.store.rules(), path).at(-1);
      return level?.limits.budgets.some((each) => each.unit === unit && each.per === per);
    });
  }

  async *#findSchedules(): AsyncIterable<RewoundSchedule> {
    for await (const status of this.#tables.schedules()) {
      if (this.#isClosed) return;
      const [{ definition, revision, backfill, pause }, nowMs] = [status, this.#nowMs];
      if (pause !== undefined) continue;
      const next = this.#earlierDueOf(status, nowMs);
      if (next !== undefined || (backfill && isInFuture(backfill.wakeMs - backfill.everyMs, nowMs)))
        yield { scheduleId: scheduleIdOf(definition.name), revision, next };
    }
  }

  /** Returns the due time to which a schedule can go back, if it has acted in the future. */
  #earlierDueOf(status: ScheduleStatus, nowMs: number): NextDue | undefined {
    if (!isInFuture(latestTimeOfSchedule(status), nowMs)) return undefined;
    this.#hasSeenFuture = true;
    const skipped = skippedDueOf(status, nowMs);
    if (skipped === undefined) return undefined;
    // A time that has passed during the wait is late, and the schedule's catch-up applies to it.
    const next = nextDueInGaps(status, nowMs - Math.min(this.#waitedMs, STEADY_MS));
    const isInGap = next !== undefined && closedGapAt(status.gaps ?? [], next.dueMs) !== undefined;
    if (isInGap && next.dueMs <= skipped.dueMs) return next;
    this.#noteLeft(`schedule ${status.definition.name}`);
    return undefined;
  }

  /**
   * An outage may leave millions of retries in a range, so this reads only the first one beyond
   * each of a few distances from now, and all of them only if one of those is of the future.
   */
  async *#findRetries(range: string): AsyncIterable<InvocationId> {
    for (let aheadMs = FUTURE_MS_MIN; ; aheadMs *= 2) {
      const [first] = await this.#readRetries(range, { dueAtMs: this.#nowMs + aheadMs }, 1);
      if (first === undefined) return;
      if (await this.#hasFailedInFuture(first.invocationId)) break;
    }
    for (let after: RetryCursor | undefined = { dueAtMs: this.#nowMs }; after !== undefined;) {
      const rows = await this.#readRetries(range, after, ROWS_MAX);
      for (const { invocationId: id } of rows) if (await this.#hasFailedInFuture(id)) yield id;
      after = rows.at(-1);
    }
  }

  async #readRetries(range: string, after: RetryCursor, limit: number) {
    const cursor = { ...after, dueAtMs: Math.floor(after.dueAtMs) };
    return this.#isClosed ? [] : await this.#tables.retries(range, cursor, limit);
  }

  async #hasFailedInFuture(id: InvocationId): Promise<boolean> {
    const status = this.#isClosed ? undefined : await this.#tables.invocation(id);
    return status?.kind === "invoked" && isInFuture(status.retry?.lastStartAtMs ?? 0, this.#nowMs);
  }
}

/** Returns the next due time if the schedule waits for a later one than that. */
function skippedDueOf(status: ScheduleStatus, nowMs: number): NextDue | undefined {
  const expected = nextDueOf(status.definition, nowMs + FUTURE_MS_MIN);
  const { next: due } = stopScheduleAtCallsMax({ ...status, next: expected });
  return due !== undefined && due.dueMs < (status.next?.dueMs ?? Infinity) ? due : undefined;
}
