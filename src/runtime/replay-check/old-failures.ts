/** Tells calls that new code breaks from those that the code which they run on fails as well. */
import type { RecordedCall } from "./recorded-call.ts";
import { type AskRows, listOf } from "./recorded-calls.ts";
import { type Difference, JOURNAL_MISMATCH } from "./verdict.ts";

/** A failed attempt, as `sys_journal_events` has it. */
export interface OldFailure {
  /** Entries that the journal had then. */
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

/** The handler has failed, and not the way to it. */
const HANDLER_ERROR = "RT0007";

/** The last failed attempt of each call that has one. */
export async function readOldFailures(
  ask: AskRows,
  ids: readonly string[],
): Promise<ReadonlyMap<string, OldFailure>> {
  if (ids.length === 0) return new Map();
  const rows = await ask<EventRow>(
    "SELECT id, after_journal_entry_index, event_json FROM (SELECT id, event_json, " +
      "after_journal_entry_index, row_number() OVER (PARTITION BY id ORDER BY appended_at DESC) " +
      `AS place FROM sys_journal_events WHERE id IN (${listOf(ids)}) ` +
      "AND event_json LIKE '%\"error_code\"%') AS events WHERE place = 1",
  );
  return new Map(
    rows.map(({ id, after_journal_entry_index: index, event_json: json = "{}" }) => {
      const event = JSON.parse(json) as { readonly last_failure?: object };
      return [id, { ...(event.last_failure ?? event), journalLength: index + 1 }];
    }),
  );
}

/** A failure inside a step excuses nothing: the old code has got as far as that step. */
export function failsAlready(
  { isStopped, awaiting }: Omit<RecordedCall, "entries">,
  {
    journalLength,
    difference,
  }: { readonly journalLength: number; readonly difference: Difference },
  old: OldFailure | undefined,
): boolean {
  // The old code has got past its failure.
  if (old?.journalLength !== journalLength || awaiting !== undefined) return false;
  const isMismatch = old.error_code === JOURNAL_MISMATCH;
  const hasThrown =
    old.restate_doc_error_code === HANDLER_ERROR && old.related_command_index === undefined;
  if (!isMismatch && !hasThrown) return false;
  if (old.error_message === difference.message) return true;
  // Messages may contain times or ids.
  const throwsAtEnd = difference.hasThrown === true && difference.step === undefined;
  return isStopped === true && (isMismatch || throwsAtEnd);
}
