import { isUtf8 } from "node:buffer";
import { payloadOfEntry } from "#core/journal/index";
import { entryTypeName, isNotificationType, nameOfCommand } from "#core/model/index";
import type { StoredJournalRun } from "#runtime/partition/stored-runs";
import type { JournalRow } from "../journal-decoder.ts";
import { journalEntryJson } from "../journal-entry-json.ts";
import { defineColumns, PARTITION_KEY_COLUMN, table } from "../table.ts";

/** Up to this length, checking for ASCII in a loop is cheaper than calling `isUtf8`. */
const SHORT_BYTES_MAX = 64;

/**
 * The `sys_journal` table. Its scan yields encoded entries, which `JournalDecoder` turns into rows.
 */
export const sysJournal = table<JournalRow, StoredJournalRun>({
  name: "sys_journal",
  description: "One row for each entry in the journals of invocations",
  columns: defineColumns([
    [...PARTITION_KEY_COLUMN, ({ journal }) => journal.partitionKey],
    ["text id", "Id of the invocation", ({ journal }) => journal.id],
    ["uint32 index", "Place in the journal, from 0", ({ index }) => index],
    ["text entry_type", "Kind of entry", ({ entry }) => entryTypeName(entry.type)],
    [
      "text name",
      "Name that the handler gave the step",
      ({ entry }) => (isNotificationType(entry.type) ? undefined : nameOfCommand(entry.body)),
    ],
    // Only protocol versions that are no longer supported filled these columns.
    ["boolean completed", "Always null"],
    ["text invoked_id", "Always null"],
    ["text invoked_target", "Always null"],
    ["timestamp sleep_wakeup_at", "Always null"],
    ["text promise_name", "Always null"],
    ["bytes raw", "The entry in the format of the protocol", ({ entry }) => entry.body],
    ["uint64 raw_length", "Size of raw in bytes", ({ entry }) => entry.body.length],
    ["uint32 version", "Format of the entry: 2", () => 2],
    ["text entry_json", "The entry, readable", (row) => jsonOf(row, true)],
    ["text entry_lite_json", "The entry without its values", (row) => jsonOf(row, false)],
    ["timestamp appended_at", "When it was recorded", ({ entry }) => entry.appendedAtMs],
    [
      "text payload_utf8",
      "The input, result or value in the entry as text; null if it has none, or that is no text",
      ({ entry }) => textOrAbsent(payloadOfEntry(entry)),
    ],
    ["text scope", "Scope of the invocation", ({ journal }) => journal.scope],
  ]),
  pushed: { invocationId: "id", scope: "scope" },
  yieldsScope: true,
  looksUpScope: true,
  isOfJournals: true,
  payloads: ["raw", "entry_json", "entry_lite_json", "payload_utf8"],
  scan: ({ scanner }, filter) => scanner.journal(filter),
});

function jsonOf({ entry, next, journal }: JournalRow, isWhole: boolean): Uint8Array | undefined {
  const { callTargets, writer } = journal;
  return journalEntryJson(entry, { next, callTargets, isWhole, writer });
}

function textOrAbsent(bytes: Uint8Array | undefined): Uint8Array | undefined {
  if (bytes === undefined) return undefined;
  let bits = bytes.length > SHORT_BYTES_MAX ? 0x80 : 0;
  for (let at = 0; at < bytes.length && bits < 0x80; at++) bits |= bytes[at] as number;
  return bits < 0x80 || isUtf8(bytes) ? bytes : undefined;
}
