import type { KeyValueReader } from "#engine";
import {
  concat,
  partitionRange,
  prefixEnd,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
} from "../keys.ts";
import { withInlineRules } from "../metadata/partition-metadata.ts";
import { readJournals, statusInRow } from "../rows/ended-rows.ts";
import { RowHash } from "./row-hash.ts";

/**
 * Digest of all tables of a partition, as hex: equal for replicas that have applied the same log,
 * however their rows were flushed.
 *
 * @param reader a snapshot of the engine at the index in question
 * @param pause  called after every few hundred rows with the bytes so far, so that live work is
 *   not held up
 */
export async function partitionDigest(
  reader: KeyValueReader,
  partitionId: number,
  pause: (bytes: number) => Promise<void>,
): Promise<string> {
  const hash = new RowHash();
  const { start, end } = partitionRange(partitionId);
  const journals = tablePrefix(partitionId, TABLES.journal);
  const rulesKey = tablePrefix(partitionId, TABLES.rules);

  for await (const { key, value } of reader.iterate({ start, end: journals })) {
    // Hash the concurrency rules as if they were in the metadata row: replicas move them to a
    // separate row at different times, and older versions never do.
    const isMetadata = key[TABLE_PREFIX_BYTES - 1] === TABLES.facts;
    const shown = isMetadata
      ? withInlineRules(value, await reader.get(rulesKey))
      : statusInRow(value);
    hash.add(key, shown);
    if (hash.endsStep()) await pause(hash.bytes);
  }
  // Hash entry by entry, since the way entries are grouped into rows depends on the timing of
  // flushes.
  for await (const { id, first, entries } of readJournals(reader, partitionId)) {
    const key = concat(journals, id);
    for (const [offset, { type, body, appendedAtMs }] of entries.entries()) {
      hash.add(key, body, first + offset, type, appendedAtMs);
      if (hash.endsStep()) await pause(hash.bytes);
    }
  }
  for await (const { key, value } of reader.iterate({ start: prefixEnd(journals), end })) {
    if (key[TABLE_PREFIX_BYTES - 1] === TABLES.rules) continue;
    hash.add(key, value);
    if (hash.endsStep()) await pause(hash.bytes);
  }
  return hash.digest();
}
