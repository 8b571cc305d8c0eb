import { partitionKeyOf } from "#core/model/index";
import type { JournalEventRow } from "#runtime/partition/index";
import { defineColumns, PARTITION_KEY_COLUMN, table } from "../table.ts";

export const sysJournalEvents = table<JournalEventRow>({
  name: "sys_journal_events",
  description: "Failed attempts, pauses and suspensions of invocations",
  columns: defineColumns([
    [...PARTITION_KEY_COLUMN, (row) => partitionKeyOf(row.invocationId)],
    ["text id", "Id of the invocation", "invocationId"],
    ["uint32 after_journal_entry_index", "Last journal entry before it", "afterJournalEntryIndex"],
    ["timestamp appended_at", "When it happened", "appendedAtMs"],
    ["text event_type", "Kind of event", "eventType"],
    ["text event_json", "Details of the event", "eventJson"],
    ["text scope", "Scope of the invocation", "scope"],
  ]),
  pushed: { invocationId: "id", scope: "scope" },
  yieldsScope: true,
  looksUpScope: true,
  scan: ({ scanner }, filter) => scanner.journalEvents(filter),
});
