/**
 * Replaces a damaged store at the start of a node. All groups share one store, and deleting rows
 * does not remove a damaged file, so the node copies the groups that it can read into a new store.
 */
import { dirname, join } from "node:path";
import { errorMessage } from "#base/error-message";
import { isStoreFailure, type KeyRange, type KeyValueEngine, WriteBatch } from "#engine";
import type { ClusterOptions, StoreRepairOptions } from "../cluster-options.ts";
import { LogStore } from "../log-store/log-store.ts";
import type { DataDirectory } from "../membership/data-directory.ts";
import { METADATA_GROUP } from "../placement/replica-locations.ts";
import { indexMinOf } from "./image-exchange.ts";
import { throwIfRefused } from "./refused-store.ts";
import type { LostReplica, RepairRecordFile } from "./repair-record.ts";

export interface ReplaceStoreOptions {
  readonly options: ClusterOptions;
  readonly repair: StoreRepairOptions;
  readonly directory: DataDirectory;
  readonly file: RepairRecordFile;
  open(path: string): Promise<KeyValueEngine>;
}

export interface StoredReplica extends LostReplica {
  readonly keys: KeyRange;
  /** The ids of the replicas that have the state, as far as the log knows. */
  readonly holders: readonly number[];
  /** The log cannot continue from an image with a lower index. */
  readonly indexMin: number;
  /** True if no other node can send an image of the group. */
  readonly isOnlyCopy: boolean;
  /** True if the log alone cannot rebuild the state. */
  readonly isCompacted: boolean;
}

/** A disk that has damaged this many stores within `REPLACEMENTS_PERIOD_MS` gets no further one. */
const REPLACEMENTS_MAX = 3;
export const REPLACEMENTS_PERIOD_MS = 24 * 3_600_000;
/** The new store is as large as the old one. Images and the log need space beside it. */
const SPACE_FACTOR = 1.25;
const BATCH_BYTES = 4 * 1024 * 1024;
const METADATA_KEYS: KeyRange = { start: Uint8Array.of(0xff), end: new Uint8Array(0) };

/** Returns why no store may be replaced now, whatever is damaged in it. */
export function findObstacle({ options, repair, directory, file }: ReplaceStoreOptions) {
  const sinceMs = options.clock.nowMs() - REPLACEMENTS_PERIOD_MS;
  const { replacements } = file.record;
  const recent = replacements.filter(({ atMs, folder }) => atMs > sinceMs || folder !== null);
  if (recent.length >= REPLACEMENTS_MAX) {
    return `${recent.length} repairs have not lasted, so replace the disk with an empty one`;
  }
  const { usedBytes, freeBytes } = repair.spaceOf(directory.enginePath);
  const missingMb = Math.ceil((usedBytes * SPACE_FACTOR - freeBytes) / 1e6);
  return missingMb > 0 ? `its repair needs ${missingMb} MB more free space` : undefined;
}

/** Says why an unreadable replica must stay. */
export function describeNeeded({ group, isOnlyCopy }: StoredReplica, options: ClusterOptions) {
  const name = group === METADATA_GROUP ? "the metadata" : `partition ${group - 1}`;
  if (!isOnlyCopy) return `no other node can send ${name} yet`;
  return options.recoverMetadata === undefined
    ? `${name} has no other replica, so restore a backup`
    : `${name} may have no other replica. If it has, start without --unsafe-recover-metadata`;
}

/** Lists the replicas that have entries in the node's log, which no other code may have open. */
export async function readStoredReplicas(
  parts: ReplaceStoreOptions,
): Promise<readonly StoredReplica[]> {
  const { options, directory } = parts;
  const { clock, scheduler, random, logger, platform, log: settings } = options;
  const store = await LogStore.open({
    directory: directory.logPath,
    clock,
    scheduler,
    random,
    logger,
    ...(platform && { disk: platform.logDisk }),
    ...(settings?.segmentBytes !== undefined && { segmentBytes: settings.segmentBytes }),
    onDurable: () => undefined,
    onDiskFull: () => undefined,
    onFatal: (error) => options.onFatal(error),
  });
  const replicas = storedReplicasOf(store, parts);
  await store.close();
  return replicas;
}

/** Lists the replicas that have entries in an open log. */
export function storedReplicasOf(
  store: LogStore,
  { options, repair }: ReplaceStoreOptions,
): readonly StoredReplica[] {
  return store
    .groups()
    .map((group) => store.group(group))
    .filter((log) => log.lastIndex() > 0)
    .map((log) => {
      const { group, replicaId } = log;
      const { voters, votersOutgoing, learners } = log.confStateAt(log.lastIndex());
      const isMetadata = group === METADATA_GROUP;
      // A learner of a partition may still be empty, while those of the metadata are permanent.
      const holders = [...voters, ...votersOutgoing, ...(isMetadata ? learners : [])];
      const keys = isMetadata ? METADATA_KEYS : repair.keysOfPartition(group - 1);
      const isAlone = holders.length < 2 && holders.every((id) => [id, 0].includes(replicaId));
      // After the loss of a majority, the other members may never return.
      const isOnlyCopy = isAlone || options.recoverMetadata !== undefined;
      const [indexMin, isCompacted] = [indexMinOf({ log }), log.compacted.index > 0];
      return { group, replicaId, keys, holders, indexMin, isOnlyCopy, isCompacted };
    });
}

