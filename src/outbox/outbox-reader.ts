import type { Clock, Scheduler } from "#base/clock";
import type {
  Intake,
  Poison,
  RunningSource,
  StreamRecord,
  StreamStatus,
} from "#subscriptions/source";
import { pause } from "../pause.ts";
import { Database, type Network, reasonOf } from "./database.ts";
import { type OutboxRow, recordOfRow } from "./outbox-row.ts";
import type { OutboxSettings } from "./outbox-settings.ts";
import { OutboxTable } from "./outbox-table.ts";

/** The one stream of an outbox. */
export const STREAM = "outbox";
const RETRY_MS = 1_000;
/** Counting takes at most a twentieth of the time, however long the table is. */
const COUNT_EVERY_MS = 1_000;
const COUNT_REST_FACTOR = 20;

export interface OutboxOptions {
  readonly network: Network;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly rowBytesMax: number;
}

/** Turns the rows of one table into calls, and deletes them. */
export class OutboxReader implements RunningSource {
  readonly #settings: OutboxSettings;
  readonly #intake: Intake;
  readonly #options: OutboxOptions;
  readonly #database: Database;
  readonly #ended: Promise<unknown>;
  /** Undefined until the database answers, and after each failure. */
  #table: OutboxTable | undefined;
  #status: StreamStatus = { stream: STREAM, offset: undefined, lag: undefined };
  /** The highest offset that a partition may know; undefined until they were asked. */
  #highestOffset: number | undefined;

  constructor(settings: OutboxSettings, intake: Intake, options: OutboxOptions) {
    this.#settings = settings;
    this.#intake = intake;
    this.#options = options;
    this.#database = new Database(settings, options.network);
    this.#ended = Promise.all([this.#keepReading(), this.#keepCounting()]);
  }

  streams(): readonly StreamStatus[] {
    return [this.#status];
  }

  async stop(): Promise<void> {
    await Promise.all([this.#database.close(), this.#ended]);
  }

  async #keepReading(): Promise<void> {
    const intake = this.#intake;
    while (!intake.signal.aborted) {
      let restMs = RETRY_MS;
      try {
        this.#table ??= await OutboxTable.open(this.#database, this.#settings);
        restMs = (await this.#handOverNext(this.#table)) ? 0 : this.#settings.pollMs;
        intake.trouble("", undefined);
      } catch (error) {
        this.#table = undefined;
        this.#status = { ...this.#status, lag: undefined };
        intake.trouble("", `PostgreSQL: ${reasonOf(error)}`);
      }
      if (restMs > 0) await pause(this.#options.scheduler, restMs, intake.signal);
    }
  }

  /** False if no row waits. */
  async #handOverNext(table: OutboxTable): Promise<boolean> {
    if (!(await table.hasRows())) return false;
    this.#highestOffset ??= (await this.#intake.highestOffset(STREAM)) ?? 0;
    await table.claim(this.#highestOffset);
    const rows = await table.read(this.#options.rowBytesMax);
    this.#highestOffset = Math.max(this.#highestOffset, Number(rows.at(-1)?.offset ?? 0));
    await this.#handOver(table, rows);
    await table.remove(rows.map(({ offset }) => Number(offset)));
    return rows.length > 0;
  }

  async #handOver(table: OutboxTable, rows: readonly OutboxRow[]): Promise<void> {
    const read = rows.map((row) => recordOfRow(row, this.#options.rowBytesMax));
    let records = read.filter((each): each is StreamRecord => !("code" in each));
    const malformed = read.filter((each) => "code" in each);
    await this.#refuse(table, malformed);
    while (records.length > 0) {
      const first = await this.#intake.deliver(STREAM, records);
      if (first === undefined) return;
      // A wrong name comes in thousands of rows, and the good ones wait behind them.
      const later = records.filter(({ offset }) => offset > first.offset);
      const others = await this.#intake.findPoison(later);
      await this.#refuse(table, [first, ...others]);
      const refused = new Set(others.map(({ offset }) => offset));
      records = later.filter(({ offset }) => !refused.has(offset));
    }
  }

  /** Before any later row is handed over, which would make the partitions drop these. */
  async #refuse(table: OutboxTable, poison: readonly Poison[]): Promise<void> {
    if (poison.length === 0) return;
    await table.refuse(poison);
    for (const _row of poison) this.#intake.skipped(STREAM);
  }

  /** Goes on while rows wait for the partitions, which is when the lag matters. */
  async #keepCounting(): Promise<void> {
    const { clock, scheduler } = this.#options;
    const { signal } = this.#intake;
    while (!signal.aborted) {
      const startMs = clock.monotonicMs();
      // The reader reports what is wrong with the database.
      const counts = await this.#table?.count().catch(() => undefined);
      if (counts !== undefined) this.#status = { ...this.#status, ...counts };
      const tookMs = counts === undefined ? 0 : clock.monotonicMs() - startMs;
      await pause(scheduler, Math.max(COUNT_EVERY_MS, COUNT_REST_FACTOR * tookMs), signal);
    }
  }
}
