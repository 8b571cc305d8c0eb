/**
 * Finds out what Restate's running attempts are doing, and interrupts those that are only waiting.
 */
import { ByteReader } from "#base/byte-reader";
import { formatDuration } from "#base/duration";
import {
  COMMAND_TYPES,
  isNotificationType,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { readNotificationHead } from "#core/state-machine/index";
import { isFutureResolved } from "#core/state-machine/resolve-future";
import { sqlOneOf } from "../admin/sql-text.ts";
import { parseTimeoutMs } from "../operator/operator-values.ts";
import { ColumnReader } from "./columns.ts";
import { parseAwaitedFuture } from "./hold.ts";
import type { ImportCommandRun } from "./import-command.ts";
import { loadJournalsInBatches, pendingTimersAndWaits } from "./journals.ts";
import { formatCount, formatTruncatedList } from "./progress.ts";
import type { RestateClient } from "./source.ts";
import type { InvocationStatusRow } from "./status-row.ts";

/**
 * Working attempts may resolve promises and awakeables of waiting attempts, so they get this long
 * before any waiting attempt is interrupted.
 */
const GRACE_MS = 5_000;
/**
 * An invocation is paused only if its next timer is at least this far away, so that the pause
 * request arrives before the timer fires.
 */
const MARGIN = { baseMs: 250, roundTrips: 4 };
const PAUSES_MAX = 32;
const NAME_EVERY_MS = 30_000;
/** From this protocol version on, an SDK reports to Restate what its attempt is waiting for. */
const REPORTS_FUTURE = 7;
const [RUN_COMPLETION_ID, RUN_NAME] = [0x58, 0x62];

interface RunningRow extends Pick<InvocationStatusRow, "id" | "journal_size"> {
  readonly target: string;
  readonly protocol?: number;
  readonly future?: string;
}

export interface RestateAttempt {
  readonly id: string;
  readonly target: string;
  readonly journalSize: number;
  /** Describes what the attempt is doing. Undefined if it is only waiting. */
  readonly work: string | undefined;
  /** The time of the attempt's next timer, by Restate's clock. Infinity if it has none. */
  readonly wakesAtMs: number;
  /** The invocations whose results the attempt is still waiting for. */
  readonly callees: readonly string[];
}

export async function readRunningAttempts(
  source: RestateClient,
): Promise<readonly RestateAttempt[]> {
  const attempts: RestateAttempt[] = [];
  const query = `SELECT id, target, journal_size, pinned_service_protocol_version AS protocol,
    last_awaiting_on_future_json AS future FROM sys_invocation WHERE status = 'running'`;
  await source.eachPage<RunningRow>(query, (page) =>
    loadJournalsInBatches(source, page, async (some) => {
      for (const [row, journal] of some) attempts.push(toRestateAttempt(row, journal));
    }),
  );
  return attempts;
}

export function toRestateAttempt(
  row: RunningRow,
  journal: readonly JournalEntry[],
): RestateAttempt {
  const { id, target, protocol = REPORTS_FUTURE } = row;
  const heads = journal.flatMap(({ type, body }) =>
    isNotificationType(type) ? readNotificationHead(body) : [],
  );
  const results = new Map(heads.map(({ key, outcome }) => [key, outcome]));
  const step = journal
    .flatMap(({ type, body }) => (type === COMMAND_TYPES.run ? readStep(body) : []))
    .find(({ completionId }) => !results.has(completionId));
  const open = [...pendingTimersAndWaits(id, journal)];
  // Restate's column keeps showing an attempt's last wait even after it has ended, so check it
  // against the results in the journal.
  const future = parseAwaitedFuture(row.future);
  const waits =
    protocol >= REPORTS_FUTURE
      ? future !== undefined && !isFutureResolved(future, results)
      : endsWithOpenCommand(row, journal);
  const inStep = step && `is in ${step.name ? `the step ${JSON.stringify(step.name)}` : "a step"}`;
  return {
    id,
    target,
    journalSize: journal.length,
    work: inStep ?? (waits ? undefined : "runs code outside a step"),
    wakesAtMs: open.reduce(
      (ms, each) => ("timeMs" in each ? Math.min(ms, each.timeMs) : ms),
      1 / 0,
    ),
    callees: open.flatMap((each) => ("targetId" in each ? each.targetId : [])),
  };
}

/**
 * Returns whether the journal ends with a command that has no result yet. That is how a waiting
 * attempt is detected for older SDKs, which do not report their waits.
 */
function endsWithOpenCommand({ id }: RunningRow, journal: readonly JournalEntry[]): boolean {
  const last = journal.findLastIndex(({ type }) => type !== NOTIFICATION_TYPES.callInvocationId);
  return last > 0 && [...pendingTimersAndWaits(id, journal.slice(last))].length > 0;
}

function readStep(body: Uint8Array) {
  const reader = new ByteReader(body);
  const step = { completionId: 0, name: "" };
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === RUN_COMPLETION_ID) step.completionId = reader.readUint32();
    else if (tag === RUN_NAME) step.name = reader.readString();
    else reader.skip(tag);
  }
  return step;
}

export function describeAttempt({ id, target, work }: RestateAttempt): string {
  return `${id} (${target}) ${work ?? "waits, but may wake at any moment"}`;
}

/**
 * Ends the attempts that are still running on their deployments.
 *
 * Restate suspends an attempt only after a minute without activity, so an attempt that wakes more
 * often would run forever. Pausing the invocation ends the attempt immediately, but would also
 * interrupt a step that has just begun. So this class pauses an attempt only if no known timer or
 * callee is about to wake it, and checks afterwards that nothing did.
 */
