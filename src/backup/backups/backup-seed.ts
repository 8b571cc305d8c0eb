import { assertPresent } from "#base/assert";
import { encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import type { ClusterSeedData } from "#cluster";
import { RESTORED_BACKUP_DOCUMENT, type RestoredBackup } from "#core/api-types/backups";
import { baseImageHeaderBlock } from "#runtime/partition/backup/restore-image";
import { isoTime } from "./backup-format.ts";
import { PartSpool } from "./part-spool.ts";
import { readParts } from "./parts.ts";
import { readArchivedLogParts, walkArchive } from "./point-reader.ts";
import type { RestorePoint } from "./restore-point.ts";

export interface BackupSeedOptions {
  /**
   * A temporary folder to which the list of log archive parts spills during a restore. It is
   * created only if the list is too large for memory.
   */
  readonly spoolFolder: string;
  readonly addedDocuments: ClusterSeedData["documents"];
  readonly logger: Logger;
}

/**
 * Returns the initial data of a cluster that is restored from a backup: each partition's image, and
 * its log records up to the restore point. Nothing is read until the first partition's chunks are
 * requested, so a node that joins a restored cluster reads nothing.
 */
export function clusterSeedFromBackup(
  point: RestorePoint,
  options: BackupSeedOptions,
): ClusterSeedData {
  const { store, manifest, target, timeMs } = point;
  const { indexes, terms } = target?.cut ?? manifest.cut;
  const { name, partitionCount } = manifest.summary;
  const restored: RestoredBackup = { location: store.location, name, time: isoTime(timeMs) };
  const report = { name: RESTORED_BACKUP_DOCUMENT, contents: encodeJson(restored) };
  const spool = new PartSpool(options.spoolFolder);
  let walking: Promise<ClusterSeedData["documents"]> | undefined;
  let documents: ClusterSeedData["documents"] | undefined;
  return {
    origin: manifest.clusterFingerprint,
    formerOrigin: point.formerOrigin,
    partitionCount,
    get documents() {
      const read = assertPresent(documents, "documents are asked for after the images");
      return [...read, report, ...options.addedDocuments];
    },
    partitions: manifest.partitions.map(({ index, image, records }, partitionId) => ({
      partitionId,
      index: indexes[partitionId] ?? 0,
      term: terms[partitionId] ?? 0,
      async *chunks() {
        if (walking === undefined) options.logger.info("Restoring a backup", { ...restored });
        walking ??= walkArchive(point, (parts) => spool.add(parts));
        documents = await walking;
        yield baseImageHeaderBlock(index);
        yield* readParts(store, [...image, ...records]);
        yield* readArchivedLogParts(store, spool.take(partitionId));
        options.logger.info("Read a partition", { partition: partitionId, partitionCount });
      },
    })),
  };
}
