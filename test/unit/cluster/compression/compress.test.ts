// Compression returns every byte, and replicas reuse the leader's frames without depending on them.

import { execFileSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { constants, type ZstdCompress, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import * as fc from "fast-check";
import protobuf from "protobufjs";
import { expect, onTestFinished, test, vi } from "vitest";
import { WireFormatError } from "#base/byte-reader";
import { isCompressed, uncompressedLength } from "#base/compressed-header";
import { compress, decompress, forgetFrames, precompress, verifyCompressed } from "#compression";
import { decodeRecord, encodeRecord } from "#core/records/command-codec";
import { invoke, local } from "#fixtures/partition-commands";
import { jsonBytes } from "#fixtures/real-work/records";
import { FrameCache } from "../../../../cluster/compression/frame-cache.ts";
import { createTransform } from "../../../../cluster/compression/zstd.ts";
import { storedForm } from "./stored-form.ts";

const MEBIBYTE = 1024 * 1024;
const TEXT = jsonBytes(1, 2.2 * MEBIBYTE);
const NOTHING = new Uint8Array(0);

const fieldOf = (bytes: Uint8Array) => new protobuf.Writer().uint32(0x12).bytes(bytes).finish();
const compressed = (plain: Uint8Array) => Buffer.from(compress(plain) ?? expect.unreachable());

test.each([8_192, 100_000, MEBIBYTE, MEBIBYTE + 1, TEXT.length])("%i bytes shrink", (length) => {
  const plain = TEXT.subarray(0, length);
  const stored = compressed(plain);

  expect(stored.length).toBeLessThan(0.6 * length);
  expect(uncompressedLength(stored)).toBe(length);
  expect(plain.equals(decompress(stored))).toBe(true);
});

test("small, random and huge values stay as they are", () => {
  const values = [TEXT.subarray(0, 8_191), randomBytes(100_000), Buffer.alloc(16 * MEBIBYTE + 1)];

  expect(values.map((value) => compress(value)?.length)).toEqual([undefined, undefined, undefined]);
});

test.each([0.1, 2, 4, 12])("the next value leaves a result of %f MiB intact", (size) => {
  const plain = Buffer.alloc(Math.round(size * MEBIBYTE), TEXT);
  const stored = compress(plain) ?? expect.unreachable();

  compress(TEXT.subarray(1));

  expect(plain.equals(decompress(stored))).toBe(true);
});

test("records take the frames that the thread pool has made", async () => {
  const payloads = [TEXT.subarray(2), TEXT.subarray(3, MEBIBYTE + 4), Buffer.alloc(8e6, "ab")];
  const records = payloads.map((payload) => Buffer.from(fieldOf(fieldOf(payload))));
  forgetFrames();
  await Promise.all(payloads.map(precompress));
  const addFrame = vi.spyOn(FrameCache.prototype, "add");
  onTestFinished(() => addFrame.mockRestore());

  const stored = records.map(compressed);

  expect(addFrame.mock.calls.length).toBe(0);
  expect(Buffer.concat(stored.map(decompress)).equals(Buffer.concat(records))).toBe(true);
});

test("the thread pool takes neither small nor random payloads, and 16 MiB at a time", async () => {
  const half = Buffer.alloc(8 * MEBIBYTE, "c");
  const payloads = [TEXT.subarray(0, MEBIBYTE), randomBytes(2 * MEBIBYTE), half, half, TEXT];

  for (const _ of ["first", "again"]) {
    const started = payloads.map(precompress);
    expect(started.map(Boolean)).toEqual([false, false, true, true, false]);
    await Promise.all(started);
  }
});

test("a payload stops waiting for a thread pool that files have blocked", async () => {
  const folder = mkdtempSync(join(tmpdir(), "stet-pool-"));
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  // Each reader holds a thread until the pipe has a writer.
  const readers = Array.from({ length: 64 }, () => open(pipe, "r"));
  onTestFinished(async () => {
    const writer = openSync(pipe, "w");
    for (const reader of readers) await (await reader).close();
    closeSync(writer);
    rmSync(folder, { recursive: true });
  });
  const payload = Buffer.alloc(2 * MEBIBYTE, "blocked");

  await expect(precompress(payload)).resolves.toBeUndefined();

  expect(payload.equals(decompress(compressed(payload)))).toBe(true);
});

test("ciphertext loses its padding", () => {
  const padded = Buffer.concat([randomBytes(85_000)], 100_000);

  expect(compressed(padded).length).toBeLessThan(87_000);
});

test("any mix of fields, text and noise comes back", async () => {
  const noise = zstdCompressSync(TEXT);
  const part = fc
    .tuple(fc.constantFrom(TEXT, noise, Buffer.alloc(40_000)), fc.nat(30_000), fc.nat(15))
    .map(([source, length, depth]) =>
      Array.from({ length: depth }).reduce<Uint8Array>(fieldOf, source.subarray(depth, length)),
    );
  const property = fc.property(fc.array(fc.oneof(part, part, fc.uint8Array())), (parts) => {
    const plain = Buffer.concat(parts);
    const stored = compress(plain);
    fc.pre(stored !== undefined);
    return plain.equals(decompress(stored));
  });

  await fc.assert(property, { seed: 7 });
});

test("a row reuses the frame that another version of zstd has put into the log", () => {
  const payload = jsonBytes(2, 50_000);
  const frame = zstdCompressSync(payload, { params: { [constants.ZSTD_c_compressionLevel]: 9 } });
  const row = fieldOf(Buffer.concat([fieldOf(Buffer.from("key")), fieldOf(payload)]));

  expect(payload.equals(decompress(storedForm(frame, payload.length)))).toBe(true);
  expect(compressed(row).includes(frame)).toBe(true);
  forgetFrames();
  expect(compressed(row).includes(frame)).toBe(false);
});

test("values that differ in one bit get their own frames", () => {
  const plain = jsonBytes(3, 20_000);
  for (const at of [0, 9_999, plain.length - 1]) {
    plain.writeUint8(plain.readUint8(at) ^ 1, at);
    expect(plain.equals(decompress(compressed(plain)))).toBe(true);
  }
});

test("a malformed value is refused, and does not affect the next one", () => {
  const plain = jsonBytes(4, 300_000);
  const frame = zstdCompressSync(plain);
  const whole = storedForm(frame, plain.length);
  for (const malformed of [
    storedForm(frame.subarray(0, -5), plain.length),
    storedForm(frame.subarray(1), plain.length),
    storedForm(frame, plain.length - 1),
    storedForm(frame, plain.length + 1),
    storedForm(frame, 2 ** 31),
    whole.subarray(0, -9),
  ]) {
    expect(() => decompress(malformed)).toThrow(WireFormatError);
    expect(() => verifyCompressed(malformed)).toThrow(WireFormatError);
    verifyCompressed(whole);
    expect(plain.equals(decompress(whole))).toBe(true);
  }
});

test("a Node whose streams have no native handle uses the one-shot functions", () => {
  const open = () => new PassThrough() as unknown as ZstdCompress;
  const target = Buffer.alloc(TEXT.length);

  const transform = createTransform(open, (frame) => zstdDecompressSync(frame));

  expect(transform(zstdCompressSync(TEXT), target)).toBe(TEXT.length);
  expect(target.equals(TEXT)).toBe(true);
});

test("the cache never returns a frame that it has overwritten", async () => {
  const property = fc.property(fc.array(fc.nat(40), { minLength: 30 }), (lengths) => {
    const cache = new FrameCache(100);
    return lengths.every((length, newest) => {
      cache.add(String(newest), new Uint8Array(length).fill(newest));
      const isIntact = (_: number, i: number) =>
        cache.get(String(i))?.every((byte) => byte === i) ?? i !== newest;
      return lengths.every(isIntact);
    });
  });

  await fc.assert(property, { seed: 7 });
});

test.each([
  [6, false],
  [7, true],
])("a record of format %i is compressed: %s", (format, expected) => {
  const encode = (payload: Uint8Array) =>
    encodeRecord({ timeMs: 1, command: invoke(local("a"), { payload }) }, payload.length, format);
  const payload = jsonBytes(5, 100_000);

  const data = encode(payload);
  encode(jsonBytes(6, 100_000));

  expect(isCompressed(data)).toBe(expected);
  const { command } = decodeRecord(data);
  expect(command.kind === "invoke" && payload.equals(command.request.payload)).toBe(true);
});

const noiseOf = (outputLength: number) => createHash("shake128", { outputLength }).digest();

test("a value of 16 MiB is the largest that is compressed or read", () => {
  const stored = compressed(Buffer.alloc(16 * MEBIBYTE));
  const longer = Buffer.concat([stored.subarray(0, -1), Uint8Array.of(1, 0)]);

  expect(decompress(stored).length).toBe(16 * MEBIBYTE);
  expect(() => decompress(longer)).toThrow("corrupt header or length");
});

test.each([
  [139, 0, true],
  [140, 0, false],
  [200, 31, false],
  [200, 32, true],
])("a sample with %i values and %i zeros is worth a try: %s", (values, zeros, isTried) => {
  const plain = Buffer.alloc(256 * 40, "w");
  for (let at = 0; at < 256; at++) plain[40 * at] = at < zeros ? 0 : 1 + (at % values);

  expect(compress(plain) !== undefined).toBe(isTried);
});

test.each([
  [9_000, false],
  [11_000, true],
])("%i bytes of text beside 70,000 that hardly shrink save an eighth: %s", (length, saves) => {
  const dense = noiseOf(70_000).map((byte) => byte % 136);
  const plain = Buffer.concat([fieldOf(Buffer.alloc(length, "w")), fieldOf(dense)]);

  const stored = compress(plain);

  expect(stored && Buffer.from(stored).includes(Buffer.from(dense))).toBe(saves || undefined);
});

test("a block of noise stays as it is beside one that shrinks", () => {
  const plain = Buffer.concat([noiseOf(MEBIBYTE)], 2 * MEBIBYTE);

  expect(plain.equals(decompress(compressed(plain)))).toBe(true);
});

test("a value keeps the frame that it got first", () => {
  const payload = jsonBytes(7, 9_000);
  const first = compressed(payload);

  decompress(storedForm(zstdCompressSync(payload), payload.length));

  expect(compressed(payload).equals(first)).toBe(true);
});

test.each([-1, 1])("a header that is wrong by %i is refused", (difference) => {
  const stored = compressed(Buffer.concat([fieldOf(jsonBytes(8, 9_000)), fieldOf(NOTHING)]));
  stored.writeUInt32BE(stored.readUInt32BE(4) + difference, 4);

  expect(() => decompress(stored)).toThrow("corrupt header or length");
});

test("bytes without a header are refused", () => {
  expect(() => decompress(NOTHING)).toThrow("corrupt header or length");
});
