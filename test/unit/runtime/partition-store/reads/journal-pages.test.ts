import { expect, test } from "vitest";
import { encodeToSharedChunk } from "#base/wire-codec";
import type { InvocationId } from "#core/model/index";
import { journalChunkCodec } from "#core/records/row-codec";
import type { KeyRange, KeyValueReader } from "#engine";
import { numberedInvocationKey } from "#runtime/partition-store/keys";
import { StoredJournals } from "#runtime/partition-store/reads/journal-pages";

const ID = "inv_1gdJBtdVEcM942bjcDmb1c1khoaJe11Hbz" as InvocationId;
const PREFIXES = { journal: Uint8Array.of(1), invocation: Uint8Array.of(2) };
/** The invoker counts a read from the disk as this many bytes. */
const COUNTED_BYTES = 1024 * 1024;

test("a journal's page and the next one fit into the memory that a read counts as", async () => {
  const entries = [{ type: 1, body: new Uint8Array(64 * 1024), appendedAtMs: 1 }];
  const value = encodeToSharedChunk(journalChunkCodec, { entries });
  const rows = Array.from({ length: 100 }, (_, index) => {
    return { key: numberedInvocationKey(PREFIXES.journal, ID, index), value };
  });
  const pageBytes: number[] = [];
  const scan = async ({ start }: KeyRange, { limit = rows.length }) => {
    const page = rows.filter(({ key }) => Buffer.compare(key, start) >= 0).slice(0, limit);
    pageBytes.push(page.length * value.length);
    return page;
  };
  const journals = new StoredJournals({ scan } as unknown as KeyValueReader, PREFIXES);

  const firstIndexes: number[] = [];
  for await (const { first } of journals.rows(ID)) firstIndexes.push(first);

  expect(firstIndexes).toEqual(rows.map((_, index) => index));
  const pairs = pageBytes.map((bytes, index) => bytes + (pageBytes[index + 1] ?? 0));
  expect(Math.max(...pairs)).toBeLessThanOrEqual(COUNTED_BYTES);
});
