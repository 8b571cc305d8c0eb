/** Reads the archived records and the documents of a restore point. */
import { decodeJson } from "#base/json-bytes";
import type { ClusterSeedData } from "#cluster";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  type ArchiveSegment,
  type BackupPart,
  backupDamagedError,
  type ConsistentCut,
  documentFromBase64,
  documentsSchema,
  getBackupObject,
  KEYS_FILE_KEY,
  readBackupFile,
  segmentKey,
} from "./backup-format.ts";
import { type CutMark, recordsContinueFromCut } from "./cut-marks.ts";
import { addReadableTimeToError, readSegment } from "./log-chain.ts";
import { mergeRestoredDocuments } from "./newest-documents.ts";
import { mapConcurrentlyInOrder, readPart } from "./parts.ts";
import type { RestorePoint } from "./restore-point.ts";

const SEGMENTS_AT_ONCE = 16;
const PARTS_AT_ONCE = 4;

/**
 * The consistent cut at which an archive segment begins. The segment's log records have to continue
 * from it.
 */
interface Joint extends CutMark {
  readonly key: string;
  readonly timeMs: number;
}

/**
 * A piece of a partition's archived log. The first piece in each segment has `joint`, the cut from
 * which its records must continue.
 */
export type ArchivedPart = BackupPart & { readonly joint?: Joint };

/**
 * Walks the archive from the backup to the wanted cut, and checks that it has no gap.
 *
 * @param onRecords gets the next parts of each partition, segment by segment
 * @returns the documents of the cluster at that cut
 */
export async function walkArchive(
  { store, manifest, target }: RestorePoint,
  onRecords: (records: readonly (readonly ArchivedPart[])[]) => Promise<void>,
): Promise<ClusterSeedData["documents"]> {
  let { documents, hasKeys, cut: reached } = manifest;
  const first = manifest.log?.segment ?? 0;
  const positions = Array.from({ length: target ? target.segment - first + 1 : 0 }, (_, offset) => {
    return { chain: target?.chain ?? 0, segment: first + offset };
  });
  const segments = mapConcurrentlyInOrder(positions, SEGMENTS_AT_ONCE, async (position) => {
    return { place: position, segment: await readSegment(store, position) };
  });
  try {
    for await (const { place: position, segment } of segments) {
      const last = segment.cuts.at(-1) as ConsistentCut;
      if (last.number <= reached.number) continue;
      if (segment.after.some((after, id) => after > (reached.indexes[id] ?? 0))) {
        throw backupDamagedError(segmentKey(position), "records before it are missing");
      }
      for (const cut of segment.cuts) {
        const counts = cut.number > reached.number && cut.number <= (target?.cut.number ?? 0);
        if (counts) documents = cut.documents ?? documents;
      }
      await onRecords(withJoints(segment, reached, segmentKey(position)));
      hasKeys ||= segment.hasKeys;
      reached = last;
    }
  } catch (error) {
    throw addReadableTimeToError(error, reached.timeMs);
  }
  const listed = documentsSchema.parse(decodeJson(await readPart(store, documents)));
  // Use `keys.json` if it exists, even if the cluster got its encryption keys or access tokens only
  // after the restore point.
  const isProtected = hasKeys || (await getBackupObject(store, KEYS_FILE_KEY)) !== undefined;
  const keys = isProtected ? await readBackupFile(store, KEYS_FILE_KEY, documentsSchema) : [];
  return mergeRestoredDocuments(listed.map(documentFromBase64), keys.map(documentFromBase64));
}

/**
 * Reads the archived log parts that `walkArchive` has listed for a partition, in order.
 * @throws ServerError `BACKUP_DAMAGED` if a segment does not continue the log history of the
 *   segment before it
 */
export async function* readArchivedLogParts(
  store: ObjectStore,
  parts: Iterable<ArchivedPart> | AsyncIterable<ArchivedPart>,
): AsyncGenerator<Uint8Array> {
  const read = async (part: ArchivedPart) => [part.joint, await readPart(store, part)] as const;
  let open: Joint | undefined;
  for await (const [joint, bytes] of mapConcurrentlyInOrder(parts, PARTS_AT_ONCE, read)) {
    if (open !== undefined && joint !== undefined) throw spliced(open);
    open ??= joint;
    const continues = open && (await recordsContinueFromCut(open, bytes));
    if (open !== undefined && continues === false) throw spliced(open);
    if (continues === true) open = undefined;
    yield bytes;
  }
  if (open !== undefined) throw spliced(open);
}

function withJoints(
  { records }: ArchiveSegment,
  before: ConsistentCut,
  key: string,
): ArchivedPart[][] {
  const { number, timeMs, indexes } = before;
  return records.map(([first = { base64: "" }, ...others], partitionId) => {
    const joint = { number, index: indexes[partitionId] ?? 0, key, timeMs };
    return [{ ...first, joint }, ...others];
  });
}

function spliced({ key, timeMs }: Joint): unknown {
  const reason =
    "its records do not continue those before it. A copy of the cluster, or a node with an older " +
    "disk, has written to this archive";
  return addReadableTimeToError(backupDamagedError(key, reason), timeMs);
}
