/**
 * A partition's metadata row, which every flush writes, and the row of its concurrency rules, which
 * rarely change. Until the cluster has enabled format 4, the rules are stored in the metadata row.
 */
import { requireReadableFormat, type StoredFormat } from "#base/format-version";
import {
  decode,
  encode,
  encodeToSharedChunk,
  field,
  message,
  optional,
  repeated,
  uint,
} from "#base/wire-codec";
import { fieldWithDefault } from "#core/records/model-codec";
import { digestSliceCodec, ruleCodec, rulesCodec } from "#core/records/row-codec";
import type { DigestSlice, PartitionRule } from "#core/state-machine/index";
import type { KeyValueReader, WriteBatch } from "#engine";

/**
 * The table formats that this version writes:
 * - 1: the first format.
 * - 2: runs have numbers, also in the keys of timers.
 * - 3: rules have a separate row.
 * - 4: ended invocations may have their journals in their rows.
 *
 * `formatVersion` is raised with every change of rows, and `minReaderVersion` with changes that an
 * older version would misread.
 */
const STORE_FORMAT: StoredFormat = { formatVersion: 2, minReaderVersion: 2 };
const OWN_RULES: StoredFormat = { formatVersion: 4, minReaderVersion: 4 };
const OWN_RULES_SINCE = 3;
const FIRST_FORMAT_VERSION = 1;

/**
 * This partition's position in a backup cut, which is a consistent point across all partitions; see
 * `src/backup/backups`.
 */
export interface BackupCutPosition {
  readonly number: number;
  /** The last log index before the backup cut. */
  readonly index: number;
}

/** The counters and other metadata of a partition, which every flush writes as one row. */
export interface PartitionMetadata extends StoredFormat {
  readonly appliedIndex: number;
  readonly sequence: number;
  readonly outboxSequence: number;
  readonly rules: readonly PartitionRule[];
  /** Outbox messages up to this sequence have been applied by their receivers. */
  readonly outboxTruncatedTo: number;
  /** The latest due time for which a schedule has made a call; undefined if none has. */
  readonly schedulesCalledUpToMs: number | undefined;
  /**
   * The latest creation time among the invocations that operators have purged; see
   * `InvocationTable.purgedUpToMs`.
   */
  readonly purgedUpToMs?: number | undefined;
  /** The progress of the sweep of timers; see `TimerTable.sweptToMs`. */
  readonly timersSweptToMs?: number | undefined;
  /**
   * The latest backup cut (a consistent point across partitions). Undefined in a cluster that has
   * made no backup.
   */
  readonly cut?: BackupCutPosition | undefined;
  /** The slice that the replicas have compared last. */
  readonly digestSlice?: DigestSlice | undefined;
}

const format = {
  formatVersion: fieldWithDefault(6, uint, FIRST_FORMAT_VERSION),
  minReaderVersion: fieldWithDefault(7, uint, FIRST_FORMAT_VERSION),
};

/** Reads only the format fields of the row, which every version understands. */
const formatCodec = message<StoredFormat>(format);

export const partitionMetadataCodec = message<PartitionMetadata>({
  appliedIndex: field(1, uint),
  sequence: field(2, uint),
  outboxSequence: field(3, uint),
  rules: repeated(4, ruleCodec),
  outboxTruncatedTo: field(5, uint),
  schedulesCalledUpToMs: optional(8, uint),
  cut: optional(9, message<BackupCutPosition>({ number: field(1, uint), index: field(2, uint) })),
  purgedUpToMs: optional(10, uint),
  timersSweptToMs: optional(11, uint),
  digestSlice: optional(12, digestSliceCodec),
  ...format,
});

/**
 * Decodes a partition's metadata row, and raises its format to the one that this version writes.
 * @throws ClusterError `FORMAT_UNSUPPORTED` if only a newer version can read the partition's tables
 */
