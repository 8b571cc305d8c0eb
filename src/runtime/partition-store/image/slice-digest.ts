import { decode } from "#base/wire-codec";
import type { JournalEntry } from "#core/model/index";
import { journalChunkCodec } from "#core/records/row-codec";
import type { DigestSlice } from "#core/state-machine/index";
import type { KeyValueReader, KeyValueRow } from "#engine";
import {
  concat,
  numberOfInvocationKey,
  partitionRange,
  prefixEnd,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
} from "../keys.ts";
import { withInlineRules } from "../metadata/partition-metadata.ts";
import { journalEntriesInRow, statusInRow } from "../rows/ended-rows.ts";
import { RowHash } from "./row-hash.ts";

/** The digest of a slice of a partition. */
export interface SliceDigest {
  readonly digest: string;
  /** The position at which the next slice begins; undefined after the last row. */
  readonly next: Uint8Array | undefined;
  /** The size of what was hashed, with a fixed amount for each row. */
  readonly bytes: number;
}

/** A position is a key without its partition. */
const PARTITION_BYTES = TABLE_PREFIX_BYTES - 1;
const ID_END = TABLE_PREFIX_BYTES + 24;

/**
 * Hashes a partition's rows from a position until `bytesMax` are reached. Replicas that have
 * applied the same log get the same digest and the same end, however their rows were flushed. A
 * slice ends only between invocations, so a long journal makes it larger.
 *
 * @param reader a snapshot of the engine at the index in question
 * @param pause  called after every few hundred rows, so that live work is not held up
 */
export async function sliceDigest(
  reader: KeyValueReader,
  partitionId: number,
  { from, bytesMax }: Pick<DigestSlice, "from" | "bytesMax">,
  pause: () => Promise<void>,
): Promise<SliceDigest> {
  const hash = new RowHash();
  const whole = partitionRange(partitionId);
  const invocations = tablePrefix(partitionId, TABLES.invocation);
  const first = concat(invocations.subarray(0, PARTITION_BYTES), from);
  const later = (key: Uint8Array) => (Buffer.compare(key, first) > 0 ? key : first);
  const endAt = (key?: Uint8Array): SliceDigest => {
    const next = key && Uint8Array.from(key.subarray(PARTITION_BYTES));
    return { digest: hash.digest(), next, bytes: hash.bytes };
  };

  for await (const { key, value } of reader.iterate({
    start: later(whole.start),
    end: invocations,
  })) {
    // Replicas move the rules out of the metadata row at different times.
    hash.add(key, withInlineRules(value, await reader.get(tablePrefix(partitionId, TABLES.rules))));
  }
  let last: Uint8Array | undefined;
  for await (const part of readInvocationParts(reader, partitionId, later(invocations))) {
    const { key, status, entries } = part;
    const isNew = last === undefined || Buffer.compare(key, last) !== 0;
    if (isNew && hash.bytes >= bytesMax) return endAt(key);
    last = key;
    if (status !== undefined) hash.add(key, status);
    for (const [offset, { type, body, appendedAtMs }] of entries.entries()) {
      hash.add(key, body, part.first + offset, type, appendedAtMs);
    }
    if (hash.endsStep()) await pause();
  }
  const start = later(prefixEnd(tablePrefix(partitionId, TABLES.journal)));
  for await (const { key, value } of reader.iterate({ start, end: whole.end })) {
    if (key[PARTITION_BYTES] === TABLES.rules) continue;
    if (hash.bytes >= bytesMax) return endAt(key);
    hash.add(key, value);
    if (hash.endsStep()) await pause();
  }
  return endAt();
}

/** An invocation's status with the entries in its row, or a row of its journal. */
interface InvocationPart {
  /** The key of the invocation's row. */
  readonly key: Uint8Array;
  readonly status?: Uint8Array;
  readonly first: number;
  readonly entries: readonly JournalEntry[];
}

/**
 * Merges the tables of invocations and journals by id, since the timing of flushes decides which of
 * them holds an entry.
 */
async function* readInvocationParts(
  reader: KeyValueReader,
  partitionId: number,
  start: Uint8Array,
): AsyncIterable<InvocationPart> {
  const invocations = tablePrefix(partitionId, TABLES.invocation);
  const journals = tablePrefix(partitionId, TABLES.journal);
  const end = prefixEnd(invocations);
  if (Buffer.compare(start, end) >= 0) return;
  const range = {
    start: concat(journals, start.subarray(TABLE_PREFIX_BYTES)),
    end: prefixEnd(journals),
  };
  const rows = reader.iterate(range)[Symbol.asyncIterator]();
  const partOf = ({ key, value }: KeyValueRow): InvocationPart => ({
    key: concat(invocations, key.subarray(TABLE_PREFIX_BYTES, ID_END)),
    first: numberOfInvocationKey(key),
    entries: decode(journalChunkCodec, value).entries,
  });
  const nextRun = async () => {
    const row = await rows.next();
    return row.done === true ? undefined : partOf(row.value);
  };
  try {
    let run = await nextRun();
    for await (const { key, value } of reader.iterate({ start, end })) {
      for (; run !== undefined && Buffer.compare(run.key, key) < 0; run = await nextRun()) {
        yield run;
      }
      yield { key, status: statusInRow(value), first: 0, entries: journalEntriesInRow(value) };
    }
    for (; run !== undefined; run = await nextRun()) yield run;
  } finally {
    // Close the engine's iterator even if the caller stops early.
    await rows.return?.();
  }
}
