/** What a place has, and which backup and moment a restore takes from there. It only reads. */
import { hasCode, ServerError } from "#errors";
import { NEWEST_FORMAT } from "#records/formats";
import { FolderStore, type ObjectStore } from "../snapshots/index.ts";
import type { BackupList, RestoreWindow } from "./api-types.ts";
import {
  type Catalog,
  type CatalogEntry,
  CLUSTERS_FOLDER,
  isoTime,
  type Manifest,
  manifestKey,
  manifestSchema,
  type Origin,
  readFile,
  tooNew,
} from "./backup-format.ts";
import { readCatalog } from "./catalog.ts";
import { type ArchivedCut, findCut, findEnd, findLastSegment } from "./log-chain.ts";

/** The folder of one cluster. */
interface BackupFolder {
  readonly store: ObjectStore;
  readonly catalog: Origin & Pick<Catalog, "backups">;
}

/** With neither, the newest moment. */
export interface RestoreWish {
  /** A backup, or `latest`; without a time, the moment of the backup itself. */
  readonly name?: string | undefined;
  readonly atMs?: number | undefined;
}

export interface RestorePoint {
  /** The folder of the cluster. */
  readonly store: ObjectStore;
  readonly manifest: Manifest;
  /** The cut that the archived log leads to; undefined for that of the backup. */
  readonly target: ArchivedCut | undefined;
  readonly timeMs: number;
}

/** Cuts are about a second apart: a moment so shortly after the last one is that one. */
const NEAR_MS = 1_000;
const NAMED_MAX = 5;

/** The backups of every cluster at a destination, or of the one whose folder that is. */
export async function listBackups(root: ObjectStore): Promise<BackupList[]> {
  return Promise.all((await findFolders(root)).map(describeFolder));
}

export async function describeFolder({ store, catalog }: BackupFolder): Promise<BackupList> {
  const windows: RestoreWindow[] = [];
  for (const [chain, [first]] of Map.groupBy(catalog.backups, ({ log }) => log?.chain)) {
    // A list is needed most when something is damaged.
    const end = chain === undefined ? chain : await findEnd(store, chain).catch(noneIfDamaged);
    if (first === undefined || end === undefined || end.cut.timeMs <= timeOf(first)) continue;
    windows.push({ from: first.summary.time, until: isoTime(end.cut.timeMs) });
  }
  const { clusterName, clusterFingerprint } = catalog;
  const backups = catalog.backups.map(({ summary }) => summary);
  return { location: store.location, clusterName, clusterFingerprint, backups, windows };
}

/**
 * @throws ServerError `BACKUP_NOT_FOUND`, `BACKUP_AMBIGUOUS`, `BACKUP_DAMAGED`, `BACKUP_TOO_NEW`,
 *         or the store's error
 */
export async function chooseRestorePoint(
  root: ObjectStore,
  wish: RestoreWish,
): Promise<RestorePoint> {
  const folders = await findFolders(root);
  const found = await Promise.all(folders.map((folder) => findPoint(folder, wish)));
  const points = found.filter((point) => point !== undefined);
  const [point] = points;
  if (point === undefined)
    throw notFound(root, await Promise.all(folders.map(describeFolder)), wish);
  if (points.length === 1) return point;
  const choices = points.map(({ store, manifest, timeMs }) => {
    return `"${store.location}" (cluster "${manifest.clusterName}", as of ${isoTime(timeMs)})`;
  });
  throw new ServerError(
    "BACKUP_AMBIGUOUS",
    `${points.length} clusters have such a backup in ${root.location}. Restore from one of ` +
      choices.join(", "),
  );
}

async function findFolders(root: ObjectStore): Promise<BackupFolder[]> {
  const read = async (store: ObjectStore) => {
    const { catalog } = await readCatalog(store);
    return catalog === undefined ? [] : [{ store, catalog }];
  };
  const own = await read(root);
  if (own.length > 0) return own;
  const names = await root.listFolders(CLUSTERS_FOLDER);
  const stores = names.map((name) => new FolderStore(root, `${CLUSTERS_FOLDER}/${name}`));
  return (await Promise.all(stores.map(read))).flat();
}

async function findPoint(
  { store, catalog }: BackupFolder,
  { name = "latest", atMs }: RestoreWish,
): Promise<RestorePoint | undefined> {
  const isAny = name === "latest";
  const untilMs = atMs ?? Number.POSITIVE_INFINITY;
  // People copy times without their milliseconds.
  const isReached = (entry: CatalogEntry) => timeOf(entry) - (timeOf(entry) % 1_000) <= untilMs;
  const named = catalog.backups.filter(({ summary }) => isAny || summary.name === name);
  const base = named.findLast((entry) => timeOf(entry) <= untilMs) ?? named.find(isReached);
  if (base === undefined) return undefined;
  const key = manifestKey(base.id);
  const manifest = await readFile(store, key, manifestSchema);
  if (manifest.summary.format > NEWEST_FORMAT) throw tooNew(key);
  const log = isAny || atMs !== undefined ? manifest.log : undefined;
  const lastSegment = log && (await findLastSegment(store, log.chain));
  const search = { lastSegment: lastSegment ?? -1, atMs: untilMs };
  const cut = log && (await findCut(store, log, search));
  const target = cut !== undefined && cut.cut.number > manifest.cut.number ? cut : undefined;
  const timeMs = Math.max(manifest.cut.timeMs, target?.cut.timeMs ?? 0);
  if (atMs === undefined || atMs < timeMs + NEAR_MS) return { store, manifest, target, timeMs };
  // Nothing has happened since that cut if the archive goes on, or there is no earlier moment.
  const end = log && (await findEnd(store, log.chain));
  return end !== undefined && end.cut.timeMs >= atMs
    ? { store, manifest, target, timeMs }
    : undefined;
}

function notFound(root: ObjectStore, lists: readonly BackupList[], wish: RestoreWish): ServerError {
  const backups = lists.flatMap((list) => list.backups);
  if (backups.length === 0) {
    return new ServerError("BACKUP_NOT_FOUND", `There is no backup in ${root.location}`);
  }
  const { name = "latest", atMs } = wish;
  const named = name === "latest" ? "" : ` named "${name}"`;
  const reaching = atMs === undefined ? "" : ` that reaches ${isoTime(atMs)}`;
  const distance = (time: string) => Math.abs(Date.parse(time) - (atMs ?? Number.MAX_SAFE_INTEGER));
  const nearest = backups.toSorted((left, right) => distance(left.time) - distance(right.time));
  const names = nearest.slice(0, NAMED_MAX).map(({ name, time }) => `"${name}" (${time})`);
  const windows = lists.flatMap((list) => list.windows).slice(-NAMED_MAX);
  const periods = windows.map(({ from, until }) => `, or any moment from ${from} to ${until}`);
  return new ServerError(
    "BACKUP_NOT_FOUND",
    `There is no backup${named}${reaching} in ${root.location}. You can restore ` +
      `${names.join(", ")}${periods.join("")}`,
  );
}

function timeOf({ summary }: CatalogEntry): number {
  return Date.parse(summary.time);
}

function noneIfDamaged(error: unknown): undefined {
  if (hasCode(error, "BACKUP_DAMAGED")) return undefined;
  throw error;
}