export function readPartitionMetadata(row: Uint8Array, partitionId: number): PartitionMetadata {
  const { formatVersion } = OWN_RULES;
  const what = `The store of partition ${partitionId}`;
  requireReadableFormat(decode(formatCodec, row), { what, formatVersion });
  const metadata = decode(partitionMetadataCodec, row);
  return { ...metadata, ...(hasOwnRules(metadata) ? OWN_RULES : STORE_FORMAT) };
}

function hasOwnRules({ minReaderVersion }: StoredFormat): boolean {
  return minReaderVersion >= OWN_RULES_SINCE;
}

export interface MetadataKeys {
  readonly facts: Uint8Array;
  readonly rules: Uint8Array;
}

/** Reads and writes the metadata row and the rules row of a partition. */
export class MetadataRows {
  readonly #keys: MetadataKeys;
  /**
   * The concurrency rules as stored in their separate row; undefined while that row does not exist.
   */
  #written: PartitionMetadata["rules"] | undefined;

  constructor(keys: MetadataKeys) {
    this.#keys = keys;
  }

  /**
   * Reads a partition's metadata with its rules, or returns the initial metadata if none is stored.
   * @throws ClusterError `FORMAT_UNSUPPORTED`
   */
  async read(engine: KeyValueReader, partitionId: number): Promise<PartitionMetadata> {
    const row = await engine.get(this.#keys.facts);
    if (row === undefined) return INITIAL_METADATA;
    const metadata = readPartitionMetadata(row, partitionId);
    if (!hasOwnRules(metadata)) return metadata;
    const rules = await engine.get(this.#keys.rules);
    this.#written = rules === undefined ? [] : decode(rulesCodec, rules).rules;
    return { ...metadata, rules: this.#written };
  }

  /**
   * Adds the metadata row to the batch, and the row of concurrency rules if they changed.
   * @param mayOwn whether the rules may get a separate row; once they have one, they keep it
   */
  write(batch: WriteBatch, metadata: PartitionMetadata, mayOwn: boolean): void {
    if (!mayOwn && this.#written === undefined) {
      batch.put(this.#keys.facts, encodeToSharedChunk(partitionMetadataCodec, metadata));
      return;
    }
    const { rules } = metadata;
    if (rules !== this.#written)
      batch.put(this.#keys.rules, encodeToSharedChunk(rulesCodec, { rules }));
    this.#written = rules;
    batch.put(
      this.#keys.facts,
      encodeToSharedChunk(partitionMetadataCodec, { ...metadata, rules: [], ...OWN_RULES }),
    );
  }
}

/**
 * Converts a metadata row to the format with separate rules. Also returns the rules row, if the
 * rules were inline.
 */
export function withSeparateRules(row: Uint8Array): readonly Uint8Array[] {
  const metadata = decode(partitionMetadataCodec, row);
  if (hasOwnRules(metadata)) return [encode(partitionMetadataCodec, { ...metadata, ...OWN_RULES })];
  const { rules } = metadata;
  return [
    encode(partitionMetadataCodec, { ...metadata, rules: [], ...OWN_RULES }),
    encode(rulesCodec, { rules }),
  ];
}

/** Converts a metadata row to the format with the rules inline. */
export function withInlineRules(row: Uint8Array, ownRow: Uint8Array | undefined): Uint8Array {
  const metadata = decode(partitionMetadataCodec, row);
  const { formatVersion, minReaderVersion } = metadata;
  const isKnown = formatVersion === minReaderVersion && formatVersion <= OWN_RULES.formatVersion;
  // Leave a damaged row unchanged, so that it does not look intact.
  if (ownRow === undefined || !hasOwnRules(metadata) || !isKnown) return row;
  const { rules } = decode(rulesCodec, ownRow);
  return encode(partitionMetadataCodec, { ...metadata, rules, ...STORE_FORMAT });
}

/** The metadata of a partition that has applied nothing. */
export const INITIAL_METADATA: PartitionMetadata = {
  appliedIndex: 0,
  sequence: 0,
  outboxSequence: 0,
  rules: [],
  outboxTruncatedTo: 0,
  schedulesCalledUpToMs: undefined,
  ...STORE_FORMAT,
};
