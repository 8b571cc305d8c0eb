import { WireFormatError } from "#base/byte-reader";
import { decodeRecord } from "#core/records/command-codec";
import { decodeLogEntries } from "#runtime/partition/backup/log-blocks";
import { countImageRows, readImageBlocks } from "#runtime/partition-store/index";
import { backupDamagedError, manifestKey } from "./backup-format.ts";
import { totalPartBytes } from "./parts.ts";
import { type ArchivedPart, readArchivedLogParts, walkArchive } from "./point-reader.ts";
import type { RestorePoint } from "./restore-point.ts";

export interface VerifyProgress {
  readonly bytes: number;
  /** The bytes to verify, as far as known. The total grows while the archived log is read. */
  readonly totalBytes: number;
}

export interface VerifyCounts {
  bytes: number;
  parts: number;
  rows: number;
  records: number;
}

/**
 * Reads everything that a restore of that point would read, and checks it.
 *
 * @throws ServerError `BACKUP_DAMAGED`, `BACKUP_TOO_NEW`, or the store's error
 */
export async function verifyRestorePoint(
  point: RestorePoint,
  onProgress: (progress: VerifyProgress) => void = () => undefined,
): Promise<VerifyCounts> {
  const { store, manifest } = point;
  const counts = { bytes: 0, parts: 0, rows: 0, records: 0 };
  let totalBytes = manifest.summary.bytes - totalPartBytes([manifest.documents]);
  const read = async function* (parts: readonly ArchivedPart[]) {
    for await (const bytes of readArchivedLogParts(store, parts)) {
      counts.parts++;
      counts.bytes += bytes.length;
      onProgress({ bytes: counts.bytes, totalBytes });
      yield bytes;
    }
  };
  const readRecords = async (parts: readonly ArchivedPart[]) => {
    for await (const block of readImageBlocks(read(parts))) {
      for (const { data } of decodeLogEntries(block)) {
        decodeRecord(data);
        counts.records++;
      }
    }
  };
  try {
    for (const { index, image, records } of manifest.partitions) {
      counts.rows += await countImageRows(read(image), index);
      await readRecords(records);
    }
    await walkArchive(point, (records) => {
      totalBytes += totalPartBytes(records.flat());
      return readRecords(records.flat());
    });
  } catch (error) {
    throw error instanceof WireFormatError
      ? backupDamagedError(manifestKey(manifest.id), error.message)
      : error;
  }
  return counts;
}
