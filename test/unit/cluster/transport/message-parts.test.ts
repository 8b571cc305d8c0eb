import { expect, test } from "vitest";
import { joinParts, PartsWriter, splitParts } from "../../../../cluster/transport/message-parts.ts";

test.each([0, 1, 2, 3, 5, 6, 7])("parts are split after %i bytes", (count) => {
  const halves = splitParts(
    ["ab", "cd", "ef"].map((text) => Buffer.from(text)),
    count,
  );

  expect(halves.map((half) => String(joinParts(half)))).toEqual([
    "abcdef".slice(0, count),
    "abcdef".slice(count),
  ]);
});

test.each([
  [16_383, [16_388]],
  [16_384, [4, 16_384, 1]],
])("a field of %i bytes and one more gives parts of %j, in each message", (length, lengths) => {
  const writer = new PartsWriter();
  const write = () => {
    writer.writeField(0x12, [new Uint8Array(length), new Uint8Array(1)]);
    return writer.finish().map((part) => part.length);
  };

  expect([write(), write()]).toEqual([lengths, lengths]);
});
