/**
 * Reads journals from Restate. The column `raw` has each entry in the encoding of the service
 * protocol.
 */
import {
  COMMAND_TYPES,
  decodeNotification,
  entryTypeName,
  type InvocationId,
  isNotificationType,
  type JournalEntry,
  NOTIFICATION_TYPES,
  type NotificationResult,
  TIME_MS_MAX,
} from "#core/model/index";
import { decodeCommand } from "#core/service-protocol/index";
import type { ImportedWaitRow } from "#core/state-machine/imported-rows";
import { invocationIdOfLookupKey } from "#runtime/calls/call-subject";
import { sqlOneOf } from "../admin/sql-text.ts";
import { OperatorError } from "../operator/operator-error.ts";
import { ColumnReader } from "./columns.ts";
import type { RestateClient } from "./source.ts";
import type { InvocationStatusRow } from "./status-row.ts";

/** Maximum total size of the journals in memory. A single journal may be larger. */
const HELD_BYTES_MAX = 32 * 1024 * 1024;
const ENTRY_OVERHEAD_BYTES = 200;
const TOO_MUCH = new Error("The journals do not fit into memory together");

const TYPES: ReadonlyMap<string, number> = new Map(
  [COMMAND_TYPES, NOTIFICATION_TYPES]
    .flatMap(Object.values)
    .map((type) => [entryTypeName(type), type]),
);

interface EntryRow {
  readonly id: string;
  readonly index: number;
  readonly entry_type: string;
  readonly raw?: string;
  readonly appended_at?: string;
}

export const SELECT_JOURNAL_ENTRIES =
  "SELECT id, index, entry_type, raw, appended_at FROM sys_journal WHERE version = 2";

/**
 * Converts a row of Restate's `sys_journal` to a journal entry.
 * @throws UnreadableValue
 */
export function parseJournalEntryRow(row: EntryRow): JournalEntry {
  const index = new ColumnReader(`an entry in the journal of ${row.id}`, row).get("index");
  const columns = new ColumnReader(`entry ${index} in the journal of ${row.id}`, row);
  return {
    type: columns.parse("entry_type", (name) => TYPES.get(name)),
    body: columns.bytes("raw"),
    appendedAtMs: columns.timeMs("appended_at"),
  };
}

type Owner = Pick<InvocationStatusRow, "id" | "journal_size">;

export type RowWithJournal<Row> = readonly [row: Row, journal: readonly JournalEntry[]];

/** Passes rows with their journals to `take`, in order, in groups that fit into memory. */
export async function loadJournalsInBatches<Row extends Owner>(
  source: RestateClient,
  rows: readonly Row[],
  take: (some: readonly RowWithJournal<Row>[]) => Promise<void>,
): Promise<void> {
  for (let [from, count] = [0, rows.length]; from < rows.length;) {
    const some = rows.slice(from, from + count);
    const journals = await readJournals(source, some).catch((error) =>
      error === TOO_MUCH ? undefined : Promise.reject(error),
    );
    if (journals === undefined) count = Math.ceil(some.length / 4);
    else {
      await take(some.map((row) => [row, journals.get(row.id) ?? []]));
      from += some.length;
    }
  }
}

async function readJournals(source: RestateClient, rows: readonly Owner[]) {
  const journals = new Map<string, JournalEntry[]>();
  const ids = rows.filter((row) => row.journal_size !== 0).map(({ id }) => id);
  if (ids.length === 0) return journals;
  let bytes = 0;
  await source.stream<EntryRow>(`${SELECT_JOURNAL_ENTRIES} AND ${sqlOneOf("id", ids)}`, (page) => {
    for (const row of page) {
      const [entry, journal] = [parseJournalEntryRow(row), journals.get(row.id) ?? []];
      journal[row.index] = entry;
      journals.set(row.id, journal);
      bytes += entry.body.length + ENTRY_OVERHEAD_BYTES;
    }
    if (bytes > HELD_BYTES_MAX && ids.length > 1) throw TOO_MUCH;
  });
  for (const [id, journal] of journals)
    if (journal.includes(undefined as never)) throw unreadableJournalError(id, "has a gap");
  return journals;
}

export function unreadableJournalError(id: string, problem: string): OperatorError {
  const advice = "Repeat the command. If it fails again, go back with --undo";
  return new OperatorError("IMPORT_REFUSED", `The journal of ${id} ${problem}`, { advice });
}

/**
 * Yields the timers and waits of an invocation. Restate's SQL shows neither, so they are derived
 * from the journal's uncompleted commands.
 */
export function* pendingTimersAndWaits(
  id: InvocationId,
  journal: readonly JournalEntry[],
): Iterable<ImportedWaitRow> {
  const results = new Map<number, NotificationResult>();
  for (const { body } of journal.filter(({ type }) => isNotificationType(type))) {
    const { id: named, result } = decodeNotification(body);
    if (named.kind === "completion") results.set(named.completionId, result);
  }
  for (const { type, body } of journal) {
    const command = decodeCommand(type, body);
    if (!(command && "completionId" in command) || results.has(command.completionId)) continue;
    const open = { id, completionId: command.completionId };
    const awaiting = {
      kind: "await-result",
      ...open,
      notificationType: 0x8000 | (type & 0xff),
    } as const;
    if (command.kind === "sleep") {
      yield { kind: "sleep", ...open, timeMs: Math.min(command.wakeUpTimeMs, TIME_MS_MAX) };
    } else if (command.kind === "get-promise") {
      yield { kind: "await-promise", ...open, name: command.key };
    } else if ("target" in command) {
      const { target } = command;
      const targetId =
        target.kind === "invocation" ? target.invocationId : invocationIdOfLookupKey(target);
      yield { ...awaiting, targetId: targetId as InvocationId };
    } else {
      // Any other command without a result must be a call, with the callee's ID in the journal.
      // Restate records that ID, and the results of all other commands, together with the command.
      const callee =
        command.kind === "call" ? results.get(command.invocationIdCompletionId) : undefined;
      if (callee?.kind !== "invocation-id")
        throw unreadableJournalError(id, `lacks the answer to a ${entryTypeName(type)}`);
      yield { ...awaiting, targetId: callee.invocationId as InvocationId };
    }
  }
}
