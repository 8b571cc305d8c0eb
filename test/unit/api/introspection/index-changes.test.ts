// The shortcuts between a stored row and the SQL index give the same results as the plain way.
import { expect, onTestFinished, test, vi } from "vitest";
import { foldCase } from "#api/introspection/sql-index/payload-table";
import { PendingChanges } from "#api/introspection/sql-index/pending-changes";
import { AsciiLowerCaser } from "#api/introspection/sql-index/plain-text";
import { encode, string } from "#base/wire-codec";
import { toSearchableText } from "#core/model/index";
import {
  BufferedRowChange,
  type RowChange,
  RowChangeWriter,
} from "#runtime/partition/sql-index-feed/change-buffer";
import { InterningRowReader } from "#runtime/partition/sql-index-feed/row-reader";

test("every byte at every place is lowered as a search expects, or left to the slow way", () => {
  const texts = Array.from({ length: 256 * 5 }, (_, n) =>
    Buffer.from("Za@[A").fill(n % 256, n >> 8, (n >> 8) + 1),
  );
  const isPlain = (byte: number) => byte >= 0x20 && byte < 0x80 && byte !== 0x5c;
  const ascii = new AsciiLowerCaser();
  const lower = (text: Uint8Array) => {
    const bytes = ascii.convert(text);
    return bytes && Buffer.from(bytes).toString();
  };

  expect(texts.map(lower)).toEqual(
    texts.map((text) => (text.every(isPlain) ? foldCase(toSearchableText(text)) : undefined)),
  );
});

test("short payloads share one buffer, and a long one, which is copied later, has its own", () => {
  const ascii = new AsciiLowerCaser();
  const long = ascii.convert(Buffer.alloc(1_025, "A"));

  const short = Array.from({ length: 200 }, () => ascii.convert(Buffer.alloc(1_024, "B")));

  expect(new Set(short.map((bytes) => bytes?.buffer)).size).toBe(1);
  expect(long).toEqual(new Uint8Array(Buffer.alloc(1_025, "a")));
});

test("under steady load, a batch of changes is written into one buffer, without growing it", () => {
  const writer = new RowChangeWriter();
  const [id, status, attempt] = [new Uint8Array(24), new Uint8Array(700), new Uint8Array(0)];
  const writeBatch = () => {
    while (writer.length < 256 * 1024) {
      writer.add({ kind: "new", partitionId: 0, id, beforeMs: 0, awaits: 0, status, attempt });
    }
    return writer.take();
  };
  writeBatch();

  const batch = writeBatch();

  // A buffer that has grown has twice the size of the one before.
  expect(batch.buffer.byteLength).toBeLessThan(1.5 * batch.length);
});

test("names that share a slot of the cache stay apart", () => {
  const names = ["Aa", "BB", "Aa", "", "Müller", "x".repeat(64), "x".repeat(65), "x".repeat(200)];
  const reader = new InterningRowReader(Buffer.concat(names.map((name) => encode(string, name))));

  expect(names.map(() => reader.readString())).toEqual(names);
  expect(() => new InterningRowReader(Uint8Array.of(3, 65)).readString()).toThrow("ends early");
});

function add(pending: PendingChanges, kind: RowChange["kind"], number: number): Uint8Array {
  const writer = new RowChangeWriter();
  const id = new Uint8Array(24).fill(number, 23);
  const rest = { beforeMs: 0, awaits: 0, status: Uint8Array.of(0), attempt: new Uint8Array(0) };
  writer.add({ kind, partitionId: number % 2, id, ...rest });
  const bytes = writer.take();
  pending.add(bytes, () => undefined);
  return bytes;
}

function take(pending: PendingChanges, partitionId: number): string[] {
  const { rows } = pending.take((id) => id === partitionId);
  return rows.map(({ change, isStored }) => `${change.id[23]} ${change.kind} ${isStored}`);
}

test("rows with the same hash stay apart, also after others were removed or taken", () => {
  const hash = vi.spyOn(BufferedRowChange.prototype, "idHash", "get").mockReturnValue(7);
  onTestFinished(() => hash.mockRestore());
  const pending = new PendingChanges();
  for (const number of [1, 2, 3, 4]) add(pending, "new", number);
  add(pending, "removed", 1);
  add(pending, "written", 3);
  expect(take(pending, 1)).toEqual(["3 written false"]);

  for (const number of [4, 6]) add(pending, "written", number);
  expect(take(pending, 0)).toEqual(["2 new false", "4 written false", "6 written true"]);
});

test("a buffer is freed after its merge, but not while a row waits in it", () => {
  const pending = new PendingChanges();
  const merged = add(pending, "new", 2);
  take(pending, 0);
  const free = pending.takeBuffers();
  add(pending, "new", 1);
  free();
  pending.takeBuffers()();

  expect(merged).toHaveLength(0);
  expect(take(pending, 1)).toEqual(["1 new false"]);
});
