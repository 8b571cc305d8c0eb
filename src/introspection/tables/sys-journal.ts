import { describeEntry } from "#journal";
import { entryTypeName, isNotificationType, nameOfCommand, partitionKeyOf } from "#model";
import type { JournalRow } from "#partition";
import type { EntryValues } from "../journal-entry-json.ts";
import { utf8OrAbsent } from "../results/utf8-text.ts";
import { columnsOf, PARTITION_KEY, table } from "../table.ts";

/**
 * A journal entry with its decoded form. Rows of this table are made in the query thread, since
 * decoding whole journals would hold up the event loop that serves the partitions.
 */
export interface DecodedJournalRow extends JournalRow {
  /** Undefined when no column asked for it, or when the bytes cannot be understood. */
  readonly values?: EntryValues | undefined;
}

/** Columns that need `DecodedJournalRow.values`. */
export const DECODED_COLUMNS: ReadonlySet<string> = new Set(["entry_json", "entry_lite_json"]);

/** Columns that need the bytes of the entry. */
export const BODY_COLUMNS: ReadonlySet<string> = new Set([
  ...DECODED_COLUMNS,
  "name",
  "payload_utf8",
  "raw",
  "raw_length",
]);

export const sysJournal = table<DecodedJournalRow>({
  name: "sys_journal",
  description: "One row for each entry in the journals of invocations",
  columns: columnsOf([
    [...PARTITION_KEY, (row) => partitionKeyOf(row.invocationId)],
    ["text id", "Id of the invocation", "invocationId"],
    ["uint32 index", "Place in the journal, from 0", "index"],
    ["text entry_type", "Kind of entry", (row) => entryTypeName(row.type)],
    [
      "text name",
      "Name that the handler gave the step",
      (row) => (isNotificationType(row.type) ? undefined : nameOfCommand(row.body)),
    ],
    // Filled by protocol versions that are not spoken any more.
    ["boolean completed", "Always null"],
    ["text invoked_id", "Always null"],
    ["text invoked_target", "Always null"],
    ["timestamp sleep_wakeup_at", "Always null"],
    ["text promise_name", "Always null"],
    ["bytes raw", "The entry in the format of the protocol", "body"],
    ["uint64 raw_length", "Size of raw in bytes", (row) => row.body.length],
    ["uint32 version", "Format of the entry: 2", () => 2],
    ["text entry_json", "The entry, readable", ({ values }) => JSON.stringify(values?.full)],
    [
      "text entry_lite_json",
      "The entry without its values",
      ({ values }) => JSON.stringify(values?.lite),
    ],
    ["timestamp appended_at", "When it was recorded", "appendedAtMs"],
    [
      "text payload_utf8",
      "The input, result or value in the entry as text; null if it has none, or that is no text",
      (row) => {
        const { input, result } = describeEntry(row.invocationId, row);
        return utf8OrAbsent(input ?? result);
      },
    ],
  ]),
  pushed: { invocationId: "id" },
  payloads: ["raw", "entry_json", "entry_lite_json", "payload_utf8"],
  scan: ({ scanner }, filter) => scanner.journal(filter),
});
