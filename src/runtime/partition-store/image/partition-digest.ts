import { createHash } from "node:crypto";
import { ByteWriter } from "#base/byte-writer";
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

/** The digest yields to other work (calls `pause`) after this many rows. */
const ROWS_PER_STEP = 256;
const DIGEST_BYTES = 16;
const GATHERED_BYTES = 32 * 1024;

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
  const hash = new RowHash();
  let count = 0;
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
    if (++count % ROWS_PER_STEP === 0) await pause();
  }
  // Hash entry by entry, since the way entries are grouped into rows depends on the timing of
  // flushes.
  for await (const { id, first, entries } of readJournals(reader, partitionId)) {
    const key = concat(journals, id);
    for (const [offset, { type, body, appendedAtMs }] of entries.entries()) {
      hash.add(key, body, first + offset, type, appendedAtMs);
      if (++count % ROWS_PER_STEP === 0) await pause();
    }
  }
  for await (const { key, value } of reader.iterate({ start: prefixEnd(journals), end })) {
    if (key[TABLE_PREFIX_BYTES - 1] === TABLES.rules) continue;
    hash.add(key, value);
    if (++count % ROWS_PER_STEP === 0) await pause();
  }
  return hash.digest().slice(0, 2 * DIGEST_BYTES);
}

/**
 * Buffers rows for SHA-256, since the overhead of an update exceeds the cost of hashing a typical
 * row.
 */
class RowHash {
  readonly #hash = createHash("sha256");
  readonly #gathered = new ByteWriter(2 * GATHERED_BYTES);
  readonly #number = new Float64Array(1);
  readonly #numberBytes = new Uint8Array(this.#number.buffer);

  add(key: Uint8Array, value: Uint8Array, ...numbers: readonly number[]): void {
    this.#addNumber(key.length);
    this.#addNumber(value.length);
    for (const number of numbers) this.#addNumber(number);
    const gathered = this.#gathered;
    gathered.writeRaw(key);
    if (gathered.length + value.length < GATHERED_BYTES) gathered.writeRaw(value);
    else {
      this.#hash.update(gathered.written).update(value);
      gathered.cutTo(0);
    }
  }

  digest(): string {
    return this.#hash.update(this.#gathered.written).digest("hex");
  }

  #addNumber(number: number): void {
    this.#number[0] = number;
    this.#gathered.writeRaw(this.#numberBytes);
  }
}
