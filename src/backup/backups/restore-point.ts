/**
 * Lists the backups at a destination, and chooses the backup and the moment for a restore. It never
 * writes.
 */

import type { BackupList, RestoreWindow } from "#core/api-types/backups";
import { ServerError } from "#core/errors/index";
import { NEWEST_FORMAT } from "#core/records/formats";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  type BackupManifest,
  backupTooNewError,
  type CatalogEntry,
  CLUSTERS_FOLDER,
  isoTime,
  manifestKey,
  manifestSchema,
  readBackupFile,
} from "./backup-format.ts";
import { clusterBackupFolder, readFolderOwner } from "./folder-registry.ts";
import { type BackupDamage, type BackupFolder, inspectBackupFolder } from "./inspect-folder.ts";
import {
  type ArchivedCut,
  addReadableTimeToError,
  findArchiveChainEnd,
  findArchivedCutAt,
  unreadableOf,
} from "./log-chain.ts";

/** Selects what to restore. Without a name and a time, it selects the newest moment. */
export interface RestoreSelector {
  /**
   * The name of a backup, or `latest`. A named backup without `atMs` is restored as of the time
   * when it was made.
   */
  readonly name?: string | undefined;
  readonly atMs?: number | undefined;
  /**
   * Restricts the choice to the backups of the cluster with this fingerprint, and those that it has
   * inherited.
   */
  readonly heir?: string | undefined;
}

export interface RestorePoint {
  /** The folder of the cluster. */
  readonly store: ObjectStore;
  readonly manifest: BackupManifest;
  /** The cut up to which the archived log is applied. Undefined to restore the backup's own cut. */
  readonly target: ArchivedCut | undefined;
  readonly timeMs: number;
  /** If the cluster that writes this backup was itself restored: the fingerprint of its origin. */
  readonly formerOrigin?: string | undefined;
}

/** A restore point, with the damage that the search for it has passed. */
export interface ChosenRestorePoint extends RestorePoint {
  readonly damage: readonly BackupDamage[];
}

/**
 * Cuts are about a second apart, so a requested moment up to this long after the last cut resolves
 * to that cut.
 */
const NEAR_MS = 1_000;
const NAMED_MAX = 5;
/**
 * When restoring to a point in time, at most this many chains (gapless runs of segments) of the log
 * archive are searched.
 */
const BASES_MAX = 4;

/**
 * Lists the backups of every cluster at a destination, or of one cluster if `root` is its folder.
 */
export async function listBackups(root: ObjectStore): Promise<BackupList[]> {
  return Promise.all((await findFolders(root)).map(listBackupsInFolder));
}

export async function listBackupsInFolder(folder: BackupFolder): Promise<BackupList> {
  const { store, catalog } = folder;
  const windows: RestoreWindow[] = [];
  const texts = folder.damage.map(({ text }) => text);
  for (const [chain, [first]] of Map.groupBy(catalog.backups, ({ log }) => log?.chain)) {
    const end =
      chain === undefined ? chain : await findArchiveChainEnd(store, chain).catch(unreadableOf);
    if (end instanceof ServerError) {
      const state = end.code === "BACKUP_DAMAGED" ? "damaged" : "too new";
      texts.push(
        `The end of the archived log is ${state}, so its moments are not listed: ${end.message}`,
      );
      continue;
    }
    if (first === undefined || end === undefined || end.cut.timeMs <= timeOf(first)) continue;
    windows.push({ from: first.summary.time, until: isoTime(end.cut.timeMs) });
  }
  const { clusterName, clusterFingerprint } = catalog;
  const backups = catalog.backups.map(({ summary }) => summary);
  const damage = texts.length > 0 && { damage: texts };
  return { location: store.location, clusterName, clusterFingerprint, backups, windows, ...damage };
}

/**
 * Chooses the backup, and the cut in the log archive, that match the selector. If damage leaves
 * only an older state than the selector means, it refuses: the operator has to name that backup.
 * @throws ServerError `BACKUP_NOT_FOUND`, `BACKUP_AMBIGUOUS`, `BACKUP_DAMAGED`, `BACKUP_TOO_NEW`,
 *   or the store's error
 */
export async function chooseRestorePoint(
  root: ObjectStore,
  selector: RestoreSelector,
): Promise<ChosenRestorePoint> {
  const { point, damage, folders } = await searchRestorePoint(root, selector);
  const isNewest = (selector.name ?? "latest") === "latest" && selector.atMs === undefined;
  const lost = damage.filter(({ timeMs = 0 }) => timeMs > (point?.timeMs ?? 0));
  if (point !== undefined && (!isNewest || lost.length === 0)) return { ...point, damage };
  const cause = point === undefined ? (lost[0] ?? damage[0]) : lost[0];
  const lists = () => Promise.all(folders.map(withoutDamaged).map(listBackupsInFolder));
  const remedy = point ? adviseOnOlder(point) : describeChoices(root, await lists(), selector);
  if (cause === undefined) throw new ServerError("BACKUP_NOT_FOUND", remedy);
  const texts = damage.slice(0, NAMED_MAX).map(({ text }) => text);
  throw new ServerError("BACKUP_DAMAGED", [...texts, remedy].join(". "), {
    details: { key: cause.key },
  });
}

