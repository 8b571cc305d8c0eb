/** The format of a cluster's backup folder: the keys of its objects, and their JSON schemas. */
import { createHash } from "node:crypto";
import { z } from "zod";
import type { MetadataDocument } from "#cluster";
import { hasCode, ServerError } from "#core/errors/index";
import type { ObjectStore } from "#platform/object-store/object-store";

/** The folder of a destination in which each cluster has a subfolder, named by its fingerprint. */
export const CLUSTERS_FOLDER = "backups";
export const CATALOG_KEY = "catalog.json";
export const KEYS_FILE_KEY = "keys.json";
export const OWNER_FILE_KEY = "owner.json";
export const MANIFESTS_FOLDER = "manifests";
export const PARTS_FOLDER = "parts";
export const LOG_FOLDER = "log";

const VERSION = 1;
const FILE_BYTES_MAX = 256 * 1024 * 1024;
/**
 * The number of log archive segments per folder. It keeps listings short: a folder is always listed
 * whole, and each segment may have objects for every partition.
 */
const SEGMENTS_PER_FOLDER = 100;

const count = z.number().int().nonnegative();

/** A piece of data: either a reference to an object with its checksum, or a few bytes inline. */
const part = z.union([
  z.object({ key: z.string(), bytes: count, sha256: z.string() }),
  z.object({ base64: z.string() }),
]);

/**
 * A consistent cut: a log index for each partition, such that nothing before the cut depends on
 * anything after it.
 */
const cut = z.object({
  number: count,
  timeMs: count,
  indexes: z.array(count),
  /**
   * The Raft term of the leader that reported each index. It tells which log history the index
   * belongs to.
   */
  terms: z.array(count),
});

/** A position in the log archive, such as the segment at which it continues after a backup. */
const archivePosition = z.object({ chain: count, segment: count });

const entry = z.object({
  /** Increases with each backup. */
  id: count,
  summary: z.object({
    name: z.string(),
    time: z.iso.datetime(),
    durationMs: count,
    bytes: count,
    writtenBytes: count,
    partitionCount: count,
    build: z.string(),
    format: count,
  }),
  log: archivePosition.optional(),
  /**
   * Set if the backup was made because the archive had a gap. It does not count for `keep-last`.
   */
  isRepair: z.literal(true).optional(),
});

const origin = { clusterName: z.string(), clusterFingerprint: z.string() };

export const manifestSchema = entry.extend({
  ...origin,
  cut,
  /** True if a restore needs `keys.json`. */
  hasKeys: z.boolean(),
  documents: part,
  /**
   * For each partition, its image (a snapshot of its state), and the log records from the image's
   * index up to the backup's cut.
   */
  partitions: z.array(z.object({ index: count, image: z.array(part), records: z.array(part) })),
});

export const catalogSchema = z.object({
  ...origin,
  lastId: count,
  /** The completed backups, oldest first. */
  backups: z.array(entry),
  /** The backup in progress. Only this backup may be added next. */
  running: z
    .object({
      id: count,
      name: z.string(),
      isFull: z.boolean(),
      isRepair: z.literal(true).optional(),
    })
    .optional(),
  /** The last gap in the log archive. Cleared when an operator requests a backup. */
  gap: z.object({ time: z.string(), reason: z.string() }).optional(),
  failure: z.object({ name: z.string(), time: z.string(), reason: z.string() }).optional(),
  /** Ids of removed or abandoned backups whose objects may still be in the store. */
  removing: z.array(count),
});

export const segmentSchema = z.object({
  format: count,
  hasKeys: z.boolean(),
  /**
   * For each partition, the log index after which the segment's records start. The records end at
   * the segment's last cut.
   */
  after: z.array(count),
  /**
   * The consistent cuts in this segment. A cut includes the cluster's metadata documents only if
   * they changed since the previous cut.
   */
  cuts: z.array(cut.extend({ documents: part.optional() })).min(1),
  records: z.array(z.array(part)),
});

export const documentsSchema = z.array(z.object({ name: z.string(), base64: z.string() }));

/**
 * Names the cluster that writes to a folder: the cluster that the folder is named after, or its
 * successor.
 */
export const folderOwnerSchema = z.object({
  clusterFingerprint: z.string(),
  /**
   * A random ownership token. The owner replaces it regularly, so that a clone of the owning
   * cluster soon has an outdated token.
   */
  token: z.string(),
  /** The fingerprint of the cluster from which the owner was restored. */
  restoredFrom: z.string().optional(),
});

