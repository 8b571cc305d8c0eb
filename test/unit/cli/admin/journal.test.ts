/** What `stet invocations journal` says of each step. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { describeJournalRow, type JournalRow } from "#cli/admin/invocations/journal";
import { TimeFormatter } from "#cli/admin/times";

const RECORDED = JSON.parse(
  readFileSync(new URL("../../api/introspection/recorded-journal.json", import.meta.url), "utf8"),
) as readonly JournalRow[];

test.each([
  ["Command: Run", '"named"'],
  ["Command: Sleep", '"nap" until 2026-11-22 18:33:51Z (in 10s)'],
  ["Command: Call", "inv_1kKMsmsyAlGR4TtLuYGu7ghaaP9hWQdvtD All/echo"],
  ["Command: AttachInvocation", "inv_1k0idgNujznQ750oaplB9xZaRRfrAzShgB"],
  ["Command: SendSignal", "inv_1k0idgNujznQ750oaplB9xZaRRfrAzShgB cancel void"],
  ["Command: CompleteAwakeable", "sign_1sNC_quFFhsbw2W6MW7DICPDp0zbaq5cPAAAAEQ success"],
  ["Command: SetState", '"wk"'],
  ["Notification: Signal", "success"],
  ["Notification: CallInvocationId", "invocation id"],
])("a step says what it is about: %s", (type, said) => {
  const row = RECORDED.find(({ entry_type }) => entry_type === type) as JournalRow;

  expect(
    describeJournalRow(row, new TimeFormatter("human", Date.parse("2026-11-22T18:33:41.576Z"))),
  ).toBe(said);
});
