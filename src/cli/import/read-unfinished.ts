/** Reads the unfinished invocations of a stopped Restate, in the order of their queues. */
import { assertPresent } from "#base/assert";
import {
  CANCEL_SIGNAL,
  type Future,
  isNotificationType,
  type JournalEntry,
  NOTIFICATION_TYPES,
  TIME_MS_MAX,
} from "#core/model/index";
import type { ComparableImportedRow, ImportedRow } from "#core/state-machine/imported-rows";
import { sqlLiteral, sqlOneOf } from "../admin/sql-text.ts";
import { OperatorError } from "../operator/operator-error.ts";
import { ColumnReader, UnreadableValue } from "./columns.ts";
import { type HoldSignalData, parseHoldSignalData } from "./hold.ts";
import {
  loadJournalsInBatches,
  pendingTimersAndWaits,
  unreadableJournalError,
} from "./journals.ts";
import {
  type InvocationStatusRow,
  parseInvocationRow,
  SELECT_INVOCATION_STATUS,
} from "./status-row.ts";
import type { ImportContext } from "./stop-source.ts";

export type EmitRow<Row = ComparableImportedRow> = (row: Row) => Promise<void> | undefined;

const RUN_ENTRIES_MAX = 2_048;
const RUN_BYTES_MAX = 1024 * 1024;

/**
 * A wait condition that only a cancel signal satisfies. Invocations that are ready to run are
 * imported as suspended on this condition, and a later step of the import wakes them.
 */
const ONLY_CANCEL: Future = {
  combinator: "unknown",
  completions: [],
  signals: [CANCEL_SIGNAL],
  namedSignals: [],
  nested: [],
};

const STARTED = "stage NOT IN ('inbox', 'finished') ORDER BY first_runnable_at";

interface QueuedRow extends InvocationStatusRow {
  readonly queue: string;
  readonly needsLock: boolean;
}

export async function readStartedInvocations(move: ImportContext, emit: EmitRow): Promise<void> {
  const paused = new Set(move.file.pausedInvocations);
  await eachUnfinished(move, STARTED, async (row, whole) => {
    const { seed, awaiting = ONLY_CANCEL } = requireHold(row);
    if (seed === undefined) throw new UnreadableValue(`the attempt of ${row.id}`, "random seed");
    const randomSeed = seed ?? undefined;
    const { metadata, ...invocation } = parseInvocationRow(row, move.file, row.needsLock);
    const { id, scope } = row;
    const stage = paused.has(id)
      ? ({ kind: "paused" } as const)
      : ({ kind: "suspended", awaiting } as const);
    for (const { from, entries } of chunksOf(settled(whole))) {
      if (from > 0) await emit({ kind: "entries", id, scope, from, entries });
      else await emit({ ...invocation, metadata: { ...metadata, randomSeed }, entries, stage });
    }
  });
}

/**
 * Emits, for each started invocation, the rows that recreate its timers and pending waits, and a
 * row that wakes it. It also resends the notifications at the end of the journal, which Restate may
 * have added since the journal was copied.
 */
export async function readInvocationWaits(
  move: ImportContext,
  emit: EmitRow<ImportedRow>,
): Promise<void> {
  await eachUnfinished(move, STARTED, async (row, journal) => {
    const { id, scope } = row;
    const tail = journal.findLastIndex(({ type }) => !isNotificationType(type)) + 1;
    for (const { from, entries } of chunksOf(journal.slice(tail)))
      if (entries.length > 0)
        await emit({ kind: "entries", id, scope, from: tail + from, entries });
    for (const open of pendingTimersAndWaits(id, settled(journal))) await emit(open);
    await emit({ kind: "wake", id, isReady: requireHold(row).awaiting === undefined });
  });
}

/**
 * Returns the journal without its trailing sleep notifications, which are not stable: Restate's
 * timers keep firing during the import.
 */
function settled(journal: readonly JournalEntry[]): readonly JournalEntry[] {
  const last = journal.findLastIndex(({ type }) => type !== NOTIFICATION_TYPES.sleep);
  return journal.slice(0, last + 1);
}

export async function readQueuedCalls(move: ImportContext, emit: EmitRow): Promise<void> {
  const choice = `stage = 'inbox' AND NOT (${isDelayed(move)}) ORDER BY run_at`;
  await eachUnfinished(move, choice, async (row, entries) => {
    await emit({ ...unstarted(move, row), entries, stage: { kind: "queued" } });
  });
}

