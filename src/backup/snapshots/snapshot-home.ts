import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import { hasCode } from "#core/errors/index";
import { FolderStore } from "#platform/object-store/folder-store";
import type { ObjectStore } from "#platform/object-store/object-store";
import { requireConditionalWrites } from "#platform/object-store/probe-conditions";
import { findLatestForExport } from "./read-snapshots.ts";
import {
  CLUSTER_BYTES_MAX,
  CLUSTER_KEY,
  clusterFolder,
  decodeClusterDocuments,
} from "./snapshot-format.ts";

export interface SnapshotHomeOptions {
  readonly root: ObjectStore;
  readonly clusterFingerprint: bigint;
  readonly partitionCount: number;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly random: Random;
  readonly logger: Logger;
  /** Makes the first `cluster.json`, whose presence says whose folder it is. */
  documents(): Promise<Uint8Array>;
}

/** A folder, and whether it says that it is this cluster's. */
interface Home {
  readonly store: ObjectStore;
  readonly isClaimed: boolean;
  /** Of `cluster.json`, if there is one. */
  readonly version: string | undefined;
}

/** What `cluster.json` says of its folder. */
interface Owner {
  /** Cluster whose folder it is; `undefined` if it is unknown. */
  readonly fingerprint: bigint | undefined;
  readonly version: string | undefined;
}

/** How long the answer holds whose folder it is. */
const TRUSTED_MS = 60_000;
/** Others that may claim a folder first, before it is left for the next export. */
const CLAIM_TRIES = 3;

/**
 * Where this cluster, and no other, writes its snapshots.
 *
 * That is the destination itself if the cluster was the first there; else a folder below it that is
 * named after the fingerprint. `cluster.json` says whose folder it is. It is written before
 * anything else, and only if there is none, so that of two clusters one goes elsewhere.
 */
export class SnapshotHome {
  readonly #options: SnapshotHomeOptions;
  #known: { readonly store: ObjectStore; readonly untilMs: number } | undefined;
  #isProbed = false;
  /** Where this cluster was last seen to write. */
  #location: string | undefined;
  #claiming: Promise<ObjectStore> | undefined;

  constructor(options: SnapshotHomeOptions) {
    this.#options = options;
  }

  /** Where snapshots are, for people; the destination until more is known. */
  get location(): string {
    return (this.#known?.store ?? this.#options.root).location;
  }

  /** The folder as it is; nothing is written, and it may belong to no cluster yet. */
  async find(): Promise<ObjectStore> {
    return this.#trusted() ?? (await this.#look()).store;
  }

  /** The folder, if this cluster has one already. */
  async owned(): Promise<ObjectStore | undefined> {
    const trusted = this.#trusted();
    if (trusted !== undefined) return trusted;
    const { store, isClaimed } = await this.#look();
    return isClaimed ? this.#trust(store) : undefined;
  }

  /**
   * The folder to write to: this cluster's by now.
   *
   * @throws ServerError `OBJECT_STORE_REFUSED` when the store cannot keep two writers apart
   */
  async claim(): Promise<ObjectStore> {
    const trusted = this.#trusted();
    if (trusted !== undefined) return trusted;
    this.#claiming ??= this.#claim().finally(() => {
      this.#claiming = undefined;
    });
    return this.#claiming;
  }

  /** Looks again the next time: another cluster was met. */
  forget(): void {
    this.#known = undefined;
  }

  /** True if a folder is this cluster's now, whatever was known. */
  async isStill(store: ObjectStore): Promise<boolean> {
    return (await ownerOf(store)).fingerprint === this.#options.clusterFingerprint;
  }

  #trusted(): ObjectStore | undefined {
    const known = this.#known;
    const isFresh = known !== undefined && this.#options.clock.monotonicMs() < known.untilMs;
    return isFresh ? known.store : undefined;
  }

  #trust(store: ObjectStore): ObjectStore {
    const { location } = store;
    const { logger } = this.#options;
    if (this.#location === undefined)
      logger.info("This cluster keeps snapshots here", { location });
    else if (this.#location !== location) {
      const before = this.#location;
      logger.warn("Another cluster has taken the place of the snapshots", { before, location });
    }
    this.#location = location;
    this.#known = { store, untilMs: this.#options.clock.monotonicMs() + TRUSTED_MS };
    return store;
  }

  async #claim(): Promise<ObjectStore> {
    await this.#probe();
    for (let tries = 1; ; tries++) {
      const { store, isClaimed, version } = await this.#look();
      if (isClaimed) return this.#trust(store);
      const bytes = await this.#options.documents();
      try {
        await store.put(CLUSTER_KEY, bytes, { replaces: { version } });
        return this.#trust(store);
      } catch (error) {
        // Another one was first, or it was this cluster, with an answer that was lost.
        if (!hasCode(error, "OBJECT_CHANGED") || tries >= CLAIM_TRIES) throw error;
      }
    }
  }

  async #look(): Promise<Home> {
    const { root, clusterFingerprint } = this.#options;
    const first = await ownerOf(root);
    const { version } = first;
    if (first.fingerprint === clusterFingerprint) return { store: root, isClaimed: true, version };
    const folder = new FolderStore(root, clusterFolder(clusterFingerprint));
    const own = await ownerOf(folder);
    if (own.fingerprint === clusterFingerprint) return { store: folder, isClaimed: true, ...own };
    const isFree = first.fingerprint === undefined && !(await this.#hasOtherSnapshots(root));
    return isFree
      ? { store: root, isClaimed: false, version }
      : { store: folder, isClaimed: false, version: own.version };
  }

  /** Snapshots of another cluster whose `cluster.json` is gone, or damaged. */
  async #hasOtherSnapshots(root: ObjectStore): Promise<boolean> {
    const { partitionCount, clusterFingerprint } = this.#options;
    for (let partitionId = 0; partitionId < partitionCount; partitionId++) {
      const stored = await findLatestForExport(root, partitionId);
      const owner = stored?.latest.cluster_fingerprint;
      if (owner !== undefined && BigInt(owner) !== clusterFingerprint) return true;
    }
    return false;
  }

  async #probe(): Promise<void> {
    if (this.#isProbed) return;
    const { root, clusterFingerprint, random } = this.#options;
    await requireConditionalWrites(root, clusterFolder(clusterFingerprint), random);
    this.#isProbed = true;
  }
}

/**
 * A damaged `cluster.json` says as much as none, and the next cluster that claims the folder
 * replaces it.
 */
async function ownerOf(store: ObjectStore): Promise<Owner> {
  const object = await store.get(CLUSTER_KEY, CLUSTER_BYTES_MAX);
  if (object === undefined) return { fingerprint: undefined, version: undefined };
  const { version } = object;
  try {
    const file = decodeClusterDocuments(object.bytes, CLUSTER_KEY);
    return { fingerprint: BigInt(file.cluster_fingerprint), version };
  } catch (error) {
    if (!hasCode(error, "SNAPSHOT_DAMAGED")) throw error;
    return { fingerprint: undefined, version };
  }
}