function adviseOnOlder({ manifest, target, timeMs }: RestorePoint): string {
  const time = isoTime(timeMs);
  const [moment, setting] = target ? [` and the moment ${time}`, " and restore-at"] : ["", ""];
  return (
    `The newest state that is left is of ${time}. To accept the loss of everything after it, ` +
    `name the backup "${manifest.summary.name}"${moment}: in the command, or in ` +
    `worker.snapshots.restore-backup${setting}`
  );
}

/**
 * Finds the best restore point that the damage has left, however old it is.
 * @throws ServerError as `chooseRestorePoint` does, except `BACKUP_NOT_FOUND`
 */
export async function searchRestorePoint(root: ObjectStore, selector: RestoreSelector) {
  const all = await Promise.all((await findFolders(root)).map(withOwner));
  const folders = all.filter(({ heir }) => heir === (selector.heir ?? heir));
  const points: RestorePoint[] = [];
  // A cluster whose backup is damaged still counts, or the restore would take another's instead.
  const damaged: BackupFolder[] = [];
  for (const own of Map.groupBy(folders, ({ heir }) => heir).values()) {
    const found = await findAmongHeirs(own.map(withoutDamaged), selector);
    points.push(...found);
    if (found.length === 0) damaged.push(...own.filter((each) => hasDamagedMatch(each, selector)));
  }
  const damage = folders.flatMap((folder) => folder.damage);
  const isClear = points.length === 0 || points.length + damaged.length === 1;
  if (isClear) return { point: points.at(0), damage, folders };
  const choices = [
    ...points.map(({ store, manifest, timeMs }) => {
      return `"${store.location}" (cluster "${manifest.clusterName}", as of ${isoTime(timeMs)})`;
    }),
    ...damaged.map(({ store }) => `"${store.location}" (damaged)`),
  ];
  throw new ServerError(
    "BACKUP_AMBIGUOUS",
    `${choices.length} clusters have such a backup in ${root.location}. Restore from one of ` +
      choices.join(", "),
  );
}

function hasDamagedMatch({ damage }: BackupFolder, selector: RestoreSelector): boolean {
  const { name: wanted = "latest", atMs = Number.POSITIVE_INFINITY } = selector;
  return damage.some(
    ({ name, timeMs }) =>
      timeMs !== undefined && timeMs <= atMs && [name, "latest"].includes(wanted),
  );
}

function withoutDamaged<T extends BackupFolder>(folder: T): T {
  const keys = new Set(folder.damage.map(({ key }) => key));
  const backups = folder.catalog.backups.filter(({ id }) => !keys.has(manifestKey(id)));
  return { ...folder, catalog: { ...folder.catalog, backups } };
}

async function withOwner(folder: BackupFolder) {
  const { owner } = await readFolderOwner(folder.store);
  const heir = owner?.clusterFingerprint ?? folder.catalog.clusterFingerprint;
  return { ...folder, heir, formerOrigin: owner?.restoredFrom };
}

/**
 * Searches the backup folders of one cluster and of the clusters that it has replaced. For a point
 * in time, the newest folder that covers it wins. For a backup name, all matches are returned, so
 * that the caller can refuse an ambiguous name.
 */
async function findAmongHeirs(
  folders: readonly Awaited<ReturnType<typeof withOwner>>[],
  selector: RestoreSelector,
): Promise<RestorePoint[]> {
  const ageOf = ({ catalog, heir }: (typeof folders)[number]) =>
    catalog.clusterFingerprint === heir ? Number.MAX_SAFE_INTEGER : (catalog.backups[0]?.id ?? 0);
  const points: RestorePoint[] = [];
  for (const folder of folders.toSorted((left, right) => ageOf(right) - ageOf(left))) {
    const point = await findPoint(folder, selector);
    if (point !== undefined) points.push({ ...point, formerOrigin: folder.formerOrigin });
    if (point !== undefined && (selector.name ?? "latest") === "latest") break;
  }
  return points;
}

