/** The objects in the folder of a cluster: their keys, and their JSON. */
import { createHash } from "node:crypto";
import { z } from "zod";
import type { MetadataDocument } from "#cluster";
import { hasCode, ServerError } from "#core/errors/index";
import type { ObjectStore } from "#platform/object-store/object-store";

/** Below a destination; each cluster has a folder in it, named by its fingerprint. */
export const CLUSTERS_FOLDER = "backups";
export const CATALOG_KEY = "catalog.json";
export const KEYS_KEY = "keys.json";
export const OWNER_KEY = "owner.json";
export const MANIFESTS_FOLDER = "manifests";
export const PARTS_FOLDER = "parts";
export const LOG_FOLDER = "log";

const VERSION = 1;
const FILE_BYTES_MAX = 256 * 1024 * 1024;
/** A folder is listed whole, and each partition may add objects to each of its segments. */
const SEGMENTS_PER_FOLDER = 100;

const count = z.number().int().nonnegative();

/** Bytes: an object with its checksum, or so few that they stand in the file that names them. */
const part = z.union([
  z.object({ key: z.string(), bytes: count, sha256: z.string() }),
  z.object({ base64: z.string() }),
]);

/** A place in the log of each partition, such that nothing before depends on anything after. */
const cut = z.object({
  number: count,
  timeMs: count,
  indexes: z.array(count),
  /** Terms of the leaders that have answered; they tell the history that an index belongs to. */
  terms: z.array(count),
});

/** Where the archived log goes on after a backup. */
const logPlace = z.object({ chain: count, segment: count });

const entry = z.object({
  /** Grows from backup to backup. */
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
  log: logPlace.optional(),
  /** It was made since the archive had a gap, and does not count for `keep-last`. */
  isRepair: z.literal(true).optional(),
});

const origin = { clusterName: z.string(), clusterFingerprint: z.string() };

export const manifestSchema = entry.extend({
  ...origin,
  cut,
  /** A restore needs `keys.json`. */
  hasKeys: z.boolean(),
  documents: part,
  /** For each partition an image, and the records from its index to the cut. */
  partitions: z.array(z.object({ index: count, image: z.array(part), records: z.array(part) })),
});

export const catalogSchema = z.object({
  ...origin,
  lastId: count,
  /** Oldest first. */
  backups: z.array(entry),
  /** The only backup that may be added next. */
  running: z
    .object({
      id: count,
      name: z.string(),
      isFull: z.boolean(),
      isRepair: z.literal(true).optional(),
    })
    .optional(),
  /** The last gap in the archive, until an operator has asked for a backup. */
  gap: z.object({ time: z.string(), reason: z.string() }).optional(),
  failure: z.object({ name: z.string(), time: z.string(), reason: z.string() }).optional(),
  /** Backups that were removed or given up, whose objects may still be there. */
  removing: z.array(count),
});

export const segmentSchema = z.object({
  format: count,
  hasKeys: z.boolean(),
  /** Of each partition: its records are those from behind this index to the last cut. */
  after: z.array(count),
  /** A cut has documents if they differ from those of the cut before it. */
  cuts: z.array(cut.extend({ documents: part.optional() })).min(1),
  records: z.array(z.array(part)),
});

export const documentsSchema = z.array(z.object({ name: z.string(), base64: z.string() }));

/** The cluster that writes to a folder: the one that it is named after, or its successor. */
export const ownerSchema = z.object({
  clusterFingerprint: z.string(),
  /** Changes regularly. A copy of that cluster does not know the later ones. */
  token: z.string(),
  /** Fingerprint of the cluster that it was restored from. */
  restoredFrom: z.string().optional(),
});

export type Owner = z.infer<typeof ownerSchema>;
export type Part = z.infer<typeof part>;
export type Cut = z.infer<typeof cut>;
export type LogPlace = z.infer<typeof logPlace>;
export type CatalogEntry = z.infer<typeof entry>;
export type Manifest = z.infer<typeof manifestSchema>;
export type Catalog = z.infer<typeof catalogSchema>;
export type Segment = z.infer<typeof segmentSchema>;
export type Origin = Pick<Catalog, keyof typeof origin>;

