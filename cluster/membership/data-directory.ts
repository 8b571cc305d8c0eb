import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { ClusterError } from "#base/cluster-error";
import { requireReadableFormat } from "#base/format-version";
import type { Random } from "#base/random";
import type { DirectoryFiles } from "./directory-files.ts";

/**
 * Identifies the owner of a data directory. It is written before the node takes part in anything.
 */
export interface DirectoryIdentity {
  readonly clusterName: string;
  /** Random identity of the cluster, generated when it was provisioned; 0 until then. */
  readonly clusterFingerprint: bigint;
  readonly nodeName: string;
  /** The node's id, or 0 until the node is a member of a cluster. */
  readonly nodeId: number;
  /**
   * Random id of this directory. The cluster identifies a node by this id, regardless of its name.
   */
  readonly directoryId: string;
  /** Incremented at every start. */
  readonly generation: number;
  /** True on the node that provisioned the cluster, which also creates the metadata group. */
  readonly isFounder: boolean;
  /**
   * True once this node's Raft groups have been created. From then on, an empty log means data
   * loss, not a first start.
   */
  readonly isProvisioned: boolean;
  /**
   * True if the node did not get its configured id (`forceNodeId`), because a lost data directory
   * had already used that id.
   */
  readonly isForcedIdBurnt: boolean;
  /**
   * The newest storage format known to the build that created the directory. Builds older than
   * format 5 drop this field when they open the directory.
   */
  readonly createdWithFormat: number | undefined;
}

/** The fields of a node's identity that are assigned when it joins or creates a cluster. */
export type MemberIdentity = Pick<
  DirectoryIdentity,
  "clusterFingerprint" | "nodeId" | "isFounder" | "isForcedIdBurnt"
>;

export interface ConfiguredNodeIdentity {
  readonly clusterName: string;
  readonly nodeName: string;
  /** The id that the node is configured to have. */
  readonly forceNodeId?: number | undefined;
}

interface Marker {
  readonly formatVersion: number;
  readonly minReaderVersion: number;
  readonly clusterName: string;
  readonly clusterFingerprint: string;
  readonly nodeName: string;
  readonly nodeId: number;
  readonly generation: number;
  readonly isProvisioned: boolean;
  /**
   * The random id of the data directory. Format 1, which had only single-node clusters, lacks this
   * field and those after it.
   */
  readonly directoryId?: string;
  readonly isFounder?: boolean;
  readonly isForcedIdBurnt?: boolean;
  readonly createdWithFormat?: number | undefined;
}

const MARKER_NAME = ".cluster-marker";
/**
 * The newest format of the data directory's contents that this build knows. Raise it when an older
 * build cannot read the data. From format 3 on, a format is written only once the cluster has
 * enabled it.
 *
 * - 1: clusters of one node.
 * - 2: nodes that have not joined yet, and partition tables whose replicas change.
 * - 3: large proposals are split into parts in the log, a record carries a payload only once, and
 *   errors of attempts are journaled even if they repeat.
 * - 4: concurrency rules have their own row, and invocations name the request that created them.
 * - From 5 on: see `src/core/records/formats.ts`.
 */
export const FORMAT_VERSION = 8;
/** The first storage format in which a large proposal is split into several log entries. */
export const SPLIT_PROPOSALS_FORMAT = 3;
/** The format that a node may write before the cluster has enabled a newer one. */
export const BASELINE_FORMAT_VERSION = 2;
const DIRECTORY_ID_BYTES = 16;

/**
 * A node's data directory: its identity file, its lock, the key-value store (`db/`) and the log
 * (`log-store/`).
 */
export class DataDirectory {
  readonly path: string;
  readonly #files: DirectoryFiles;
  #identity: DirectoryIdentity;
  #formatVersion: number;

  private constructor(files: DirectoryFiles, identity: DirectoryIdentity, formatVersion: number) {
    this.path = files.path;
    this.#files = files;
    this.#identity = identity;
    this.#formatVersion = formatVersion;
  }

  /**
   * Checks or creates the marker, and starts a new generation.
   * @param files already locked; the lock is released if this fails, and otherwise by `close`
   * @throws ClusterError `DATA_DIRECTORY_MISMATCH`, `FORMAT_UNSUPPORTED`
   */
  static open(files: DirectoryFiles, names: ConfiguredNodeIdentity, random: Random): DataDirectory {
    const { path } = files;
    try {
      const found = readMarker(files);
      const identity =
        found === undefined
          ? firstIdentity(files, names, random)
          : nextIdentity(found, { path, names, random });
      const formatVersion = Math.max(found?.formatVersion ?? 0, BASELINE_FORMAT_VERSION);
      const directory = new DataDirectory(files, identity, formatVersion);
      directory.#write();
      return directory;
    } catch (error) {
      files.release();
      throw error;
    }
  }

  get identity(): DirectoryIdentity {
    return this.#identity;
  }

  /** Format in which this node may write. */
  get formatVersion(): number {
    return this.#formatVersion;
  }

  /**
   * Raises the directory's format, so that only builds that know it can open the directory. Durable
   * on return.
   */
  raiseFormat(version: number): void {
    if (version <= this.#formatVersion) return;
    this.#formatVersion = version;
    this.#write();
  }

  /**
   * Names of the nodes whose data directories are next to this node's, and belong to a cluster with
   * the same name.
   */
  get nodesBeside(): readonly string[] {
    const { clusterName } = this.#identity;
    return (this.#files.readBeside?.(MARKER_NAME) ?? []).flatMap((text) => {
      const marker = parseMarker(text);
      const isOne = marker?.isProvisioned === true && marker.clusterName === clusterName;
      return isOne ? [marker.nodeName] : [];
    });
  }

