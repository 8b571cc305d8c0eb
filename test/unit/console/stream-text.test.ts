import { expect, test } from "vitest";
import type { StreamMessageView } from "#core/api-types/streams";
import { appendMessagePage, type DisplayedStream } from "../../../src/console/model/stream-text.ts";

const FACTS = { is_json: true, is_first: true, is_up_to_date: true, is_at_end: false };
const say = (value: unknown): StreamMessageView => ({ text: JSON.stringify(value) });
const reset = (drop: number): StreamMessageView => ({ ...say({ stet: "reset", text: "x" }), drop });

function textOf(...pages: readonly StreamMessageView[][]): DisplayedStream {
  let text: DisplayedStream | undefined;
  for (const messages of pages)
    text = appendMessagePage(text, { ...FACTS, next_offset: "", messages });
  return text as DisplayedStream;
}

test("a reset discards messages of earlier pages, and no more than it says", () => {
  const { pieces, isCut } = textOf([say("a"), say({ delta: "b" })], [say(1), reset(2), say("c")]);

  expect(pieces.map(({ words, is }) => [words, is])).toEqual([
    ["a", undefined],
    ["b", "discarded"],
    [undefined, "discarded"],
    [undefined, "reset"],
    ["c", undefined],
  ]);
  expect(isCut).toBe(false);
});

test("a page keeps only the end of a stream, which a longer reset discards whole", () => {
  const many = Array.from({ length: 1_500 }, (_, index) => say(index));
  const large = Array.from({ length: 100 }, () => say("x".repeat(20_000)));

  const { pieces, isCut } = textOf(many, many, [reset(3_000)]);

  expect([pieces.length, isCut]).toEqual([2_000, true]);
  expect(pieces.filter(({ is }) => is === undefined)).toEqual([]);
  expect(
    textOf(large)
      .pieces.flatMap(({ raw }) => raw)
      .join("").length,
  ).toBeLessThan(310_000);
});
