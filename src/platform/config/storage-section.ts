import { byteSize, decimal } from "./leaf.ts";

/** Root-level keys for the memory of the key-value engine. */
export const storageShape = {
  "rocksdb-total-memory-size": byteSize()
    .default(2_147_483_648)
    .describe("Memory of the storage engine."),
  "rocksdb-total-memtables-ratio": decimal({ min: 0.1, max: 1 })
    .default(0.85)
    .describe("Share of that memory for what is not written yet."),
};
