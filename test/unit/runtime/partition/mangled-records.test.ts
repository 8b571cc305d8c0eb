// Records, rows and what nodes send each other, with bytes changed, cut or repeated. The samples
// are those of a recorded partition, in which everything happens that can be in a log.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { WireFormatError } from "#base/byte-reader";
import { type Codec, decode, encode } from "#base/wire-codec";
import { decodeRecord, encodeRecord } from "#core/records/command-codec";
import { journalChunkCodec, statusCodec } from "#core/records/row-codec";
import { mangled, RUNS, readOrRefused } from "#fixtures/mangled";
import { outboxDeliveryCodec } from "#runtime/partition/routing/call-codec";
import { TABLES } from "#runtime/partition-store/keys";
import { readFixtures } from "../../../simulation/stored-data/fixture.ts";

const REFUSALS = [WireFormatError];
const TABLE_BYTE = 2;

const fixture = readFixtures().at(-1) as ReturnType<typeof readFixtures>[number];
const records = fixture.records.map(({ data }) => data);
const rows = (table: number) =>
  [...fixture.halfway.rows, ...fixture.end.rows]
    .filter(({ key }) => key[TABLE_BYTE] === table)
    .map(({ value }) => value);
const deliveries = records
  .map((data) => decodeRecord(data).command)
  .filter((command) => command.kind === "deliver")
  .map((command) => encode(outboxDeliveryCodec, { partitionId: 1, command }));

describe("a mangled message", () => {
  test("of the log is refused, or means the same once it is written again", async () => {
    await fc.assert(
      fc.property(mangled(records), (bytes) => {
        const record = readOrRefused(bytes, REFUSALS, decodeRecord);
        if (record !== undefined) expect(decodeRecord(encodeRecord(record))).toEqual(record);
      }),
      RUNS,
    );
  });

  test.each<[string, Codec<unknown>, readonly Uint8Array[]]>([
    ["status row", statusCodec as Codec<unknown>, rows(TABLES.invocation)],
    ["journal row", journalChunkCodec as Codec<unknown>, rows(TABLES.journal)],
    ["delivery", outboxDeliveryCodec as Codec<unknown>, deliveries],
  ])(
    "that is a %s is refused, or means the same once it is written again",
    async (_, codec, samples) => {
      expect(samples.length).toBeGreaterThan(0);
      await fc.assert(
        fc.property(mangled(samples), (bytes) => {
          const value = readOrRefused(bytes, REFUSALS, (source) => decode(codec, source));
          if (value !== undefined) expect(decode(codec, encode(codec, value))).toEqual(value);
        }),
        RUNS,
      );
    },
  );
});
