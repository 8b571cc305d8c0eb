import { expect, test } from "vitest";
import { encodeHoldSignalName } from "#cli/import/hold";
import { readInvocationWaits } from "#cli/import/read-unfinished";
import type { ImportContext } from "#cli/import/stop-source";
import { entryTypeName, type JournalEntry, NOTIFICATION_TYPES } from "#core/model/index";
import type { ImportedRow } from "#core/state-machine/imported-rows";
import { entryOf, INPUT, imported, importRows, SUSPENDED } from "#fixtures/imported-rows";
import { CRAMPED, TestPartition } from "#fixtures/partition";
import { command, local } from "#fixtures/partition-commands";

type Take = (page: object[]) => unknown;

const id = local("sleeper");

/** A Restate that holds one invocation. */
function holding(journal: readonly JournalEntry[]): ImportContext {
  const SignalName = encodeHoldSignalName({
    seed: { high: 1, low: 2 },
    awaiting: SUSPENDED.awaiting,
  });
  const entries = journal.map(({ type, body }, index) => {
    const [raw, appended_at] = [Buffer.from(body).toString("hex"), "2026-01-01T00:00:00Z"];
    return { id, index, entry_type: entryTypeName(type), raw, appended_at };
  });
  const future = JSON.stringify({ Unknown: [{ Single: { SignalName } }] });
  const source = {
    rows: () => [{ id, suspended_waiting_future_json: future }, { id: "queue" }],
    eachPage: (_query: string, take: Take) => take([{ entry_id: id, id: "queue" }]),
    stream: (_query: string, take: Take) => take(entries),
  };
  return { source } as unknown as ImportContext;
}

test.each([
  ["sleep", "08012200"],
  ["signal", "10112200"],
] as const)("a %s that ends on Restate after the copy wakes its invocation", async (kind, hex) => {
  const entries = [INPUT, entryOf(command({ kind: "sleep", completionId: 1, wakeUpTimeMs: 9 }))];
  const late = { type: NOTIFICATION_TYPES[kind], body: Buffer.from(hex, "hex"), appendedAtMs: 9 };
  const rows: ImportedRow[] = [{ ...imported(id, SUSPENDED), entries }];
  const partition = await TestPartition.open(CRAMPED);

  await readInvocationWaits(holding([...entries, late]), (row) => void rows.push(row));
  await partition.apply(importRows(...rows));

  expect(await partition.read((state) => state.invocations.get(id)?.kind)).toBe("invoked");
});
