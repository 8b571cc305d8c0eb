/** Reads the archived log. A chain is a run of segments without a gap, numbered from 0. */
import { hasCode, ServerError } from "#core/errors/index";
import { NEWEST_FORMAT } from "#core/records/formats";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  type ArchivePosition,
  type ArchiveSegment,
  backupTooNewError,
  type ConsistentCut,
  isoTime,
  LOG_FOLDER,
  readBackupFile,
  segmentKey,
  segmentNumberOfKey,
  segmentSchema,
} from "./backup-format.ts";

/** A consistent cut, with the position of the log archive segment that contains it. */
export interface ArchivedCut extends ArchivePosition {
  readonly cut: ConsistentCut;
}

/** Returns the numbers of all chains, oldest first. */
export async function listArchiveChains(store: ObjectStore): Promise<number[]> {
  const names = await store.listFolders(LOG_FOLDER);
  const chains = names.map(Number).filter(Number.isSafeInteger);
  return chains.sort((left, right) => left - right);
}

export async function readSegment(
  store: ObjectStore,
  position: ArchivePosition,
): Promise<ArchiveSegment> {
  const segment = await readBackupFile(store, segmentKey(position), segmentSchema);
  if (segment.format > NEWEST_FORMAT) throw backupTooNewError(segmentKey(position));
  return segment;
}

/** Number of the last segment of a chain; undefined if it has none. */
async function findLastSegment(store: ObjectStore, chain: number): Promise<number | undefined> {
  const folders = await store.listFolders(`${LOG_FOLDER}/${chain}`);
  for (const folder of folders.toSorted().reverse()) {
    const objects = await store.list(`${LOG_FOLDER}/${chain}/${folder}/`);
    const last = objects.findLast(({ key }) => /\/\d+\.json$/.test(key));
    if (last !== undefined) return segmentNumberOfKey(last.key);
  }
  return undefined;
}

/** Returns the last cut of a chain, if it has one, or the error of a damaged last segment. */
export async function findArchiveChainEnd(
  store: ObjectStore,
  chain: number,
): Promise<ArchivedCut | ServerError | undefined> {
  const segment = await findLastSegment(store, chain);
  if (segment === undefined) return undefined;
  const last = await readSegment(store, { chain, segment }).catch(damageOf);
  return last instanceof ServerError
    ? last
    : { chain, segment, cut: last.cuts.at(-1) as ConsistentCut };
}

/** The result of searching the archive by time. */
export interface ArchivedCutSearchResult {
  /** The last cut at or before the requested time. */
  readonly found?: ArchivedCut;
  /**
   * Tells what follows the found cut in the log archive: a later cut, the end of the chain of
   * segments, or the error of an unreadable segment.
   */
  readonly next: "later" | "end" | ServerError;
}

/**
 * Finds the last cut at or before `atMs`, by binary search from a segment to the end of its chain.
 * A segment that is damaged, or of a later version, hides only the cuts from there on.
 */
export async function findArchivedCutAt(
  store: ObjectStore,
  from: ArchivePosition,
  atMs: number,
): Promise<ArchivedCutSearchResult> {
  let result: ArchivedCutSearchResult = { next: "end" };
  const last = (await findLastSegment(store, from.chain)) ?? -1;
  for (let [low, high] = [from.segment, last]; low <= high;) {
    const position = { chain: from.chain, segment: Math.floor((low + high) / 2) };
    const segment = await readSegment(store, position).catch(unreadableOf);
    const cuts = segment instanceof ServerError ? [] : segment.cuts;
    const cut = cuts.findLast(({ timeMs }) => timeMs <= atMs);
    if (cut === undefined) {
      result = { ...result, next: segment instanceof ServerError ? segment : "later" };
      high = position.segment - 1;
      continue;
    }
    result = { ...result, found: { ...position, cut } };
    if (cut !== cuts.at(-1)) return { ...result, next: "later" };
    low = position.segment + 1;
  }
  return result;
}

/** Appends to an error's message the time up to which the archive was readable. */
export function addReadableTimeToError(error: unknown, timeMs: number): unknown {
  (error as Error).message += `. The archive could be read up to ${isoTime(timeMs)}`;
  return error;
}

/** Returns the error of a file that is damaged or of a later version, and throws any other. */
export function unreadableOf(error: unknown): ServerError {
  return hasCode(error, "BACKUP_TOO_NEW") ? error : damageOf(error);
}

function damageOf(error: unknown): ServerError {
  if (hasCode(error, "BACKUP_DAMAGED")) return error;
  throw error;
}
