import { expect, test } from "vitest";
import { isCompressed } from "#base/compressed-header";
import { decodeRecord, encodeRecord } from "#core/records/command-codec";
import { invoke, local } from "#fixtures/partition-commands";

const recordOf = (size: number, byte: number) => ({
  timeMs: 1,
  command: invoke(local("a"), { payload: new Uint8Array(size).fill(byte) }),
});

test.each([
  [8_191, 7, false],
  [8_192, 7, true],
  [8_192, 6, false],
  [2 ** 21, 6, false],
])(
  "a record of %i bytes in format %i outlasts the next, and is compressed: %s",
  (size, format, expected) => {
    const data = encodeRecord(recordOf(size, 97), size, format);
    encodeRecord(recordOf(size, 98), size, format);

    const { payload } = (decodeRecord(data) as ReturnType<typeof recordOf>).command.request;
    expect([isCompressed(data), Buffer.alloc(size, 97).equals(payload)]).toEqual([expected, true]);
  },
);
