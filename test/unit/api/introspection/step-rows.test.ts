// What sys_step holds does not grow with the length of a journal, nor with its payloads.
import { expect, test } from "vitest";
import { type StepRow, scanSteps } from "#api/introspection/step-rows";
import { ByteWriter } from "#base/byte-writer";
import {
  COMMAND_TYPES,
  encodeCompletion,
  invocationIdFromBytes,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import type { JournalEventRow, PartitionScanner } from "#runtime/partition/index";
import { encodeJournalRun } from "#runtime/partition/stored-runs";

const ID = new Uint8Array(24);
const [RESULT_COMPLETION, NAME] = [0x58, 0x62];

function run(completionId: number, name = "step"): JournalEntry {
  const writer = new ByteWriter(16);
  writer.varintField(RESULT_COMPLETION, completionId);
  writer.bytesField(NAME, Buffer.from(name));
  return { type: COMMAND_TYPES.run, body: writer.finish(), appendedAtMs: 1 };
}

function result(completionId: number): JournalEntry {
  const type = NOTIFICATION_TYPES.run;
  const body = encodeCompletion(type, completionId, { kind: "success", value: Buffer.from("1") });
  return { type, body, appendedAtMs: 2 };
}

/** The rows of a journal that comes in these pages, each with the number of pages read by then. */
async function stepsOf(pages: readonly JournalEntry[][], failures: readonly number[][] = []) {
  let readCount = 0;
  const invocationId = invocationIdFromBytes(ID);
  const scanner: Pick<PartitionScanner, "journal" | "journalEvents"> = {
    async *journal() {
      let first = 0;
      for (const entries of pages) {
        readCount++;
        yield [encodeJournalRun(ID, first, entries)];
        first += entries.length;
      }
    },
    async *journalEvents() {
      for (const commands of failures) {
        yield commands.map((failedCommand) => ({ invocationId, failedCommand }) as JournalEventRow);
      }
    },
  };
  const rows: (StepRow & { readonly readCount: number })[] = [];
  for await (const page of scanSteps(scanner as PartitionScanner, {})) {
    rows.push(...page.map((row) => ({ ...row, readCount })));
  }
  return rows;
}

test("steps come in their order, with their attempts and without their payloads", async () => {
  const rows = await stepsOf([[run(1), run(2), result(2)], [result(1)]], [[1, 1]]);
  expect(rows).toMatchObject([
    { step: { index: 0, endMs: 2, result: undefined }, failedAttempts: 0 },
    { step: { index: 1, endMs: 2, result: undefined }, failedAttempts: 2 },
  ]);
});

test("steps that take much memory do not wait for the end of their journal", async () => {
  const name = "x".repeat(1_000_000);
  const pages = Array.from({ length: 20 }, (_none, at) => [run(at + 2, name), result(at + 2)]);
  const rows = await stepsOf([[run(1)], ...pages, [result(1)]], [[0, 1]]);

  expect(rows[0]).toMatchObject({ step: { index: 1 }, failedAttempts: 1, readCount: 6 });
  expect(new Set(rows.map(({ step }) => step.index)).size).toBe(21);
  expect(rows.filter(({ step }) => step.index === 0)).toMatchObject([
    { step: { endMs: 2 }, failedAttempts: 1 },
  ]);
});

test("too many open steps are refused", async () => {
  const name = "x".repeat(8_000_000);
  const pages = Array.from({ length: 9 }, (_none, at) => [run(at + 1, name)]);
  await expect(stepsOf(pages)).rejects.toThrow("too many open steps");
});

test("too many failed attempts are refused", async () => {
  const failures = new Array<number[]>(501).fill(new Array<number>(1_000).fill(0));
  await expect(stepsOf([], failures)).rejects.toThrow("more than 500000 failed attempts");
});
