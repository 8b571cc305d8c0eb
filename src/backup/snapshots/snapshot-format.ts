/**
 * The keys and the JSON of the objects that accompany the images of partitions. Fields and objects
 * have the same names as in Restate where they exist there, since operators' scripts read them.
 *
 * ```
 * cluster.json                                      documents of the metadata group
 * <partition>/latest.json                           restorable snapshots, newest first
 * <partition>/lsn_<20 digits>-<id>/metadata.json    one snapshot
 * <partition>/lsn_<20 digits>-<id>/image-00000.bin  its image, cut into parts
 * alive.json                                        the cluster's last heartbeat
 * clusters/<fingerprint>/                           the same layout for each further cluster
 * ```
 */
import { z } from "zod";
import { ServerError } from "#core/errors/index";

/**
 * The version of the JSON below. Increase it when an older version of Stet would misread the JSON.
 */
const FORMAT_VERSION = 1;
/** The name of the binary format of an image; see `partition-image.ts`. */
export const IMAGE_FORMAT = "stet-partition-1";

/** The maximum size of a JSON object other than `cluster.json`. */
export const JSON_BYTES_MAX = 16 * 1024 * 1024;
/** The maximum size of `cluster.json`, whose registry of services may be large. */
export const CLUSTER_FILE_BYTES_MAX = 256 * 1024 * 1024;
const INDEX_DIGITS = 20;

const count = z.number().int().nonnegative().max(Number.MAX_SAFE_INTEGER);
const sha256 = z.string().regex(/^[0-9a-f]{64}$/);
const key = z.string().regex(/^\d{1,20}$/);
const name = z.string().regex(/^[\w-][\w.-]*$/);

const origin = {
  version: z.literal(FORMAT_VERSION),
  cluster_name: z.string(),
  /** Random number of the cluster, in decimal digits. */
  cluster_fingerprint: key,
  node_name: z.string(),
  created_at: z.iso.datetime(),
};

/**
 * The term of the leader that took a snapshot. Earlier versions store it only in `metadata.json`.
 */
const term = count.optional();

const position = { snapshot_id: name, min_applied_lsn: count, term, path: name };

const retained = z.object({ ...position, created_at: z.iso.datetime(), bytes: count });

const latestSchema = z.object({
  ...origin,
  partition_id: count,
  ...position,
  /** The snapshots that are kept, newest first, including the latest. */
  retained_snapshots: z.array(retained).min(1),
});

const part = z.object({ name, bytes: count, sha256 });

const snapshotSchema = z.object({
  ...origin,
  partition_id: count,
  snapshot_id: name,
  min_applied_lsn: count,
  /**
   * The Raft term of the leader that took the snapshot. It is at least the term of the record at
   * `min_applied_lsn`.
   */
  term: count,
  key_range: z.object({ start: key, end: key }),
  image: z.object({ format: z.string(), bytes: count, sha256, parts: z.array(part) }),
});

const heartbeatSchema = z.object({ version: z.literal(FORMAT_VERSION), seen_at: z.iso.datetime() });

const clusterSchema = z.object({
  ...origin,
  num_partitions: count,
  documents: z.array(z.object({ name: z.string(), version: count, contents: z.base64(), sha256 })),
});

/** `latest.json` of a partition. */
export type LatestSnapshot = z.infer<typeof latestSchema>;
export type RetainedSnapshot = z.infer<typeof retained>;
/** `metadata.json` of a snapshot. */
export type SnapshotMetadata = z.infer<typeof snapshotSchema>;
export type ImagePart = z.infer<typeof part>;
/** The contents of `cluster.json`. */
export type ClusterDocumentsFile = z.infer<typeof clusterSchema>;
/** The fields that identify the writer of a snapshot file, and the time of writing. */
export type SnapshotOrigin = Omit<z.infer<z.ZodObject<typeof origin>>, "version">;

export const CLUSTER_FILE_KEY = "cluster.json";

