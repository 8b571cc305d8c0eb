// What fetched batches may take when they are unpacked, in every codec.
import {
  compressionsAlgorithms,
  createRecordsBatch,
  type MessageRecord,
} from "@platformatic/kafka";
import { expect, test } from "vitest";
import { BatchReader, type RecordSlice } from "#connectors/kafka/client/batch-reader";
import { DECOMPRESSORS } from "#connectors/kafka/client/decompress";
import { BatchUnpacker } from "#connectors/kafka/consumer/batch-unpacker";

const MIB = 1024 * 1024;
const CODECS = ["gzip", "snappy", "lz4", "zstd"] as const;

function batchOf(first: number, sizes: readonly number[], compression = "none", headers?: object) {
  const records = sizes.map((size) => ({ topic: "t", value: Buffer.alloc(size), headers }));
  const options = { compression: compression as "none" };
  const batch = Buffer.from(createRecordsBatch(records as MessageRecord[], options).buffer);
  batch.writeBigInt64BE(BigInt(first));
  return batch;
}

function readerOf(batches: readonly Buffer[], from = 0, bytesMax = 64 * MIB): BatchReader {
  const offsets = { partition: 0, errorCode: 0, highWatermark: 0, lastStableOffset: 0 };
  return new BatchReader(
    { ...offsets, aborted: [], batches: Buffer.concat(batches) },
    from,
    bytesMax,
  );
}

async function slicesOf(reader: BatchReader): Promise<RecordSlice[]> {
  const slices: RecordSlice[] = [];
  while (!reader.isDone) slices.push(await reader.next());
  return slices;
}

const offsetsIn = (slices: readonly RecordSlice[]) =>
  slices.flatMap(({ records }) => records.map(({ offset }) => offset));

test.each(CODECS)("%s is unpacked up to the limit, and not a byte further", async (codec) => {
  const { bitmask, compressSync } = compressionsAlgorithms[codec];
  for (const size of [2_000, 5 * MIB]) {
    const packed = compressSync(Buffer.alloc(size));
    const unpack = (bytesMax: number) => DECOMPRESSORS[bitmask]?.(packed, bytesMax);

    expect((await unpack(size))?.length).toBe(size);
    expect([await unpack(size - 1), await unpack(1_024)]).toEqual([undefined, undefined]);
  }
});

test.each([4, 5, 6, 7])(
  "a frame of lz4 may have the block size %i, a size and checksums",
  async (code) => {
    const head = Buffer.from([0x04, 0x22, 0x4d, 0x18, 0x7c, code << 4, ...Buffer.alloc(9)]);
    const stored = Buffer.from("\x03\0\0\x80abcSUM.", "latin1");
    const packed = Buffer.concat([head, stored, stored, Buffer.from("\0\0\0\0SUM.")]);

    const unpacked = await DECOMPRESSORS[compressionsAlgorithms.lz4.bitmask]?.(packed, 6);

    expect(`${unpacked}`).toBe("abcabc");
  },
);

test("the chunks of snappy that Java writes count together", async () => {
  const { bitmask, compressSync } = compressionsAlgorithms.snappy;
  const chunk = compressSync(Buffer.alloc(1_000));
  const framed = [Buffer.from([0, 0, 0, chunk.length]), chunk];
  const head = Buffer.from("82534e41505059000000000100000001", "hex");
  const packed = Buffer.concat([head, ...framed, ...framed]);

  expect(await DECOMPRESSORS[bitmask]?.(packed, 2_000)).toEqual(Buffer.alloc(2_000));
  expect(await DECOMPRESSORS[bitmask]?.(packed, 1_999)).toBeUndefined();
});

test.each(CODECS)(
  "a batch of %s that is too large or damaged is named, after those before it",
  async (codec) => {
    const damaged = batchOf(1, [10, 10], codec).fill(0xff, 61);
    const cases = [
      [batchOf(1, [MIB, MIB], codec), "offsets 1 to 2 unpacks to more than stet.max.batch.bytes"],
      [damaged, "offsets 1 to 2 is damaged"],
    ] as const;
    for (const [batch, words] of cases) {
      const reader = readerOf([batchOf(0, [10], codec), batch], 0, MIB);

      expect(await reader.next()).toMatchObject({ records: [{ offset: 0 }], nextOffset: 1 });
      await expect(reader.next()).rejects.toThrow(words);
    }
  },
);

test("a batch of many records is read in slices, also where they are skipped", async () => {
  const batch = batchOf(0, Array(10_000).fill(1), "gzip");

  const slices = await slicesOf(readerOf([batch, batch.subarray(0, 100)], 5_000));

  expect(slices.map(({ records }) => records.length)[0]).toBe(0);
  expect(Math.max(...slices.map(({ records }) => records.length))).toBeLessThan(2_048);
  expect(offsetsIn(slices)).toEqual(Array.from({ length: 5_000 }, (_, at) => 5_000 + at));
});

test("of too many headers, only enough are read to refuse the record", async () => {
  const headers = new Map(Array.from({ length: 10_100 }, () => [Buffer.alloc(0), Buffer.alloc(0)]));

  const slices = await slicesOf(readerOf([batchOf(0, [1, 1], "none", headers)]));

  const counts = slices.flatMap(({ records }) => records.map((each) => each.headers.length));
  expect(counts).toEqual([10_001, 10_001]);
});

test("partitions wait with their batches while those of others are in use", async () => {
  let rests = 0;
  const unpacking = new BatchUnpacker({
    after(_delayMs, run) {
      rests += 1;
      queueMicrotask(run);
      return { cancel: () => undefined };
    },
  });
  const batch = batchOf(0, [5 * MIB, 5 * MIB], "none");
  const partitions = [0, 1, 2].map(() => unpacking.slices(readerOf([batch])));
  const opened: number[] = [];

  for (const [at, slices] of partitions.entries()) void slices.next().then(() => opened.push(at));
  await expect.poll(() => opened).toEqual([0, 1]);
  // The third would rest before it unpacks.
  await new Promise(setImmediate);
  expect(rests).toBe(1);

  const rest: RecordSlice[] = [];
  for await (const slice of partitions[0] ?? []) rest.push(slice);
  expect(offsetsIn(rest)).toEqual([0, 1]);
  await expect.poll(() => opened).toEqual([0, 1, 2]);
});
