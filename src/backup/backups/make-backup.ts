import { forEachLimited } from "#async/for-each-limited";
import { decodeJson, encodeJson } from "#base/json-bytes";
import {
  type ArchivePosition,
  type BackupManifest,
  type BackupPart,
  type CatalogEntry,
  encodeBackupFile,
  isoTime,
  manifestKey,
  partsPrefix,
  prefixOfPart,
} from "./backup-format.ts";
import type { BackupNodeContext } from "./backup-host.ts";
import { findManifest } from "./catalog.ts";
import type { ConsistentCutMaker } from "./cutter.ts";
import { SAVE_IMAGE_SERVICE, type SaveImageRequest, TAKE_IMAGE_RPC } from "./partition-work.ts";
import { partObjectKeys, totalPartBytes, writePart } from "./parts.ts";
import { saveLogRecordsToStore } from "./save-records.ts";

export interface MakeBackupOptions {
  readonly id: number;
  readonly name: string;
  /** The id of the previous backup, whose unchanged parts this incremental backup reuses. */
  readonly parentId: number | undefined;
  /** The position of the log archive's next segment, taken before the backup started. */
  readonly log: ArchivePosition | undefined;
  readonly cutter: ConsistentCutMaker;
  /** Set if the backup is made only because the log archive has a gap. */
  readonly isRepair: true | undefined;
  readonly signal: AbortSignal;
  /** Saves `keys.json`, and resolves with whether the cluster has any documents for that file. */
  saveKeys(): Promise<boolean>;
  onPartition(bytes: number): void;
}

const INLINE_BYTES = 1024;
const LISTINGS_AT_ONCE = 8;

/**
 * Writes the parts and the manifest of a backup. The caller adds it to the catalog.
 *
 * First each leader takes a snapshot of its partition, and keeps applying records. A consistent cut
 * follows immediately, so that few log records lie between the snapshots and the cut. Only then are
 * the snapshots uploaded.
 */
export async function makeBackup(
  host: BackupNodeContext,
  order: MakeBackupOptions,
): Promise<CatalogEntry> {
  const { store, clock, cluster } = host;
  const { id, name, log, parentId, isRepair } = order;
  const startMs = clock.monotonicMs();
  const ids = host.partitions.allPartitionIds;
  const parent =
    parentId === undefined ? undefined : await findManifest(store, manifestKey(parentId));
  const images = await Promise.all(
    ids.map((partitionId) => TAKE_IMAGE_RPC.ask(host, partitionId, id)),
  );
  const { cut, documents } = await order.cutter.make();
  const partitions = await Promise.all(
    images.map(async ({ index, term }, partitionId) => {
      const range = { after: index, upTo: cut.indexes[partitionId] ?? 0, isFollowed: false };
      const partOptions = { prefix: partsPrefix(partitionId, id), inlineBytesMax: INLINE_BYTES };
      const records = await saveLogRecordsToStore(
        host,
        { partitionId, term },
        { ...range, ...partOptions },
      );
      if ("reason" in records) throw new Error(`An image cannot be completed: ${records.reason}`);
      return { index, image: [] as BackupPart[], records };
    }),
  );
  // Nodes work in parallel, and each writes one partition image at a time.
  await Promise.all(
    [...Map.groupBy(ids, (partitionId) => images[partitionId]?.nodeId ?? 0)].map(
      async ([nodeId, own]) => {
        for (const partitionId of own) {
          const partition = partitions[partitionId] as BackupManifest["partitions"][number];
          const known = await stored(host, parent?.partitions[partitionId]?.image);
          const request: SaveImageRequest = { id, partitionId, index: partition.index, known };
          const target = { nodeId, service: SAVE_IMAGE_SERVICE };
          const { signal } = order;
          const answer = await cluster.calls.call(target, encodeJson(request), { signal });
          partition.image = decodeJson<BackupPart[]>(answer);
          order.onPartition(totalPartBytes(partition.image));
        }
      },
    ),
  );
  await forEachLimited(partitions.entries(), LISTINGS_AT_ONCE, async ([id, { image, records }]) => {
    const parts = [...image, ...records];
    if ((await stored(host, parts)).length === partObjectKeys(parts).length) return;
    throw new Error(
      `What node ${images[id]?.nodeId} has written is not in ${store.location} as this node sees ` +
        "it. All nodes need the same backup.destination, and a folder has to be shared",
    );
  });
  const partOptions = { store, prefix: partsPrefix("documents", id), inlineBytesMax: INLINE_BYTES };
  const contents = { cut, partitions, documents: await writePart(partOptions, documents.bytes) };
  const hasKeys = await order.saveKeys();
  const parts = manifestPartsOf(contents);
  const before = new Set(parent && partObjectKeys(manifestPartsOf(parent)));
  const summary = {
    name,
    time: isoTime(cut.timeMs),
    durationMs: Math.round(clock.monotonicMs() - startMs),
    bytes: totalPartBytes(parts),
    writtenBytes: totalPartBytes(parts.filter((part) => !("key" in part && before.has(part.key)))),
    partitionCount: ids.length,
    build: host.build,
    format: cluster.format,
  };
  const entry = { id, summary, log, isRepair };
  const manifest: BackupManifest = { ...entry, ...host.origin, hasKeys, ...contents };
  await store.put(manifestKey(id), encodeBackupFile(manifest));
  return entry;
}

export function manifestPartsOf({
  partitions,
  documents,
}: Pick<BackupManifest, "partitions" | "documents">) {
  return [...partitions.flatMap(({ image, records }) => [...image, ...records]), documents];
}

/** Returns the parts that exist as objects in the store, with the right size. */
async function stored(
  { store }: BackupNodeContext,
  parts: readonly BackupPart[] = [],
): Promise<BackupPart[]> {
  const sizes = new Map<string, number>();
  // List the parts of each backup separately, since all backups together may have more parts than
  // one listing can return.
  await forEachLimited(
    new Set(partObjectKeys(parts).map(prefixOfPart)),
    LISTINGS_AT_ONCE,
    async (prefix) => {
      for (const { key, bytes } of await store.list(prefix)) sizes.set(key, bytes);
    },
  );
  return parts.filter((part) => "key" in part && sizes.get(part.key) === part.bytes);
}
