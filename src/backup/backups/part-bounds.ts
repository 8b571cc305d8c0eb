import { crc32 } from "node:zlib";

const KIB = 1024;
/** A backup part that has reached this size is closed at the next table boundary. */
const TABLE_BYTES_MIN = 64 * KIB;
const BYTES_MIN = 256 * KIB;
/** The mean number of bytes by which a backup part grows beyond `BYTES_MIN`. */
const BYTES_MEAN = 768 * KIB;
const BYTES_MAX = 4096 * KIB;

/**
 * Returns a function that decides, for each row of an image in order, whether a new part starts
 * with it.
 *
 * This is content-defined chunking: the decision depends on the row's key, and hardly on earlier
 * rows. A change thus affects only its own part, and the next backup reuses the others. The first
 * row, which every record changes, is a part by itself.
 */
export function createPartSplitter(): (key: Uint8Array, rowBytes: number) => boolean {
  let [rows, bytes, table] = [0, 0, 0];
  return (key, rowBytes) => {
    const starts =
      rows++ === 1 ||
      bytes >= BYTES_MAX ||
      (bytes >= TABLE_BYTES_MIN && key[0] !== table) ||
      (bytes >= BYTES_MIN && crc32(key) % BYTES_MEAN < rowBytes);
    bytes = (starts ? 0 : bytes) + rowBytes;
    table = key[0] ?? 0;
    return starts;
  };
}
