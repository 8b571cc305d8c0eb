/** Reads the archived log. A chain is a run of segments without a gap, numbered from 0. */
import { NEWEST_FORMAT } from "#records/formats";
import type { ObjectStore } from "../snapshots/index.ts";
import {
  type Cut,
  LOG_FOLDER,
  type LogPlace,
  readFile,
  type Segment,
  segmentKey,
  segmentOfKey,
  segmentSchema,
  tooNew,
} from "./backup-format.ts";

/** A cut with the segment that it is in. */
export interface ArchivedCut extends LogPlace {
  readonly cut: Cut;
}

/** Oldest first. */
export async function listChains(store: ObjectStore): Promise<number[]> {
  const names = await store.listFolders(LOG_FOLDER);
  const chains = names.map(Number).filter(Number.isSafeInteger);
  return chains.sort((left, right) => left - right);
}

export async function readSegment(store: ObjectStore, place: LogPlace): Promise<Segment> {
  const segment = await readFile(store, segmentKey(place), segmentSchema);
  if (segment.format > NEWEST_FORMAT) throw tooNew(segmentKey(place));
  return segment;
}

/** Number of the last segment of a chain; undefined if it has none. */
export async function findLastSegment(
  store: ObjectStore,
  chain: number,
): Promise<number | undefined> {
  const folders = await store.listFolders(`${LOG_FOLDER}/${chain}`);
  for (const folder of folders.toSorted().reverse()) {
    const objects = await store.list(`${LOG_FOLDER}/${chain}/${folder}/`);
    const last = objects.findLast(({ key }) => /\/\d+\.json$/.test(key));
    if (last !== undefined) return segmentOfKey(last.key);
  }
  return undefined;
}

/** The last cut of a chain; undefined if it has none. */
export async function findEnd(store: ObjectStore, chain: number): Promise<ArchivedCut | undefined> {
  const segment = await findLastSegment(store, chain);
  if (segment === undefined) return undefined;
  const { cuts } = await readSegment(store, { chain, segment });
  return { chain, segment, cut: cuts.at(-1) as Cut };
}

/** The last cut at or before a time, from one segment to another. */
export async function findCut(
  store: ObjectStore,
  from: LogPlace,
  { lastSegment, atMs }: { readonly lastSegment: number; readonly atMs: number },
): Promise<ArchivedCut | undefined> {
  let found: ArchivedCut | undefined;
  for (let [low, high] = [from.segment, lastSegment]; low <= high; ) {
    const place = { chain: from.chain, segment: Math.floor((low + high) / 2) };
    const { cuts } = await readSegment(store, place);
    const cut = cuts.findLast(({ timeMs }) => timeMs <= atMs);
    if (cut === undefined) {
      high = place.segment - 1;
      continue;
    }
    found = { ...place, cut };
    if (cut !== cuts.at(-1)) break;
    low = place.segment + 1;
  }
  return found;
}
