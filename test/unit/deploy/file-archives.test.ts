import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
// @ts-expect-error The build runs before anything is compiled, so it has no types.
import { tarball } from "../../../deploy/packages/file-archives.js";

const BLOCK_BYTES = 512;

test.for([17, 18, 19])("a tar file with %i blocks of data ends with two empty blocks", (blocks) => {
  const tar = gunzipSync(tarball(new Map([["file", "x".repeat(blocks * BLOCK_BYTES)]])));

  expect(tar.subarray(-2 * BLOCK_BYTES).every((byte) => byte === 0)).toBe(true);
});