  get enginePath(): string {
    return join(this.path, "db");
  }

  get logPath(): string {
    return join(this.path, "log-store");
  }

  /** The directory in which received state machine images are staged. */
  get snapshotPath(): string {
    return join(this.path, "snapshots");
  }

  /**
   * Records the node's cluster and node id. This is durable before the node takes part in the
   * cluster.
   */
  setMember(member: MemberIdentity): void {
    this.#identity = { ...this.#identity, ...member };
    this.#write();
  }

  /** Durably records that this node's Raft groups have been created. */
  setProvisioned(): void {
    if (this.#identity.isProvisioned) return;
    this.#identity = { ...this.#identity, isProvisioned: true };
    this.#write();
  }

  /** Reads a small file of the directory. Returns `undefined` if it does not exist. */
  readText(name: string): string | undefined {
    return this.#files.read(name);
  }

  /** Replaces a small file atomically. Durable on return. */
  writeText(name: string, text: string): void {
    this.#files.write(name, text);
  }

  close(): void {
    this.#files.release();
  }

  #write(): void {
    const { clusterFingerprint, ...rest } = this.#identity;
    const marker: Marker = {
      formatVersion: this.#formatVersion,
      minReaderVersion: this.#formatVersion,
      ...rest,
      clusterFingerprint: clusterFingerprint.toString(),
    };
    this.#files.write(MARKER_NAME, `${JSON.stringify(marker, undefined, 2)}\n`);
  }
}

function firstIdentity(
  files: DirectoryFiles,
  names: ConfiguredNodeIdentity,
  random: Random,
): DirectoryIdentity {
  const strangers = files.list().filter((name) => !name.startsWith(".") && !name.endsWith(".sock"));
  if (strangers.length > 0) {
    throw mismatch(
      files.path,
      `it holds "${strangers[0]}" but no marker of a node. Choose an empty directory`,
    );
  }
  return {
    clusterName: names.clusterName,
    nodeName: names.nodeName,
    clusterFingerprint: 0n,
    nodeId: 0,
    directoryId: newDirectoryId(random),
    generation: 1,
    isFounder: false,
    isProvisioned: false,
    isForcedIdBurnt: false,
    createdWithFormat: FORMAT_VERSION,
  };
}

interface MarkerContext {
  readonly path: string;
  readonly names: ConfiguredNodeIdentity;
  readonly random: Random;
}

function nextIdentity(marker: Marker, { path, names, random }: MarkerContext): DirectoryIdentity {
  const what = `The data directory "${path}"`;
  requireReadableFormat(marker, { what, formatVersion: FORMAT_VERSION });
  if (marker.clusterName !== names.clusterName) {
    throw mismatch(
      path,
      `it belongs to cluster "${marker.clusterName}", not to "${names.clusterName}"`,
    );
  }
  if (marker.nodeName !== names.nodeName) {
    throw mismatch(path, `it belongs to node "${marker.nodeName}", not to "${names.nodeName}"`);
  }
  const { forceNodeId } = names;
  const isForcedIdBurnt = marker.isForcedIdBurnt ?? false;
  const isOther = marker.nodeId !== 0 && marker.nodeId !== forceNodeId && !isForcedIdBurnt;
  if (forceNodeId !== undefined && isOther) {
    throw mismatch(path, `it belongs to node id ${marker.nodeId}, not to ${forceNodeId}`);
  }
  return {
    clusterName: names.clusterName,
    nodeName: names.nodeName,
    clusterFingerprint: BigInt(marker.clusterFingerprint),
    nodeId: marker.nodeId,
    directoryId: marker.directoryId ?? newDirectoryId(random),
    generation: marker.generation + 1,
    isFounder: marker.isFounder ?? marker.nodeId > 0,
    isProvisioned: marker.isProvisioned,
    isForcedIdBurnt,
    createdWithFormat: marker.createdWithFormat,
  };
}

function newDirectoryId(random: Random): string {
  const bytes = random.nextBytes(DIRECTORY_ID_BYTES);
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

function readMarker(files: DirectoryFiles): Marker | undefined {
  const text = files.read(MARKER_NAME);
  if (text === undefined) return undefined;
  const marker = parseMarker(text);
  if (marker !== undefined) return marker;
  throw mismatch(
    files.path,
    `its marker "${MARKER_NAME}" cannot be read. Restore it from a backup`,
  );
}

/**
 * Reads the owner of a data directory without locking it. Returns undefined if the directory holds
 * no member's data.
 */
export function readDirectoryOwner(
  directory: string,
): Pick<Marker, "clusterName" | "directoryId" | "generation" | "createdWithFormat"> | undefined {
  const path = join(directory, MARKER_NAME);
  const marker = existsSync(path) ? parseMarker(readFileSync(path, "utf8")) : undefined;
  return marker?.nodeId === 0 ? undefined : marker;
}

function parseMarker(text: string): Marker | undefined {
  try {
    const marker = JSON.parse(text) as Marker;
    const isOne = typeof marker.nodeId === "number" && typeof marker.clusterName === "string";
    return isOne ? marker : undefined;
  } catch {
    return undefined;
  }
}

function mismatch(path: string, reason: string): ClusterError {
  return new ClusterError(
    "DATA_DIRECTORY_MISMATCH",
    `The data directory "${path}" cannot be used: ${reason}`,
    { details: { directory: path } },
  );
}
