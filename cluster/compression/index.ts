/** Compression of the large values in log records, rows and images. */
export { compress, decompress, forgetFrames, precompress, verifyCompressed } from "./compress.ts";
export { COMPRESSED_BYTES_MIN } from "./find-payloads.ts";
