import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { createTransform, decompressFrame } from "../../../../cluster/compression/zstd.ts";
import { stub } from "../../stub.ts";

test.each([
  ["works", {}, 7, [false]],
  ["has no handle", { _handle: undefined }, 1, [false]],
  ["has no state", { _writeState: undefined }, 1, [false]],
  ["leaves input", { _writeState: [3, 1] }, 1, [true, true]],
  ["fails", { destroyed: true }, 1, [true, true]],
])(
  "a transform falls back, and replaces its stream, only if it must: it %s",
  (_, change, length, destroyed) => {
    const streams: PassThrough[] = [];
    const open = () => {
      const native = { _handle: { writeSync() {} }, _writeState: [3, 0], ...change };
      streams.unshift(Object.assign(new PassThrough(), native));
      return streams[0];
    };
    const transform = createTransform(stub(open), () => Uint8Array.of(1));

    const lengths = [1, 2].map(() => transform(new Uint8Array(5), new Uint8Array(10)));

    expect([lengths, streams.map((each) => each.destroyed)]).toEqual([[length, length], destroyed]);
  },
);

test("the error for a corrupt frame has zstd's own as its cause", () => {
  expect(() => decompressFrame(Buffer.from("no frame at all"), new Uint8Array(9))).toThrow(
    expect.objectContaining({ cause: expect.any(Error) }),
  );
});