export class AttemptDrainer {
  /** Descriptions of the attempts whose step may run again on Stet. */
  readonly interrupted: string[] = [];
  /** The attempts that the last round left running. */
  left: readonly RestateAttempt[] = [];
  readonly #run: ImportCommandRun;
  readonly #source: RestateClient;
  readonly #startedAtMs: number;
  #previous: ReadonlySet<string> = new Set();
  #namedAtMs = -Infinity;

  constructor(run: ImportCommandRun, source: RestateClient) {
    this.#run = run;
    this.#source = source;
    this.#startedAtMs = run.environment.monotonicMs();
  }

  /**
   * Runs one round of draining, which pauses the attempts that are only waiting.
   * @param interrupts whether to also interrupt attempts that are working
   */
  async round(interrupts: boolean): Promise<void> {
    const all = await readRunningAttempts(this.#source);
    const [previous, present] = [this.#previous, new Set(all.map(({ id }) => id))];
    this.#previous = present;
    // Consider only attempts that were already running in the previous round. A newer attempt may
    // be on its way to the import's stand-in server, which suspends it anyway.
    const lasting = all.filter(({ id }) => interrupts || previous.has(id));
    const elapsedMs = this.#run.environment.monotonicMs() - this.#startedAtMs;
    const mayCut = interrupts || elapsedMs > GRACE_MS || lasting.every(({ work }) => !work);
    // Do not pause an attempt whose callee is running, or was running in the previous round: the
    // callee's result may be about to wake it.
    const isBusy = (id: string) => present.has(id) || previous.has(id);
    const idle = lasting.filter(({ work, callees }) => mayCut && !work && !callees.some(isBusy));
    const cut = new Set<RestateAttempt>();
    for (let from = 0; from < idle.length; from += PAUSES_MAX)
      for (const each of await this.#cutOff(idle.slice(from, from + PAUSES_MAX))) cut.add(each);
    this.left = lasting.filter((each) => !cut.has(each));
    if (interrupts) await this.#interrupt();
    else if (this.left.some(({ work }) => work) || elapsedMs > GRACE_MS) this.#nameLeft(elapsedMs);
  }

  async #cutOff(attempts: readonly RestateAttempt[]): Promise<readonly RestateAttempt[]> {
    const { monotonicMs } = this.#run.environment;
    const queriedAtMs = monotonicMs();
    const before = await this.#readJournalSizes(attempts);
    const marginMs = MARGIN.baseMs + MARGIN.roundTrips * (monotonicMs() - queriedAtMs);
    const safe = attempts.filter(({ id, journalSize, wakesAtMs }) => {
      const row = before.get(id);
      if (row?.journal_size !== journalSize) return false;
      return wakesAtMs > new ColumnReader(id, row).timeMs("now") + marginMs;
    });
    await this.#pause(safe);
    return safe;
  }

  async #interrupt(): Promise<void> {
    for (const attempt of this.left) if (attempt.work) this.#report(attempt);
    await this.#pause(this.left);
  }

  /** Pauses the attempts, and reports any waiting attempt that woke up just before its pause. */
  async #pause(attempts: readonly RestateAttempt[]): Promise<void> {
    await this.#source.operate(
      "pause",
      attempts.map(({ id }) => id),
    );
    const waiting = attempts.filter(({ work }) => !work);
    const after = await this.#readJournalSizes(waiting);
    for (const attempt of waiting) {
      if (after.get(attempt.id)?.journal_size !== attempt.journalSize)
        this.#report({ ...attempt, work: "woke up just then" });
    }
  }

  async #readJournalSizes(attempts: readonly RestateAttempt[]) {
    type Row = { id: string; journal_size?: number; now: string };
    const ids = attempts.map(({ id }) => id);
    const query = `SELECT id, journal_size, now() AS now FROM sys_invocation_status
      WHERE ${sqlOneOf("id", ids)}`;
    const rows = ids.length === 0 ? [] : await this.#source.rows<Row>(query);
    return new Map(rows.map((row) => [row.id, row]));
  }

  /**
   * Reports an interrupted attempt immediately, since the command may fail before its final report.
   */
  #report(attempt: RestateAttempt): void {
    this.interrupted.push(describeAttempt(attempt));
    this.#run.terminal.status("");
    this.#run.note(`Cut off, and its step may run again: ${describeAttempt(attempt)}`);
  }

  #nameLeft(elapsedMs: number): void {
    if (this.left.length === 0 || elapsedMs - this.#namedAtMs < NAME_EVERY_MS) return;
    this.#namedAtMs = elapsedMs;
    const restMs = Math.max(0, parseTimeoutMs(this.#run.options.drainTimeout) - elapsedMs);
    const rest = formatDuration(Math.ceil(restMs / 1_000) * 1_000);
    this.#run.terminal.status("");
    this.#run.note(
      `Restate refuses calls while the import waits up to ${rest} for ` +
        `${formatCount(this.left.length, "attempt")}: ${describeAttempts(this.left)}`,
    );
  }
}

/** Lists attempts for a message, working attempts first. */
export function describeAttempts(attempts: readonly RestateAttempt[]): string {
  return formatTruncatedList(
    attempts.toSorted((a, b) => Number(!a.work) - Number(!b.work)).map(describeAttempt),
  );
}
