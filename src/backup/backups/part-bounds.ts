import { crc32 } from "node:zlib";

const KIB = 1024;
/** From this size on, a part ends with its table. */
const TABLE_BYTES_MIN = 64 * KIB;
const BYTES_MIN = 256 * KIB;
/** Mean of what a part has beyond the minimum. */
const BYTES_MEAN = 768 * KIB;
const BYTES_MAX = 4096 * KIB;

/**
 * Decides for each row of an image in turn whether a new part starts with it.
 *
 * That depends on the row, and hardly on those before it. So a change affects its own part, and
 * the next backup finds the others again. The first row, which every record changes, stays alone.
 */
export function partBounds(): (key: Uint8Array, rowBytes: number) => boolean {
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