export async function readDelayedCalls(move: ImportContext, emit: EmitRow): Promise<void> {
  const choice = `stage = 'inbox' AND ${isDelayed(move)} ORDER BY id, run_at`;
  let before = { queue: "", timeMs: 0 };
  await eachUnfinished(move, choice, async (row, entries) => {
    const invocation = unstarted(move, row);
    // Restate starts an object's calls that are due in the same second in order of arrival, while
    // Stet orders them by time. Adjust the times to keep the order.
    const earliestMs = row.needsLock && row.queue === before.queue ? before.timeMs + 1 : 0;
    const wantedMs = new ColumnReader(row.id, row).timeMs("scheduled_start_at");
    before = { queue: row.queue, timeMs: Math.min(Math.max(wantedMs, earliestMs), TIME_MS_MAX) };
    const metadata = { ...invocation.metadata, executionTimeMs: before.timeMs };
    await emit({ ...invocation, metadata, entries, stage: { kind: "delayed" } });
  });
}

function isDelayed({ file }: ImportContext): string {
  const stoppedAt = assertPresent(file.stoppedAt, "Restate stands still");
  return `status = 'scheduled' AND run_at > ${sqlLiteral(stoppedAt)}`;
}

function unstarted({ file }: ImportContext, row: QueuedRow) {
  if (row.status !== "inboxed" && row.status !== "scheduled") throw hasMoved(row.id);
  return { ...parseInvocationRow(row, file, row.needsLock), pin: undefined };
}

/**
 * Passes each selected invocation and its journal to `take`.
 * @param choice a condition on `sys_vqueues`, followed by ORDER BY and the leading sort columns
 */
async function eachUnfinished(
  { source }: ImportContext,
  choice: string,
  take: (row: QueuedRow, journal: readonly JournalEntry[]) => Promise<void>,
): Promise<void> {
  const query = `SELECT entry_id, id FROM sys_vqueues
    WHERE entry_kind = 'invocation' AND ${choice}, sequence_number, created_at, entry_id`;
  await source.eachPage<{ entry_id: string; id: string }>(query, async (page) => {
    const [ids, queues] = [page.map((row) => row.entry_id), new Set(page.map((row) => row.id))];
    const [statuses, metas] = await Promise.all([
      source.rows<InvocationStatusRow>(`${SELECT_INVOCATION_STATUS} WHERE ${sqlOneOf("id", ids)}`),
      source.rows<{ id: string; lock_name?: string }>(
        `SELECT id, lock_name FROM sys_vqueue_meta WHERE ${sqlOneOf("id", [...queues])}`,
      ),
    ]);
    const byId = new Map<string, InvocationStatusRow>(statuses.map((row) => [row.id, row]));
    const hasLock = new Map(metas.map(({ id, lock_name }) => [id, lock_name !== undefined]));
    const rows = page.map(({ entry_id: id, id: queue }) => {
      const [status, needsLock] = [byId.get(id), hasLock.get(queue)];
      if (status === undefined) throw hasMoved(id);
      if (needsLock === undefined) throw new UnreadableValue(id, "row in sys_vqueue_meta");
      return { ...status, queue, needsLock };
    });
    await loadJournalsInBatches(source, rows, async (some) => {
      for (const [row, journal] of some) {
        if (journal.length < (row.journal_size || 1))
          throw unreadableJournalError(row.id, "is incomplete");
        await take(row, journal);
      }
    });
  });
}

/** Splits a journal into chunks that each fit into a record. */
function* chunksOf(journal: readonly JournalEntry[]) {
  let [from, bytes] = [0, 0];
  for (const [at, { body }] of journal.entries()) {
    if (at > from && (at - from === RUN_ENTRIES_MAX || bytes + body.length > RUN_BYTES_MAX)) {
      yield { from, entries: journal.slice(from, at) };
      [from, bytes] = [at, 0];
    }
    bytes += body.length;
  }
  yield { from, entries: journal.slice(from) };
}

function requireHold({
  id,
  suspended_waiting_future_json: future,
}: InvocationStatusRow): HoldSignalData {
  const hold = parseHoldSignalData(future);
  if (hold === undefined) throw hasMoved(id);
  return hold;
}

function hasMoved(id: string): OperatorError {
  const advice = "Stop all that uses Restate, and repeat the command";
  return new OperatorError("IMPORT_REFUSED", `${id} has changed on Restate`, { advice });
}
