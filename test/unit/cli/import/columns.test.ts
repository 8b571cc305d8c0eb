import { expect, test } from "vitest";
import { parseAwaitedFuture } from "#cli/import/hold";
import { findInvalidImportField, type ImportFile } from "#cli/import/import-file";
import { parseJournalEntryRow } from "#cli/import/journals";
import { parsePromiseRow, parseStateRow } from "#cli/import/read-retained";
import {
  type InvocationStatusRow,
  parseInvocationOutcome,
  parseInvocationRow,
} from "#cli/import/status-row";
import { TIME_MS_MAX } from "#core/model/index";
import { local } from "#fixtures/partition-commands";

const id = local("one");
const TIME = "2026-06-01T00:00:00Z";
const DELAYED = {
  ...{ id, status: "scheduled", target_service_ty: "virtual_object", target_service_name: "Cron" },
  ...{ target_service_key: "", target_handler_name: "execute", created_at: TIME },
  ...{ invoked_by: "service", invoked_by_id: id, invoked_by_target: "Cron/a/b/create" },
  ...{ scheduled_start_at: "2027-06-01T00:00:00.5Z", completion_retention: "PT60S" },
  journal_retention: "P0D",
};
const STARTED = {
  ...{ ...DELAYED, status: "suspended", running_at: TIME },
  ...{ pinned_deployment_id: "dp_1", pinned_service_protocol_version: 7 },
};
const FAILED = {
  id,
  completed_at: TIME,
  completion_result: "failure",
  completion_failure: "[1] a",
};
const ENTRY = { id, index: 0, entry_type: "Command: Input", raw: "", appended_at: TIME };
const VALUE = { scope: undefined, service_name: "Cron", service_key: "", key: "", value: "" };
const PROMISE = { ...VALUE, completion_success_value: "" };

const invocation = (row: object) =>
  parseInvocationRow(row as InvocationStatusRow, { services: [] } as unknown as ImportFile);

test("a delayed call keeps its time, its retention and its caller", () => {
  expect(invocation(DELAYED).metadata).toMatchObject({
    target: { service: "Cron", key: "", handler: "execute" },
    executionTimeMs: Date.UTC(2027, 5, 1) + 500,
    retention: { completionMs: 60_000, journalMs: 0 },
    invokedBy: { target: { service: "Cron", key: "a/b", handler: "create" } },
  });
  const far = invocation({ ...DELAYED, scheduled_start_at: "+21192-01-01T00:00:00Z" });
  expect(far.metadata.executionTimeMs).toBe(TIME_MS_MAX);
});

type Case = readonly [column: string, value: unknown, read: (row: never) => unknown, row: object];

function without(read: Case[2], row: object, columns = Object.keys(row).slice(1)): Case[] {
  return columns.map((column) => [column, undefined, read, row]);
}

test.each<Case>([
  ...without(invocation, DELAYED),
  ...without(invocation, STARTED, Object.keys(STARTED).slice(-3)),
  ...without(parseInvocationOutcome, FAILED),
  ...without(parseJournalEntryRow, ENTRY),
  ...without(parseStateRow, VALUE),
  ...without(parsePromiseRow, PROMISE, ["completion_success_value"]),
  ["status", "frozen", invocation, DELAYED],
  ["scheduled_start_at", "1", invocation, DELAYED],
  ["scheduled_start_at", "2026-13-01T00:00:00Z", invocation, DELAYED],
  ["journal_retention", "long", invocation, DELAYED],
  ["invoked_by_target", "Cron", invocation, DELAYED],
  ["completion_failure", "killed", parseInvocationOutcome, FAILED],
  ["entry_type", "Command: New", parseJournalEntryRow, ENTRY],
  ["value", "31zz", parseStateRow, VALUE],
])("a row whose %s is %s is refused by name", (column, value, read, row) => {
  const message = expect.stringMatching(`${column}.* for .*${"id" in row ? id : " of "}`);
  const refusal = { code: "IMPORT_REFUSED", message, advice: expect.stringContaining("repeat") };

  expect(() => read(row as never)).not.toThrow();
  expect(() => read({ ...row, [column]: value } as never)).toThrow(
    expect.objectContaining(refusal),
  );
});

test("a future is kept only if every part of it is understood", () => {
  const withLeaf = (Single: object) =>
    parseAwaitedFuture(
      JSON.stringify({ FirstCompleted: [{ Single: { SignalIndex: 1 } }, { Single }] }),
    );

  expect(withLeaf({ CompletionId: 2 })).toMatchObject({ completions: [2], signals: [1] });
  expect([withLeaf({ Other: 2 }), parseAwaitedFuture("{}"), parseAwaitedFuture("{")]).toEqual(
    Array(3).fill(undefined),
  );
});

test.each([
  [undefined, {}],
  ["services", { services: [{ name: "Cron" }] }],
  ["deployments", { deployments: [{ id: "dp_1", uri: "http://a" }] }],
  ["pausedInvocations", { pausedInvocations: undefined }],
  ["stoppedAt", { stoppedAt: "" }],
])("the damaged member of an import's file is %s", (member, change) => {
  const lists = { deployments: [], services: [], subscriptions: [], pausedQueues: [] };
  const file = { stetImport: 1, id: "a", ...lists, pausedInvocations: [], ...change };

  expect(findInvalidImportField(file as ImportFile)).toBe(member);
});
