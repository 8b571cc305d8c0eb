import { expect, test } from "vitest";
import type { DataDirectory } from "../../../../cluster/membership/data-directory.ts";
import { RepairRecordFile } from "../../../../cluster/repair/repair-record.ts";

const REPLACEMENT = { atMs: 5, cause: "checksum mismatch", folder: "db.damaged-5" };
const RECORD = {
  damage: null,
  mayLose: [2],
  isSwapping: false,
  lost: [{ group: 2, replicaId: 1 }],
  replacements: [REPLACEMENT],
};

const read = (text: string) =>
  new RepairRecordFile({ path: "/data", readText: () => text } as unknown as DataDirectory).record;

test("a record of repairs is read as an editor saves it", () => {
  expect(read(`\uFEFF${JSON.stringify(RECORD)}\r\n`)).toEqual(RECORD);
});

test.each<object>([
  ...Object.keys(RECORD).map((name) => ({ [name]: undefined })),
  { isSwapping: "false" },
  { mayLose: ["2"] },
  { mayLose: [2, -1] },
  { lost: [null] },
  { replacements: [{ ...REPLACEMENT, folder: [REPLACEMENT.folder] }] },
  { replacements: [{ ...REPLACEMENT, atMs: "5" }] },
  // The node would delete this folder.
  { replacements: [{ ...REPLACEMENT, folder: "db" }] },
])("a record with %o is refused by the name of the field", (change) => {
  const [name] = Object.keys(change);
  expect(() => read(JSON.stringify({ ...RECORD, ...change }))).toThrow(`"${name}" is missing or`);
});

test.each<object>([
  { damage: "bad block" },
  { mayLose: "all" },
  { mayLose: [0] },
  { replacements: [{ ...REPLACEMENT, folder: null }] },
])("a record with %o is accepted", (change) => {
  expect(read(JSON.stringify({ ...RECORD, ...change }))).toMatchObject(change);
});
