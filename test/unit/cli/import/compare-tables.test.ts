import { expect, test } from "vitest";
import { TableComparer } from "#cli/import/compare-tables";
import {
  type ComparedRow,
  type ComparedTable,
  INVOCATION_TABLE,
  JOURNAL_TABLE,
  STATE_TABLE,
} from "#cli/import/compared-tables";

const CONTEXT = { paused: new Set(["paused"]), stoppedAtMs: Date.UTC(2026, 0), delayedCount: 1 };
const DELAYED = { id: "inv", status: "scheduled", scheduled_start_at: "2026-06-01T00:00:00Z" };
const KEYED = { ...DELAYED, target_service_key: "a" };
const HELD = { id: "paused", status: "suspended" };
const VALUE = { scope: "a", service_name: "S", service_key: "k", key: "n", value: "31".repeat(99) };
const ENTRY = { id: "inv", index: 1, entry_type: "Notification: Sleep", raw: "0801" };

/** Compares a row of Restate with the same row after a change, or with none. */
async function compare(table: ComparedTable, row: ComparedRow, change: ComparedRow | undefined) {
  const described = Object.keys({ ...row, ...change }).map((column_name) => ({ column_name }));
  const serverOf = (rows: ComparedRow[]) => ({
    rows: async () => described as never[],
    stream: async (_query: string, take: (page: never[]) => unknown) => void take(rows as never[]),
  });
  const stet = serverOf(change ? [{ ...row, ...change }] : []);
  await new TableComparer(serverOf([row]), stet, CONTEXT).compare(table, "true");
}

test.each<[string, ComparedTable, ComparedRow, ComparedRow | undefined]>([
  ["scheduled_start_at", INVOCATION_TABLE, KEYED, { scheduled_start_at: "1970-01-01T00:00:00Z" }],
  ["scheduled_start_at", INVOCATION_TABLE, KEYED, { scheduled_start_at: undefined }],
  ["scheduled_start_at", INVOCATION_TABLE, KEYED, { scheduled_start_at: "2026-06-01T00:00:02Z" }],
  [
    "scheduled_start_at",
    INVOCATION_TABLE,
    DELAYED,
    { scheduled_start_at: "2026-06-01T00:00:00.001Z" },
  ],
  ["another status", INVOCATION_TABLE, DELAYED, { status: "invoked" }],
  ["another status", INVOCATION_TABLE, HELD, { status: "invoked" }],
  ["another status", INVOCATION_TABLE, { ...HELD, id: "inv" }, { status: "paused" }],
  ["another limit_key", INVOCATION_TABLE, DELAYED, { limit_key: "a" }],
  [
    "retention",
    INVOCATION_TABLE,
    { ...HELD, journal_retention: "PT1S" },
    { journal_retention: "P0D" },
  ],
  ["inv is missing", INVOCATION_TABLE, DELAYED, undefined],
  ["another raw in the cluster than", JOURNAL_TABLE, ENTRY, { raw: "0802" }],
  ["of inv is missing", JOURNAL_TABLE, { ...ENTRY, entry_type: "Notification: Run" }, undefined],
  ["another value in the cluster than", STATE_TABLE, VALUE, { value: "32".repeat(99) }],
  ["n of S/k in the scope a is missing", STATE_TABLE, VALUE, { scope: "b" }],
])("a difference is refused: %s (%#)", async (text, table, row, change) => {
  const refusal = { code: "IMPORT_SOURCE_CHANGED", message: expect.stringContaining(text) };

  await expect(compare(table, row, change)).rejects.toMatchObject(refusal);
});

test.each<[string, ComparedTable, ComparedRow, ComparedRow | undefined]>([
  [
    "a call keeps its order",
    INVOCATION_TABLE,
    KEYED,
    { scheduled_start_at: "2026-06-01T00:00:00.9Z" },
  ],
  [
    "a call that was due is ready",
    INVOCATION_TABLE,
    { ...DELAYED, scheduled_start_at: "2026-01-01T00:00:00Z" },
    { status: "invoked", running_at: "2026-01-01T00:01:00Z" },
  ],
  ["a paused invocation is paused again", INVOCATION_TABLE, HELD, { status: "paused" }],
  ["a timer has fired since the copy", JOURNAL_TABLE, ENTRY, undefined],
  ["a long value is equal", STATE_TABLE, VALUE, {}],
])("rows agree if %s", async (_name, table, row, change) => {
  await expect(compare(table, row, change)).resolves.toBeUndefined();
});
