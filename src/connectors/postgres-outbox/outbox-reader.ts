import { sleep } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import type {
  PoisonRecord,
  RunningSource,
  SourceContext,
  StreamRecord,
  StreamStatus,
} from "#connectors/subscriptions/source";
import { databaseErrorMessage, type OutboxNetwork } from "./database.ts";
import { type OutboxRow, recordOfRow } from "./outbox-row.ts";
import type { OutboxSettings } from "./outbox-settings.ts";
import { type OutboxPollResult, OutboxTable } from "./outbox-table.ts";
import { connectToPrimary, type PrimaryConnection } from "./primary.ts";

/**
 * The stream name of an outbox subscription. An outbox table is read as a single ordered stream of
 * rows.
 */
export const OUTBOX_STREAM = "outbox";
const RETRY_MS = 1_000;
/**
 * Minimum interval between counts of the waiting rows. It grows to `COUNT_REST_FACTOR` times a
 * count's duration, so that counting takes at most a twentieth of the time.
 */
const COUNT_EVERY_MS = 1_000;
const COUNT_REST_FACTOR = 20;
/**
 * The interval for checking which server is the primary. A former primary may still accept writes,
 * so only a new connection reveals a switchover.
 */
const FIND_PRIMARY_EVERY = { polls: 100, msMax: 10_000 };
/**
 * Backoff for expensive polls. While an old PostgreSQL transaction is open, each poll scans all
 * rows deleted since it began. From `pagesMin` table pages on, the reader waits in proportion to
 * the pages read.
 */
const SLOW_POLLS = { pagesMin: 1_000, msPerPage: 0.5, msMax: 10_000 };

export interface OutboxOptions {
  readonly network: OutboxNetwork;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly rowBytesMax: number;
}

/**
 * Turns the rows of one outbox table into calls, and deletes them. It runs three loops: one polls,
 * claims, delivers and deletes rows, one counts the waiting rows for the lag, and one watches for a
 * change of the primary.
 */
export class OutboxReader implements RunningSource {
  readonly #settings: OutboxSettings;
  readonly #intake: SourceContext;
  readonly #options: OutboxOptions;
  readonly #ended: Promise<unknown>;
  /**
   * The connection to the primary server. Undefined until the database responds, and after each
   * failure.
   */
  #primary: PrimaryConnection | undefined;
  #table: OutboxTable | undefined;
  /**
   * The connection to a server that is no longer the primary, because new connections lead to a
   * different server.
   */
  #formerPrimary: PrimaryConnection | undefined;
  /** The reason why new connections find no primary, although the open connection still works. */
  #noPrimaryReason: string | undefined;
  /** The reason why row-level security may hide rows of the table. */
  #hiddenRowsReason: string | undefined;
  /** The delay between polls while they are expensive, and otherwise 0. */
  #slowMs = 0;
  /** The offset of the last outbox row that was deleted. */
  #removedOffset = 0;
  /** The first offset that could not be read in the last batch. */
  #unreadableOffset: number | undefined;
  #status: StreamStatus = { stream: OUTBOX_STREAM, offset: undefined, lag: undefined };
  /**
   * The highest row offset that any of Stet's partitions may have received. Undefined until they
   * were queried.
   */
  #highestOffset: number | undefined;

  constructor(settings: OutboxSettings, intake: SourceContext, options: OutboxOptions) {
    this.#settings = settings;
    this.#intake = intake;
    this.#options = options;
    this.#ended = Promise.all([this.#keepReading(), this.#keepCounting(), this.#followPrimary()]);
  }

