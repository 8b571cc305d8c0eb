// Writes tarballs and zip files in memory. The build cannot rely on tar, npm or Python, and the
// same files must make the same bytes, since the lock files of projects record their checksum.
import { gzipSync, zipSync } from "fflate";
import { createTar } from "nanotar";

const TAR_NAME_BYTES = 100;
/** npm gives every file this time. */
const TAR_ATTRIBUTES = { mtime: Date.UTC(1985, 9, 26, 8, 15), mode: "644", uid: 0, gid: 0 };
/** A readable file made on Unix. Zip files record local time. */
const ZIP_ATTRIBUTES = { mtime: new Date(1980, 0, 1), os: 3, attrs: 0o100644 << 16 };

/** @param {Map<string, string | Buffer>} files contents by path */
export function tarball(files) {
  const entries = [...files].map(([name, content]) => {
    if (Buffer.byteLength(name) > TAR_NAME_BYTES) throw new Error(`${name} is too long for tar`);
    return { name, data: Buffer.from(content) };
  });
  // An archive ends with two empty blocks, which `createTar` leaves out at some sizes.
  const tar = Buffer.concat([createTar(entries, { attrs: TAR_ATTRIBUTES }), Buffer.alloc(1024)]);
  return gzipSync(tar, { level: 9, mtime: 0 });
}

/** @param {Map<string, string | Buffer>} files contents by path */
export function zip(files) {
  const entries = [...files].map(([path, content]) => [path, Buffer.from(content)]);
  return zipSync(Object.fromEntries(entries), { level: 9, ...ZIP_ATTRIBUTES });
}
