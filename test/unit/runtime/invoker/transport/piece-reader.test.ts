import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  GrpcPayloadReader,
  grpcPayloadPrefix,
} from "#runtime/invoker/transport/grpc/payload-reader";

function read(chunks: readonly Uint8Array[]): { readonly bytes: Buffer; readonly rest: boolean } {
  const parts: Buffer[] = [];
  const reader = new GrpcPayloadReader((part) => parts.push(Buffer.from(part)));
  for (const chunk of chunks) reader.push(chunk);
  return { bytes: Buffer.concat(parts), rest: !reader.isComplete };
}

test("bytes come out as they went in, however they are cut on the way", async () => {
  const cuts = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 });
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ minLength: 1, maxLength: 300 })),
      cuts,
      (pieces, sizes) => {
        const sent = Buffer.concat(
          pieces.flatMap((piece) => [grpcPayloadPrefix(piece.length), piece]),
        );
        const chunks: Buffer[] = [];
        for (let at = 0, i = 0; at < sent.length; i++) {
          const size = sizes[i % sizes.length] as number;
          chunks.push(sent.subarray(at, at + size));
          at += size;
        }
        expect(read(chunks)).toEqual({ bytes: Buffer.concat(pieces), rest: false });
      },
    ),
  );
});

test("empty messages bring nothing, and a cut one is missed", () => {
  expect(read([Buffer.alloc(5)])).toEqual({ bytes: Buffer.alloc(0), rest: false });
  expect(read([grpcPayloadPrefix(3), Buffer.from("ab")]).rest).toBe(true);
});

test.each([
  ["a compressed message", "0100000003"],
  ["a message with another field", "0000000003120161"],
  ["a message with a further field", "00000000060a0161120162"],
])("%s is refused", (_what, hex) => {
  expect(() => read([Buffer.from(hex, "hex")])).toThrow(/message/);
});
