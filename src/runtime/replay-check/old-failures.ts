/** Separates calls that the new code breaks from calls that already fail on their current code. */
import type { RecordedCall } from "./recorded-call.ts";
import { type QueryRows, sqlListOf } from "./recorded-calls.ts";
import { JOURNAL_MISMATCH, type ReplayDifference } from "./verdict.ts";

/** A failed attempt, as read from `sys_journal_events`. */
export interface OldCodeFailure {
  /** The number of journal entries at the time of the failure. */
  readonly journalLength: number;
  readonly error_code?: number;
  readonly error_message?: string;
  readonly restate_doc_error_code?: string;
  readonly related_command_index?: number;
}

interface EventRow {
  readonly id: string;
  readonly after_journal_entry_index: number;
  readonly event_json?: string;
}

/** The error code for a failure in the handler itself, rather than in reaching it. */
const HANDLER_ERROR = "RT0007";

/** Reads the last failed attempt of each call that has one. */
export async function readOldCodeFailures(
  ask: QueryRows,
  ids: readonly string[],
): Promise<ReadonlyMap<string, OldCodeFailure>> {
  if (ids.length === 0) return new Map();
  const rows = await ask<EventRow>(
    "SELECT id, after_journal_entry_index, event_json FROM (SELECT id, event_json, " +
      "after_journal_entry_index, row_number() OVER (PARTITION BY id ORDER BY appended_at DESC) " +
      `AS place FROM sys_journal_events WHERE id IN (${sqlListOf(ids)}) ` +
      "AND event_json LIKE '%\"error_code\"%') AS events WHERE place = 1",
  );
  return new Map(
    rows.map(({ id, after_journal_entry_index: index, event_json: json = "{}" }) => {
      const event = JSON.parse(json) as { readonly last_failure?: object };
      return [id, { ...(event.last_failure ?? event), journalLength: index + 1 }];
    }),
  );
}

/**
 * Whether the call already fails on the old code in the way that the replay found. A failure inside
 * a step does not count, since the old code did reach that step.
 */
export function failsOnOldCode(
  { isStopped, awaiting }: Omit<RecordedCall, "entries">,
  {
    journalLength,
    difference,
  }: { readonly journalLength: number; readonly difference: ReplayDifference },
  old: OldCodeFailure | undefined,
): boolean {
  // The old failure is irrelevant if the call has made progress since: its journal has grown, or it
  // is waiting.
  if (old?.journalLength !== journalLength || awaiting !== undefined) return false;
  const isMismatch = old.error_code === JOURNAL_MISMATCH;
  const hasThrown =
    old.restate_doc_error_code === HANDLER_ERROR && old.related_command_index === undefined;
  if (!isMismatch && !hasThrown) return false;
  if (old.error_message === difference.message) return true;
  // The two error messages may differ only in times or ids, so also accept a failure of the same
  // kind.
  const throwsAtEnd = difference.hasThrown === true && difference.step === undefined;
  return isStopped === true && (isMismatch || throwsAtEnd);
}
