import { expect, test } from "vitest";
import { Comparer } from "#cli/import/compare-tables";
import { ENTRIES, INVOCATIONS, type Row, STATE, type Table } from "#cli/import/compared-tables";

const CONTEXT = { paused: new Set(["paused"]), stoppedAtMs: Date.UTC(2026, 0), delayedCount: 1 };
const DELAYED = { id: "inv", status: "scheduled", scheduled_start_at: "2026-06-01T00:00:00Z" };
const KEYED = { ...DELAYED, target_service_key: "a" };
const HELD = { id: "paused", status: "suspended" };
const VALUE = { scope: "a", service_name: "S", service_key: "k", key: "n", value: "31".repeat(99) };
const ENTRY = { id: "inv", index: 1, entry_type: "Notification: Sleep", raw: "0801" };

/** Compares a row of Restate with the same row after a change, or with none. */
async function compare(table: Table, row: Row, change: Row | undefined) {
  const described = Object.keys({ ...row, ...change }).map((column_name) => ({ column_name }));
  const serverOf = (rows: Row[]) => ({
    rows: async () => described as never[],
    stream: async (_query: string, take: (page: never[]) => unknown) => void take(rows as never[]),
  });
  const stet = serverOf(change ? [{ ...row, ...change }] : []);
  await new Comparer(serverOf([row]), stet, CONTEXT).compare(table, "true");
}

test.each<[string, Table, Row, Row | undefined]>([
  ["scheduled_start_at", INVOCATIONS, KEYED, { scheduled_start_at: "1970-01-01T00:00:00Z" }],
  ["scheduled_start_at", INVOCATIONS, KEYED, { scheduled_start_at: undefined }],
  ["scheduled_start_at", INVOCATIONS, KEYED, { scheduled_start_at: "2026-06-01T00:00:02Z" }],
  ["scheduled_start_at", INVOCATIONS, DELAYED, { scheduled_start_at: "2026-06-01T00:00:00.001Z" }],
  ["another status", INVOCATIONS, DELAYED, { status: "invoked" }],
  ["another status", INVOCATIONS, HELD, { status: "invoked" }],
  ["another status", INVOCATIONS, { ...HELD, id: "inv" }, { status: "paused" }],
  ["another limit_key", INVOCATIONS, DELAYED, { limit_key: "a" }],
  ["retention", INVOCATIONS, { ...HELD, journal_retention: "PT1S" }, { journal_retention: "P0D" }],
  ["inv is missing", INVOCATIONS, DELAYED, undefined],
  ["another raw in the cluster than", ENTRIES, ENTRY, { raw: "0802" }],
  ["of inv is missing", ENTRIES, { ...ENTRY, entry_type: "Notification: Run" }, undefined],
  ["another value in the cluster than", STATE, VALUE, { value: "32".repeat(99) }],
  ["n of S/k in the scope a is missing", STATE, VALUE, { scope: "b" }],
])("a difference is refused: %s (%#)", async (text, table, row, change) => {
  const refusal = { code: "IMPORT_SOURCE_CHANGED", message: expect.stringContaining(text) };

  await expect(compare(table, row, change)).rejects.toMatchObject(refusal);
});

test.each<[string, Table, Row, Row | undefined]>([
  ["a call keeps its order", INVOCATIONS, KEYED, { scheduled_start_at: "2026-06-01T00:00:00.9Z" }],
  [
    "a call that was due is ready",
    INVOCATIONS,
    { ...DELAYED, scheduled_start_at: "2026-01-01T00:00:00Z" },
    { status: "invoked", running_at: "2026-01-01T00:01:00Z" },
  ],
  ["a paused invocation is paused again", INVOCATIONS, HELD, { status: "paused" }],
  ["a timer has fired since the copy", ENTRIES, ENTRY, undefined],
  ["a long value is equal", STATE, VALUE, {}],
])("rows agree if %s", async (_name, table, row, change) => {
  await expect(compare(table, row, change)).resolves.toBeUndefined();
});