async function findFolders(root: ObjectStore): Promise<BackupFolder[]> {
  const read = (store: ObjectStore, clusterFingerprint: string) =>
    inspectBackupFolder(store, { clusterName: "", clusterFingerprint });
  const own = await read(root, "");
  if (own !== undefined && own.catalog.clusterFingerprint !== "") return [own];
  // A destination may hold another program's `catalog.json`, which must not hide the clusters.
  const names = await root.listFolders(CLUSTERS_FOLDER);
  const below = await Promise.all(names.map((name) => read(clusterBackupFolder(root, name), name)));
  return (names.length > 0 ? below : [own]).filter((folder) => folder !== undefined);
}

async function findPoint(
  { store, catalog }: BackupFolder,
  { name = "latest", atMs }: RestoreSelector,
): Promise<RestorePoint | undefined> {
  const named = catalog.backups.filter(({ summary }) => name === "latest" || summary.name === name);
  const isEarlier = (entry: CatalogEntry) => atMs === undefined || timeOf(entry) <= atMs;
  // A requested time also selects a backup from the same second, since people copy times without
  // their milliseconds.
  const isMeant = (entry: CatalogEntry) => timeOf(entry) - (timeOf(entry) % 1_000) === atMs;
  // Try the latest backup of each archive chain, not only the latest overall. A backup that was
  // made while log archiving was failing cannot be rolled forward, but an earlier backup may be.
  const bases = [...Map.groupBy(named.filter(isEarlier), ({ log }) => log?.chain).values()]
    .map((entries) => entries.at(-1) as CatalogEntry)
    .sort((left, right) => right.id - left.id)
    .slice(0, BASES_MAX);
  const isFollowed = name === "latest" || atMs !== undefined;
  let best: RestorePoint | undefined;
  for (const base of bases) {
    const point = await pointFrom(store, base, { atMs, isFollowed });
    if (point !== undefined && point.timeMs > (best?.timeMs ?? 0)) best = point;
    if (point !== undefined && base.log !== undefined) break;
  }
  const meant = named.find(isMeant);
  return best ?? (meant && (await pointFrom(store, meant, { atMs, isFollowed: false })));
}

/**
 * Returns the restore point that starts from this backup, or undefined if the archived log ends
 * before `atMs`.
 * @param isFollowed whether the archived log is applied to the backup
 */
async function pointFrom(
  store: ObjectStore,
  base: CatalogEntry,
  { atMs, isFollowed }: { readonly atMs: number | undefined; readonly isFollowed: boolean },
): Promise<RestorePoint | undefined> {
  const untilMs = atMs ?? Number.POSITIVE_INFINITY;
  const key = manifestKey(base.id);
  const manifest = await readBackupFile(store, key, manifestSchema);
  if (manifest.summary.format > NEWEST_FORMAT) throw backupTooNewError(key);
  const log = isFollowed ? manifest.log : undefined;
  const { found, next = "end" } = (log && (await findArchivedCutAt(store, log, untilMs))) ?? {};
  const target = found !== undefined && found.cut.number > manifest.cut.number ? found : undefined;
  const timeMs = Math.max(manifest.cut.timeMs, target?.cut.timeMs ?? 0);
  const point = { store, manifest, target, timeMs };
  if (next === "later" || untilMs < timeMs + NEAR_MS) return point;
  if (next !== "end") throw addReadableTimeToError(next, timeMs);
  return atMs === undefined ? point : undefined;
}

function describeChoices(
  root: ObjectStore,
  lists: readonly BackupList[],
  selector: RestoreSelector,
): string {
  const backups = lists.flatMap((list) => list.backups);
  const usable = lists.some(({ damage }) => damage) ? "usable " : "";
  if (backups.length === 0) return `There is no ${usable}backup in ${root.location}`;
  const { name = "latest", atMs } = selector;
  const named = name === "latest" ? "" : ` named "${name}"`;
  const reaching = atMs === undefined ? "" : ` that reaches ${isoTime(atMs)}`;
  const distance = (time: string) => Math.abs(Date.parse(time) - (atMs ?? Number.MAX_SAFE_INTEGER));
  const nearest = backups.toSorted((left, right) => distance(left.time) - distance(right.time));
  const names = nearest.slice(0, NAMED_MAX).map(({ name, time }) => `"${name}" (${time})`);
  const windows = lists.flatMap((list) => list.windows).slice(-NAMED_MAX);
  const periods = windows.map(({ from, until }) => `, or any moment from ${from} to ${until}`);
  const lacksArchive = atMs !== undefined && windows.length === 0;
  const remark = lacksArchive
    ? ". Other moments need a log that backup.continuous has archived"
    : "";
  return (
    `There is no ${usable}backup${named}${reaching} in ${root.location}. You can restore ` +
    `${names.join(", ")}${periods.join("")}${remark}`
  );
}

function timeOf({ summary }: CatalogEntry): number {
  return Date.parse(summary.time);
}
