// Writes tarballs and zip files in memory. The build cannot rely on tar, npm or Python, and the
// same files must make the same bytes, since the lock files of projects record their checksum.
import { gzipSync } from "node:zlib";

const BLOCK_BYTES = 512;
const TAR_NAME_BYTES = 100;
/** npm gives every file this time, in seconds since 1970. */
const TAR_TIME = 499_162_500;
/** 1 January 1980, the earliest date of a zip file. */
const ZIP_DATE = 0x21;
const ZIP_VERSION = 20;
const UTF8_NAMES = 0x800;
const DEFLATED = 8;
const MADE_ON_UNIX = 0x300;
const READABLE_FILE = 0o100644;

/** @param {Map<string, string | Buffer>} files contents by path */
export function tarball(files) {
  const blocks = [...files].flatMap(([path, content]) => {
    const bytes = Buffer.from(content);
    const padding = Buffer.alloc(-bytes.length & (BLOCK_BYTES - 1));
    return [tarHeader(path, bytes.length), bytes, padding];
  });
  return gzipSync(Buffer.concat([...blocks, Buffer.alloc(2 * BLOCK_BYTES)]), { level: 9 });
}

/** The header of a regular file in the format ustar. */
function tarHeader(path, size) {
  if (Buffer.byteLength(path) > TAR_NAME_BYTES) throw new Error(`${path} is too long for tar`);
  const octal = (number, digits) => `${number.toString(8).padStart(digits, "0")}\0`;
  const header = Buffer.alloc(BLOCK_BYTES);
  header.write(path);
  const owners = octal(0, 7).repeat(2);
  // The checksum counts its own eight bytes as spaces.
  header.write(`${octal(0o644, 7)}${owners}${octal(size, 11)}${octal(TAR_TIME, 11)}        0`, 100);
  header.write("ustar\u000000", 257);
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  header.write(octal(checksum, 6), 148);
  return header;
}

/** @param {Map<string, string | Buffer>} files contents by path */
export function zip(files) {
  const entries = [];
  const directory = [];
  let offset = 0;
  for (const [path, content] of files) {
    const name = Buffer.from(path);
    // A gzip file has the same deflated bytes and the same CRC, for which Node 18 has no function.
    const gzipped = gzipSync(content, { level: 9 });
    const deflated = gzipped.subarray(10, -8);
    const description = Buffer.concat([
      shorts(ZIP_VERSION, UTF8_NAMES, DEFLATED, 0, ZIP_DATE),
      gzipped.subarray(-8, -4),
      longs(deflated.length, Buffer.byteLength(content)),
      shorts(name.length, 0),
    ]);
    const entry = Buffer.concat([longs(0x04034b50), description, name, deflated]);
    entries.push(entry);
    directory.push(longs(0x02014b50), shorts(MADE_ON_UNIX | ZIP_VERSION), description);
    directory.push(shorts(0, 0, 0, 0, READABLE_FILE), longs(offset), name);
    offset += entry.length;
  }
  const listing = Buffer.concat(directory);
  const end = [longs(0x06054b50), shorts(0, 0, files.size, files.size)];
  return Buffer.concat([...entries, listing, ...end, longs(listing.length, offset), shorts(0)]);
}

function shorts(...numbers) {
  return Buffer.from(numbers.flatMap((number) => [number & 0xff, number >>> 8]));
}

function longs(...numbers) {
  return shorts(...numbers.flatMap((number) => [number & 0xffff, number >>> 16]));
}