  streams(): readonly StreamStatus[] {
    const lag = this.#hiddenRowsReason === undefined ? this.#status.lag : undefined;
    const isSlowed = this.#slowMs > this.#settings.pollMs;
    return [{ ...this.#status, lag, ...(isSlowed && { slowedBy: explainSlowness(this.#slowMs) }) }];
  }

  async stop(): Promise<void> {
    await Promise.all([this.#primary?.database.close(), this.#ended]);
  }

  async #keepReading(): Promise<void> {
    const intake = this.#intake;
    while (!intake.signal.aborted) {
      let restMs = RETRY_MS;
      try {
        this.#table ??= await this.#open();
        restMs = await this.#handOverNext(this.#table);
        const problem = this.#hiddenRowsReason ?? this.#noPrimaryReason;
        intake.reportProblem("", problem && `PostgreSQL: ${problem}`);
      } catch (error) {
        intake.reportProblem("", `PostgreSQL: ${databaseErrorMessage(error)}`);
        await this.#disconnect();
      }
      if (restMs > 0) await sleep(this.#options.scheduler, restMs, intake.signal);
    }
    await this.#disconnect();
  }

  async #open(): Promise<OutboxTable> {
    const { signal } = this.#intake;
    this.#primary = await connectToPrimary(this.#settings, this.#options.network, signal);
    signal.throwIfAborted();
    this.#noPrimaryReason = undefined;
    return OutboxTable.open(this.#primary, this.#settings);
  }

  /**
   * Closes the connections, which would otherwise stay with their server even if its name now
   * resolves to another.
   */
  async #disconnect(): Promise<void> {
    const primary = this.#primary;
    this.#primary = undefined;
    this.#table = undefined;
    this.#slowMs = 0;
    this.#status = { ...this.#status, lag: undefined };
    await primary?.database.close();
  }

  /** Makes the reader reconnect when another server has become the primary. */
  async #followPrimary(): Promise<void> {
    const { scheduler, network } = this.#options;
    const { signal } = this.#intake;
    const { polls, msMax } = FIND_PRIMARY_EVERY;
    while (!signal.aborted) {
      await sleep(scheduler, Math.min(polls * this.#settings.pollMs, msMax), signal);
      const known = this.#primary;
      if (known === undefined) continue;
      const found = await connectToPrimary(this.#settings, network, signal).catch(
        databaseErrorMessage,
      );
      this.#noPrimaryReason = typeof found === "string" ? found : undefined;
      if (typeof found === "string") continue;
      await found.database.close();
      if (found.id !== known.id) this.#formerPrimary = known;
    }
  }

  /** Polls the table, and adjusts the delay between polls to the cost of this one. */
  async #poll(table: OutboxTable): Promise<OutboxPollResult> {
    const { pagesMin, msPerPage, msMax } = SLOW_POLLS;
    let poll = await table.poll();
    // Poll again before slowing down: the first poll after a batch is expensive anyway, since
    // PostgreSQL scans the deleted rows once more and marks them as dead if it can.
    if (poll.pages >= pagesMin && this.#slowMs === 0) poll = await table.poll();
    this.#slowMs = poll.pages < pagesMin ? 0 : Math.min(poll.pages * msPerPage, msMax);
    return poll;
  }

  /** Delivers and deletes the next batch of rows. Resolves with the delay before the next poll. */
  async #handOverNext(table: OutboxTable): Promise<number> {
    const { isPrimary, hasRowSecurity, hasRows } = await this.#poll(table);
    const idleMs = Math.max(this.#settings.pollMs, this.#slowMs);
    if (!isPrimary || this.#formerPrimary === this.#primary)
      throw new Error("the primary has changed");
    this.#hiddenRowsReason = hasRowSecurity ? await table.findHiding(this.#settings) : undefined;
    if (!hasRows) return idleMs;
    this.#highestOffset ??= (await this.#intake.standing(OUTBOX_STREAM)).highestOffset ?? 0;
    await table.claim(this.#highestOffset);
    const { rows, unreadable, isFull } = await table.read(this.#options.rowBytesMax);
    await this.#refuse(table, unreadable);
    if (unreadable.length > 0 && unreadable[0]?.offset === this.#unreadableOffset) {
      throw new Error("a bad row stays in the table unmarked after UPDATE. Check its triggers");
    }
    this.#unreadableOffset = unreadable[0]?.offset;
    const lastOffset = Number(rows.at(-1)?.offset ?? 0);
    this.#highestOffset = Math.max(this.#highestOffset, lastOffset);
    await this.#handOver(table, rows);
    await table.remove(rows.map(({ offset }) => Number(offset)));
    if (rows.length > 0 && lastOffset === this.#removedOffset) {
      throw new Error(
        this.#hiddenRowsReason ?? "rows stay in the table after DELETE. Check its triggers",
      );
    }
    this.#removedOffset = lastOffset;
    if (isFull) return 0;
    return rows.length > 0 ? this.#slowMs : idleMs;
  }

  async #handOver(table: OutboxTable, rows: readonly OutboxRow[]): Promise<void> {
    const read = rows.map((row) => recordOfRow(row, this.#options.rowBytesMax));
    let records = read.filter((each): each is StreamRecord => !("code" in each));
    const malformed = read.filter((each) => "code" in each);
    await this.#refuse(table, malformed);
    while (records.length > 0) {
      const first = await this.#intake.deliver(OUTBOX_STREAM, records);
      if (first === undefined) return;
      // One row cannot become a call. Find and refuse all other such rows of the batch now:
      // thousands may have the same wrong handler name, and valid rows wait behind them.
      const later = records.filter(({ offset }) => offset > first.offset);
      const others = await this.#intake.findPoison(OUTBOX_STREAM, later);
      await this.#refuse(table, [first, ...others]);
      const refused = new Set(others.map(({ offset }) => offset));
      records = later.filter(({ offset }) => !refused.has(offset));
    }
  }

  /**
   * Marks rows as refused. This must happen before any later row is delivered, after which the
   * partitions would drop these rows as duplicates.
   */
  async #refuse(table: OutboxTable, poison: readonly PoisonRecord[]): Promise<void> {
    if (poison.length === 0) return;
    await table.refuse(poison);
    for (const _row of poison) this.#intake.skipped(OUTBOX_STREAM);
  }

  /**
   * Counts the waiting rows in a separate loop, so that the lag stays current while delivery is
   * blocked.
   */
  async #keepCounting(): Promise<void> {
    const { clock, scheduler } = this.#options;
    const { signal } = this.#intake;
    while (!signal.aborted) {
      const startMs = clock.monotonicMs();
      // Ignore the error: the reading loop reports problems with the database.
      const counts = await this.#table?.count().catch(() => undefined);
      if (counts !== undefined) this.#status = { ...this.#status, ...counts };
      const tookMs = counts === undefined ? 0 : clock.monotonicMs() - startMs;
      const restMs = Math.max(COUNT_EVERY_MS, COUNT_REST_FACTOR * tookMs, this.#slowMs);
      await sleep(scheduler, restMs, signal);
    }
  }
}

function explainSlowness(restMs: number): string {
  return (
    `Stet looks at the table only every ${(restMs / 1_000).toFixed(1)} s, because each look ` +
    "reads many deleted rows. PostgreSQL keeps them while an older transaction is open: look for " +
    "the oldest backend_xmin in pg_stat_activity. If there is none, run VACUUM on the table"
  );
}
