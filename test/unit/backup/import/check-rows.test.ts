import { expect, test } from "vitest";
import { decodeImportRows } from "#backup/import/check-rows";
import { encode } from "#base/wire-codec";
import { IMPORT_ROWS_MAX } from "#core/api-types/import";
import { type InvocationId, mintInvocationId, NOTIFICATION_TYPES } from "#core/model/index";
import { importBatchCodec } from "#core/records/import-codec";
import type { ImportedRow } from "#core/state-machine/imported-rows";
import { entryOf, INPUT, imported, SUSPENDED } from "#fixtures/imported-rows";
import { bytes, local, objectTarget, run, target } from "#fixtures/partition-commands";

const id = local("one");
const started = imported(id, SUSPENDED);
const keyed = { target: objectTarget() };
const read = (...rows: ImportedRow[]) => decodeImportRows(encode(importBatchCodec, { rows }));
const withEntry = (type: number, ...body: number[]) => {
  return { ...started, entries: [INPUT, { ...INPUT, type, body: Uint8Array.from(body) }] };
};

test("valid rows pass, up to the limit", () => {
  const row = imported(mintInvocationId(keyed.target, 0, new Uint8Array(16)), SUSPENDED, keyed);
  const rows = Array<ImportedRow>(IMPORT_ROWS_MAX).fill(row);

  expect(read(...rows)).toHaveLength(IMPORT_ROWS_MAX);
  expect(() => read(...rows, row)).toThrow("at most 1024 rows");
});

test.each<[string, ImportedRow]>([
  ["a valid invocation id", { ...started, id: "inv_1" as InvocationId }],
  ["the partition key of its target", imported(id, SUSPENDED, keyed)],
  [
    "a handler of its service",
    imported(id, SUSPENDED, { target: target({ handlerType: "exclusive" }) }),
  ],
  ["a valid scope and limit key", imported(id, SUSPENDED, { limitKey: "a//b" })],
  ["a valid scope and service", { kind: "state", instance: "x", name: "", value: bytes("") }],
  ["the time of the start", imported(id, { kind: "delayed" })],
  [
    "a start after the creation",
    imported(id, { kind: "delayed" }, { createdAtMs: 2 ** 40, executionTimeMs: 0 }),
  ],
  ["a journal and", { ...started, entries: [] }],
  ["an input as the first entry", { ...started, entries: [entryOf(run(1))] }],
  ["only an input", { ...withEntry(0x411), stage: { kind: "queued" } }],
  ["a known type of entry at 1", withEntry(0x7000)],
  [`${id} cannot be imported`, withEntry(NOTIFICATION_TYPES.run, 0xff)],
  ["a valid invocation id", withEntry(NOTIFICATION_TYPES.callInvocationId, 0x08, 1, 0x22, 0)],
  ["before the year 10000", { kind: "sleep", id, completionId: 1, timeMs: 2 ** 50 }],
  [
    "a call or an attach",
    { kind: "await-result", id, completionId: 1, targetId: id, notificationType: 0xf000 },
  ],
])("a row is refused: %s", (text, row) => {
  const refusal = { code: "INVALID_ARGUMENT", message: expect.stringContaining(text) };

  expect(() => read(row)).toThrow(expect.objectContaining(refusal));
});
