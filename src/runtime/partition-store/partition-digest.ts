import { createHash } from "node:crypto";
import type { KeyValueReader, KeyValueRow } from "#engine";
import { readJournals, statusIn } from "./ended-rows.ts";
import { withRules } from "./facts.ts";
import {
  concat,
  partitionRange,
  prefixEnd,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
} from "./keys.ts";

/** Rows after which the caller may take a break. */
const ROWS_PER_STEP = 256;
const DIGEST_BYTES = 16;

/**
 * Digest of all tables of a partition, as hex: equal for replicas that have applied the same log,
 * however their rows were flushed.
 *
 * @param reader a snapshot of the engine at the index in question
 * @param pause  called after every few hundred rows, so that live work is not held up
 */
export async function partitionDigest(
  reader: KeyValueReader,
  partitionId: number,
  pause: () => Promise<void>,
): Promise<string> {
  const hash = createHash("sha256");
  let count = 0;
  const add = async (...parts: readonly Uint8Array[]): Promise<void> => {
    for (const part of parts) hash.update(part);
    if (++count % ROWS_PER_STEP === 0) await pause();
  };
  const addRow = ({ key, value }: KeyValueRow): Promise<void> =>
    add(lengths(key.length, value.length), key, value);
  const { start, end } = partitionRange(partitionId);
  const journals = tablePrefix(partitionId, TABLES.journal);
  const rulesKey = tablePrefix(partitionId, TABLES.rules);

  for await (const { key, value } of reader.iterate({ start, end: journals })) {
    // When the rules got a row of their own differs by replica, and builds before have none.
    const isFacts = key[TABLE_PREFIX_BYTES - 1] === TABLES.facts;
    const shown = isFacts ? withRules(value, await reader.get(rulesKey)) : statusIn(value);
    await addRow({ key, value: shown });
  }
  // Which entries share a row, and which row, depends on when they were flushed.
  for await (const { id, first, entries } of readJournals(reader, partitionId)) {
    const key = concat(journals, id);
    for (const [offset, { type, body, appendedAtMs }] of entries.entries()) {
      const numbers = lengths(key.length, body.length, first + offset, type, appendedAtMs);
      await add(numbers, key, body);
    }
  }
  for await (const row of reader.iterate({ start: prefixEnd(journals), end })) {
    if (row.key[TABLE_PREFIX_BYTES - 1] !== TABLES.rules) await addRow(row);
  }
  return hash.digest("hex").slice(0, 2 * DIGEST_BYTES);
}

function lengths(...numbers: readonly number[]): Uint8Array {
  const floats = Float64Array.from(numbers);
  return new Uint8Array(floats.buffer);
}
