/** Stores images as parts of bounded size, each an object with a checksum. */
import { createHash } from "node:crypto";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  type ImagePart,
  imagePartName,
  type SnapshotMetadata,
  snapshotDamagedError,
} from "./snapshot-format.ts";

/** The size of a part. Each export holds the part that it is filling in memory. */
export const PART_BYTES = 8 * 1024 * 1024;

/** The size, the checksum and the parts of a partition image in the object store. */
export type StoredImage = Omit<SnapshotMetadata["image"], "format">;

/**
 * Writes an image part by part into a folder of the store.
 *
 * Checksums are computed as the chunks arrive, so that hashing a whole part never blocks the event
 * loop.
 */
export async function writeImage(
  store: ObjectStore,
  folder: string,
  chunks: AsyncIterable<Uint8Array>,
): Promise<StoredImage> {
  const whole = createHash("sha256");
  const parts: ImagePart[] = [];
  let bytes = 0;
  let buffer = Buffer.allocUnsafe(PART_BYTES);
  let filled = 0;
  let hash = createHash("sha256");
  const finishPart = async (): Promise<void> => {
    const sha256 = hash.digest("hex");
    const name = imagePartName(parts.length);
    await store.put(`${folder}/${name}`, buffer.subarray(0, filled), { sha256 });
    parts.push({ name, bytes: filled, sha256 });
    buffer = Buffer.allocUnsafe(PART_BYTES);
    filled = 0;
    hash = createHash("sha256");
  };
  for await (const chunk of chunks) {
    let rest = chunk;
    while (rest.length > 0) {
      const piece = rest.subarray(0, PART_BYTES - filled);
      buffer.set(piece, filled);
      hash.update(piece);
      whole.update(piece);
      filled += piece.length;
      bytes += piece.length;
      rest = rest.subarray(piece.length);
      if (filled === PART_BYTES) await finishPart();
    }
  }
  if (filled > 0 || parts.length === 0) await finishPart();
  return { bytes, sha256: whole.digest("hex"), parts };
}

/**
 * Reads an image back, prefetching the next part. A part is yielded only after its checksum has
 * been verified.
 * @throws ServerError `SNAPSHOT_DAMAGED`, or the store's error
 */
export async function* readImageParts(
  store: ObjectStore,
  folder: string,
  image: StoredImage,
): AsyncGenerator<Uint8Array> {
  const whole = createHash("sha256");
  const fetch = (part: ImagePart | undefined) => {
    const fetched = part && readPart(store, `${folder}/${part.name}`, part);
    // Avoid an unhandled rejection: the prefetch is awaited below, unless the reader has stopped by
    // then.
    fetched?.catch(() => undefined);
    return fetched;
  };
  let next = fetch(image.parts[0]);
  for (let position = 0; position < image.parts.length; position++) {
    const bytes = await next;
    next = fetch(image.parts[position + 1]);
    if (bytes === undefined) continue;
    whole.update(bytes);
    yield bytes;
  }
  if (whole.digest("hex") !== image.sha256)
    throw snapshotDamagedError(folder, "its image is another one");
}

async function readPart(store: ObjectStore, key: string, part: ImagePart): Promise<Uint8Array> {
  const object = await store.get(key, part.bytes);
  if (object === undefined) throw snapshotDamagedError(key, "it is missing");
  const { bytes } = object;
  const isWhole = bytes.length === part.bytes;
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  if (!isWhole || sha256 !== part.sha256) throw snapshotDamagedError(key, "its checksum is wrong");
  return bytes;
}
