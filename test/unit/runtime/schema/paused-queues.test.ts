// Queues that are paused, as the cluster keeps them: beside the rules.
import { expect, test } from "vitest";
import { RuleRegistry } from "#runtime/schema/index";
import {
  EMPTY_RULE_DOCUMENT,
  PAUSED_QUEUES_MAX,
  withQueuePaused,
} from "#runtime/schema/rule-document";
import { MemoryDocuments, SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";

const RULE = { pattern: "a", concurrency: 1, description: undefined, disabled: false } as const;

function open(documents: MemoryDocuments, format = 3): Promise<RuleRegistry> {
  const clock = { nowMs: () => 1, monotonicMs: () => 1 };
  const options = { documents, clock, logger: SILENT_LOGGER };
  return RuleRegistry.open({ ...options, format: () => format });
}

test("other nodes hear of a pause, which changes of rules leave alone", async () => {
  const documents = new MemoryDocuments();
  const [one, other] = [await open(documents), await open(documents)];

  await one.setPaused("vq_1", true);
  await other.put([{ ...RULE, precondition: { kind: "none" } }]);
  await one.delete([{ pattern: "a", expectedVersion: undefined }]);

  expect(other.view()).toMatchObject({ rules: [], pausedQueues: ["vq_1"] });
  await other.setPaused("vq_1", false);
  expect(one.view().pausedQueues).toEqual([]);
});

test("nothing is paused before all nodes know what that is", async () => {
  const registry = await open(new MemoryDocuments(), 2);

  await expect(registry.setPaused("vq_1", true)).rejects.toMatchObject({
    code: "UPGRADE_UNFINISHED",
  });
});

test("one queue more than fit is refused, and one that is paused is not", () => {
  const pausedQueues = Array.from({ length: PAUSED_QUEUES_MAX }, (_, i) => `vq_${i}`);
  const book = { ...EMPTY_RULE_DOCUMENT, pausedQueues };

  expect(() => withQueuePaused(book, "vq_more", true)).toThrow(
    expect.objectContaining({ code: "RULE_BOOK_FULL" }),
  );
  expect(withQueuePaused(book, "vq_0", true)).toBe(book);
});