export function manifestKey(id: number): string {
  return `${MANIFESTS_FOLDER}/${id}.json`;
}

/** Start of the keys of the parts of a partition that one backup has written. */
export function partsPrefix(partitionId: number | string, id: number): string {
  return `${PARTS_FOLDER}/${partitionId}/${id}-`;
}

/** The `partsPrefix` that a key begins with. */
export function prefixOfPart(key: string): string {
  return key.slice(0, key.lastIndexOf("-") + 1);
}

/** Start of the keys of a segment and its parts. Keys sort as the segments do. */
export function segmentPrefix({ chain, segment }: LogPlace): string {
  const first = segment - (segment % SEGMENTS_PER_FOLDER);
  const padded = (number: number) => `${number}`.padStart(10, "0");
  return `${LOG_FOLDER}/${chain}/${padded(first)}/${padded(segment)}`;
}

export function segmentKey(place: LogPlace): string {
  return `${segmentPrefix(place)}.json`;
}

/** Number of the segment that an object in the log folder belongs to. */
export function segmentOfKey(key: string): number {
  return Number.parseInt(key.slice(key.lastIndexOf("/") + 1), 10);
}

export function encodeDocument({ name, contents }: MetadataDocument) {
  return { name, base64: Buffer.from(contents).toString("base64") };
}

export function decodeDocument({ name, base64 }: z.infer<typeof documentsSchema>[number]) {
  return { name, contents: Buffer.from(base64, "base64") };
}

export function sha256Of(bytes: Uint8Array | string): string {
  return createHash("sha256").update(bytes).digest("hex");
}

const FILE = /^\{"version":(\d+),"sha256":"([0-9a-f]{64})","contents":(.*)\}\s*$/s;

/** JSON whose contents have a checksum. */
export function encodeFile(contents: unknown): Uint8Array {
  const json = JSON.stringify(contents);
  return Buffer.from(`{"version":${VERSION},"sha256":"${sha256Of(json)}","contents":${json}}\n`);
}

/** @throws ServerError `BACKUP_DAMAGED`, `BACKUP_TOO_NEW` */
export function decodeFile<T>(bytes: Uint8Array, key: string, schema: z.ZodType<T>): T {
  const [, version, sha256, json = ""] = FILE.exec(new TextDecoder().decode(bytes)) ?? [];
  if (Number(version) > VERSION) throw tooNew(key);
  if (sha256 !== sha256Of(json)) throw damaged(key, "its checksum is wrong");
  const { data } = schema.safeParse(JSON.parse(json));
  if (data === undefined) throw damaged(key, "it is another kind of file");
  return data;
}

/** Reads an object that must not be larger than it was written. */
export async function getObject(store: ObjectStore, key: string, bytesMax = FILE_BYTES_MAX) {
  try {
    return await store.get(key, bytesMax);
  } catch (error) {
    throw hasCode(error, "SNAPSHOT_DAMAGED") ? damaged(key, "it is too large") : error;
  }
}

/** Reads a file that has to be there. */
export async function readFile<T>(
  store: ObjectStore,
  key: string,
  schema: z.ZodType<T>,
): Promise<T> {
  const object = await getObject(store, key);
  if (object === undefined) throw damaged(key, "it is missing");
  return decodeFile(object.bytes, key, schema);
}

export function damaged(key: string, reason: string): ServerError {
  const message = `"${key}" cannot be used: ${reason}`;
  return new ServerError("BACKUP_DAMAGED", message, { details: { key } });
}

export function tooNew(key: string): ServerError {
  const message = `A later version of Stet has written "${key}"`;
  return new ServerError("BACKUP_TOO_NEW", message, { details: { key } });
}

export function isoTime(timeMs: number): string {
  return new Date(timeMs).toISOString();
}
