/** Reads what a restore point consists of. */
import { decodeJson } from "#base/json-bytes";
import type { ClusterSeed } from "#cluster";
import {
  type Cut,
  damaged,
  documentsSchema,
  getObject,
  KEYS_KEY,
  type Part,
  readFile,
  segmentKey,
} from "./backup-format.ts";
import { readableUntil, readSegment } from "./log-chain.ts";
import { inOrder, readPart } from "./parts.ts";
import type { RestorePoint } from "./restore-point.ts";

const SEGMENTS_AT_ONCE = 16;

/**
 * Walks the archive from the backup to the wanted cut, and checks that it has no gap.
 *
 * @param onRecords gets the next parts of each partition, segment by segment
 * @returns the documents of the cluster at that cut
 */
export async function walkArchive(
  { store, manifest, target }: RestorePoint,
  onRecords: (records: readonly (readonly Part[])[]) => Promise<void>,
): Promise<ClusterSeed["documents"]> {
  let { documents, hasKeys, cut: reached } = manifest;
  const first = manifest.log?.segment ?? 0;
  const places = Array.from({ length: target ? target.segment - first + 1 : 0 }, (_, offset) => {
    return { chain: target?.chain ?? 0, segment: first + offset };
  });
  const segments = inOrder(places, SEGMENTS_AT_ONCE, async (place) => {
    return { place, segment: await readSegment(store, place) };
  });
  try {
    for await (const { place, segment } of segments) {
      const last = segment.cuts.at(-1) as Cut;
      if (last.number <= reached.number) continue;
      if (segment.after.some((after, id) => after > (reached.indexes[id] ?? 0))) {
        throw damaged(segmentKey(place), "records before it are missing");
      }
      for (const cut of segment.cuts) {
        const counts = cut.number > reached.number && cut.number <= (target?.cut.number ?? 0);
        if (counts) documents = cut.documents ?? documents;
      }
      await onRecords(segment.records);
      hasKeys ||= segment.hasKeys;
      reached = last;
    }
  } catch (error) {
    throw readableUntil(error, reached.timeMs);
  }
  const listed = documentsSchema.parse(decodeJson(await readPart(store, documents)));
  // A cluster that was protected later is restored protected.
  const isProtected = hasKeys || (await getObject(store, KEYS_KEY)) !== undefined;
  const keys = isProtected ? await readFile(store, KEYS_KEY, documentsSchema) : [];
  return [...listed, ...keys].map(({ name, base64 }) => {
    return { name, contents: Buffer.from(base64, "base64") };
  });
}