export type FolderOwner = z.infer<typeof folderOwnerSchema>;
export type BackupPart = z.infer<typeof part>;
export type ConsistentCut = z.infer<typeof cut>;
export type ArchivePosition = z.infer<typeof archivePosition>;
export type CatalogEntry = z.infer<typeof entry>;
export type BackupManifest = z.infer<typeof manifestSchema>;
export type BackupCatalog = z.infer<typeof catalogSchema>;
export type ArchiveSegment = z.infer<typeof segmentSchema>;
export type BackupOrigin = Pick<BackupCatalog, keyof typeof origin>;

export function manifestKey(id: number): string {
  return `${MANIFESTS_FOLDER}/${id}.json`;
}

/** Returns the key prefix of the parts that one backup has written for a partition. */
export function partsPrefix(partitionId: number | string, id: number): string {
  return `${PARTS_FOLDER}/${partitionId}/${id}-`;
}

/** Returns the prefix of a backup part's object key, in the form that `partsPrefix` builds. */
export function prefixOfPart(key: string): string {
  return key.slice(0, key.lastIndexOf("-") + 1);
}

/** Returns the key prefix of a segment and its parts. Keys sort in the order of the segments. */
export function segmentPrefix({ chain, segment }: ArchivePosition): string {
  const first = segment - (segment % SEGMENTS_PER_FOLDER);
  const padded = (number: number) => `${number}`.padStart(10, "0");
  return `${LOG_FOLDER}/${chain}/${padded(first)}/${padded(segment)}`;
}

export function segmentKey(position: ArchivePosition): string {
  return `${segmentPrefix(position)}.json`;
}

/** Number of the segment that an object in the log folder belongs to. */
export function segmentNumberOfKey(key: string): number {
  return Number.parseInt(key.slice(key.lastIndexOf("/") + 1), 10);
}

export function documentToBase64({ name, contents }: MetadataDocument) {
  return { name, base64: Buffer.from(contents).toString("base64") };
}

export function documentFromBase64({ name, base64 }: z.infer<typeof documentsSchema>[number]) {
  return { name, contents: Buffer.from(base64, "base64") };
}

export function sha256Of(bytes: Uint8Array | string): string {
  return createHash("sha256").update(bytes).digest("hex");
}

const FILE = /^\{"version":(\d+),"sha256":"([0-9a-f]{64})","contents":(.*)\}\s*$/s;

/** Encodes contents as JSON, in an envelope with a version and a checksum. */
export function encodeBackupFile(contents: unknown): Uint8Array {
  const json = JSON.stringify(contents);
  return Buffer.from(`{"version":${VERSION},"sha256":"${sha256Of(json)}","contents":${json}}\n`);
}

/**
 * Decodes a backup file, after checking its version, checksum and schema.
 * @throws ServerError `BACKUP_DAMAGED`, `BACKUP_TOO_NEW`
 */
export function decodeBackupFile<T>(bytes: Uint8Array, key: string, schema: z.ZodType<T>): T {
  const [, version, sha256, json = ""] = FILE.exec(new TextDecoder().decode(bytes)) ?? [];
  if (Number(version) > VERSION) throw backupTooNewError(key);
  if (sha256 !== sha256Of(json)) throw backupDamagedError(key, "its checksum is wrong");
  const { data } = schema.safeParse(JSON.parse(json));
  if (data === undefined) throw backupDamagedError(key, "it is another kind of file");
  return data;
}

/** Reads an object, and treats it as damaged if it exceeds `bytesMax`. */
export async function getBackupObject(store: ObjectStore, key: string, bytesMax = FILE_BYTES_MAX) {
  try {
    return await store.get(key, bytesMax);
  } catch (error) {
    throw hasCode(error, "SNAPSHOT_DAMAGED") ? backupDamagedError(key, "it is too large") : error;
  }
}

/** Reads and decodes a file. A missing file counts as damaged. */
export async function readBackupFile<T>(
  store: ObjectStore,
  key: string,
  schema: z.ZodType<T>,
): Promise<T> {
  const object = await getBackupObject(store, key);
  if (object === undefined) throw backupDamagedError(key, "it is missing");
  return decodeBackupFile(object.bytes, key, schema);
}

export function backupDamagedError(key: string, reason: string): ServerError {
  const message = `"${key}" cannot be used: ${reason}`;
  return new ServerError("BACKUP_DAMAGED", message, { details: { key } });
}

export function backupTooNewError(key: string): ServerError {
  const message = `A later version of Stet has written "${key}"`;
  return new ServerError("BACKUP_TOO_NEW", message, { details: { key } });
}

export function isoTime(timeMs: number): string {
  return new Date(timeMs).toISOString();
}