/**
 * Writes a new store with the replicas that can be read, records the others as lost, and closes
 * both stores. `finishSwap` then puts the new one in place. Until the record is written, a crash
 * leaves the damaged store as it was.
 *
 * @param damaged is undefined if the store cannot be opened
 * @returns why the damaged store stays open and in use, if it holds a replica that must not be lost
 */
export async function writeNewStore(
  parts: ReplaceStoreOptions,
  damaged: KeyValueEngine | undefined,
  mayLose: readonly number[],
): Promise<string | undefined> {
  const { options, repair, directory, file } = parts;
  const replicas = await readStoredReplicas(parts);
  const draft = await parts.open(draftPathOf(directory));
  const { damage, replacements } = file.record;
  const lost = new Map(file.record.lost.map((each) => [each.group, each]));
  let needed: StoredReplica | undefined;
  try {
    for (const replica of replicas) {
      const { group, replicaId, keys, isOnlyCopy } = replica;
      if (damaged !== undefined && (await readRows(damaged, keys, { target: draft }))) continue;
      if (isOnlyCopy || !mayLose.includes(group)) {
        needed = replica;
        break;
      }
      const batch = new WriteBatch();
      batch.deleteRange(keys.start, keys.end.length > 0 ? keys.end : Uint8Array.of(0xff, 0xff));
      await draft.write(batch);
      lost.set(group, { group, replicaId });
    }
    await draft.flush();
  } finally {
    await draft.close();
  }
  if (needed !== undefined) {
    repair.removeFolder(draftPathOf(directory));
    return describeNeeded(needed, options);
  }
  // A store that has failed may also fail to close, which loses nothing.
  await damaged?.close().catch((error: unknown) => {
    options.logger.warn("The damaged store did not close", { error: errorMessage(error) });
  });
  const atMs = Math.round(options.clock.nowMs());
  file.update({
    damage: null,
    isSwapping: true,
    lost: [...lost.values()],
    replacements: [...replacements, { atMs, cause: damage ?? "", folder: `db.damaged-${atMs}` }],
  });
  return undefined;
}

/**
 * Gives the new store the name of the damaged one, or deletes a new store that is incomplete. It
 * can be repeated after a crash.
 */
export function finishSwap({ repair, directory, file }: ReplaceStoreOptions): void {
  const { isSwapping, replacements } = file.record;
  const folder = replacements.at(-1)?.folder;
  const { enginePath } = directory;
  if (!isSwapping || !folder) {
    repair.removeFolder(draftPathOf(directory));
    return;
  }
  if (repair.hasFolder(draftPathOf(directory))) {
    if (repair.hasFolder(enginePath)) {
      repair.renameFolder(enginePath, join(dirname(enginePath), folder));
    }
    repair.renameFolder(draftPathOf(directory), enginePath);
  }
  file.update({ isSwapping: false });
}

/**
 * Undoes the record of an unfinished repair whose damaged store an operator has renamed to `db`.
 * A log may have been compacted since, and its replica then needs an image.
 */
export async function noteSwapBack(parts: ReplaceStoreOptions): Promise<void> {
  const { repair, directory, file } = parts;
  const { lost, replacements } = file.record;
  const last = replacements.at(-1);
  if (lost.length === 0 || !last?.folder) return;
  if (repair.hasFolder(join(dirname(directory.enginePath), last.folder))) return;
  const replicas = (await readStoredReplicas(parts)).filter(({ isCompacted }) => isCompacted);
  file.update({
    damage: last.cause,
    lost: replicas.map(({ group, replicaId }) => ({ group, replicaId })),
    replacements: replacements.slice(0, -1),
  });
}

/** Opens the node's store. Returns `undefined` if that fails, unless `throwIfRefused` throws. */
export function tryOpenStore({
  open,
  directory: { enginePath },
}: ReplaceStoreOptions): Promise<KeyValueEngine | undefined> {
  return open(enginePath).catch((error: unknown) => void throwIfRefused(error, enginePath));
}

/** False if not even an empty store opens. The machine is then at fault, and not the files. */
export async function canOpenEmptyStore(parts: ReplaceStoreOptions): Promise<boolean> {
  const path = draftPathOf(parts.directory);
  const empty = await parts.open(path).catch(() => undefined);
  await empty?.close();
  parts.repair.removeFolder(path);
  return empty !== undefined;
}

/** True if every row of every replica can be read. */
export async function isReadable(parts: ReplaceStoreOptions, engine: KeyValueEngine) {
  for (const { keys } of await readStoredReplicas(parts)) {
    if (!(await readRows(engine, keys, { signal: parts.options.signal }))) return false;
  }
  return true;
}

function draftPathOf({ enginePath }: DataDirectory): string {
  return `${enginePath}.new`;
}

/** Reads a range, and writes it to `target` if there is one. Returns false if it is damaged. */
export async function readRows(
  source: KeyValueEngine,
  keys: KeyRange,
  {
    target,
    signal,
  }: { readonly target?: KeyValueEngine; readonly signal?: AbortSignal | undefined },
): Promise<boolean> {
  const snapshot = source.snapshot();
  let [batch, bytes] = [new WriteBatch(), 0];
  try {
    for await (const { key, value } of snapshot.iterate(keys)) {
      signal?.throwIfAborted();
      if (target === undefined) continue;
      batch.put(key, value);
      bytes += key.length + value.length;
      if (bytes < BATCH_BYTES) continue;
      await target.write(batch);
      [batch, bytes] = [new WriteBatch(), 0];
    }
    await target?.write(batch);
    return true;
  } catch (error) {
    if (isStoreFailure(error)) return false;
    throw error;
  } finally {
    await snapshot.release();
  }
}