export const HEARTBEAT_FILE_KEY = "alive.json";

/**
 * The first cluster that writes snapshots to a destination owns its root. Each later cluster gets a
 * subfolder of this folder.
 */
export const OTHER_CLUSTERS_FOLDER = "clusters";

/** Returns the folder of a cluster that was not the first at its destination. */
export function clusterFolder(fingerprint: bigint | string): string {
  return `${OTHER_CLUSTERS_FOLDER}/${fingerprint}`;
}

export function latestFileKey(partitionId: number): string {
  return `${partitionId}/latest.json`;
}

/** Folder of a snapshot, within that of its partition. */
export function snapshotFolder(index: number, snapshotId: string): string {
  return `lsn_${`${index}`.padStart(INDEX_DIGITS, "0")}-${snapshotId}`;
}

/** Returns the log index in the name of a snapshot's folder, or undefined for any other name. */
export function logIndexOfSnapshotFolder(folder: string): number | undefined {
  const digits = /^lsn_(\d{20})-/.exec(folder)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export function imagePartName(position: number): string {
  return `image-${`${position}`.padStart(5, "0")}.bin`;
}

export function encodeSnapshotJson<T extends object>(contents: Omit<T, "version">): Uint8Array {
  const text = JSON.stringify({ version: FORMAT_VERSION, ...contents }, undefined, 2);
  return new TextEncoder().encode(`${text}\n`);
}

/**
 * Decodes `latest.json`.
 * @throws ServerError `SNAPSHOT_DAMAGED`, `SNAPSHOT_TOO_NEW`
 */
export function decodeLatestFile(bytes: Uint8Array, objectKey: string): LatestSnapshot {
  return decodeFile(latestSchema, bytes, objectKey);
}

export function decodeSnapshotMetadata(bytes: Uint8Array, objectKey: string): SnapshotMetadata {
  return decodeFile(snapshotSchema, bytes, objectKey);
}

export function decodeClusterDocuments(bytes: Uint8Array, objectKey: string): ClusterDocumentsFile {
  return decodeFile(clusterSchema, bytes, objectKey);
}

export function encodeHeartbeat(nowMs: number): Uint8Array {
  const seenAt = new Date(nowMs).toISOString();
  return encodeSnapshotJson<z.infer<typeof heartbeatSchema>>({ seen_at: seenAt });
}

/** Returns the time of a heartbeat, in milliseconds since the epoch. */
export function timeOfHeartbeat(bytes: Uint8Array): number {
  return Date.parse(decodeFile(heartbeatSchema, bytes, HEARTBEAT_FILE_KEY).seen_at);
}

function decodeFile<T>(schema: z.ZodType<T>, bytes: Uint8Array, objectKey: string): T {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder().decode(bytes));
  } catch (error) {
    throw snapshotDamagedError(objectKey, "it is no JSON", error);
  }
  const version = (value as { readonly version?: unknown } | null)?.version;
  if (typeof version === "number" && version > FORMAT_VERSION) {
    const reason = `its format is ${version}, and this build reads ${FORMAT_VERSION}`;
    throw snapshotTooNewError(objectKey, reason);
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw snapshotDamagedError(
    objectKey,
    `"${issue?.path.join(".")}": ${issue?.message}`,
    parsed.error,
  );
}

/** Returns the error for a corrupt or missing object. */
export function snapshotDamagedError(
  objectKey: string,
  reason: string,
  cause?: unknown,
): ServerError {
  return new ServerError("SNAPSHOT_DAMAGED", `"${objectKey}" cannot be used: ${reason}`, {
    details: { key: objectKey },
    ...(cause === undefined ? {} : { cause }),
  });
}

/** The error for an object that a later version has written. */
export function snapshotTooNewError(objectKey: string, reason: string): ServerError {
  return new ServerError("SNAPSHOT_TOO_NEW", `"${objectKey}" cannot be used: ${reason}`, {
    details: { key: objectKey },
  });
}
