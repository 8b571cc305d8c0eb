import { createReadStream } from "node:fs";
import { appendFile, mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { ArchivedPart as Part } from "./point-reader.ts";

const MEMORY_BYTES_MAX = 32 * 1024 * 1024;

/**
 * Regroups lists of parts by partition. The archive interleaves the records of all partitions, but
 * a restore needs them one partition at a time. Lists that do not fit into memory spill to files.
 */
export class PartSpool {
  readonly #folder: string;
  readonly #bytesMax: number;
  /** The JSON of each part, by partition. */
  readonly #lines = new Map<number, string[]>();
  readonly #spilled = new Set<number>();
  #bytes = 0;

  constructor(folder: string, bytesMax = MEMORY_BYTES_MAX) {
    this.#folder = folder;
    this.#bytesMax = bytesMax;
  }

  async add(records: readonly (readonly Part[])[]): Promise<void> {
    for (const [partitionId, parts] of records.entries()) {
      const lines = this.#lines.get(partitionId) ?? [];
      this.#lines.set(partitionId, lines);
      for (const line of parts.map((part) => JSON.stringify(part))) {
        lines.push(line);
        this.#bytes += line.length;
      }
    }
    if (this.#bytes > this.#bytesMax) await this.#spill();
  }

  /** Yields the parts of a partition. Call it only once for each partition. */
  async *take(partitionId: number): AsyncGenerator<Part> {
    if (this.#spilled.has(partitionId)) {
      const input = createReadStream(this.#pathOf(partitionId));
      try {
        for await (const line of createInterface({ input })) yield JSON.parse(line) as Part;
      } finally {
        input.destroy();
      }
      this.#spilled.delete(partitionId);
      const path = this.#spilled.size === 0 ? this.#folder : this.#pathOf(partitionId);
      await rm(path, { recursive: true });
    }
    for (const line of this.#lines.get(partitionId) ?? []) yield JSON.parse(line) as Part;
    this.#lines.delete(partitionId);
  }

  async #spill(): Promise<void> {
    // Before the first spill, remove any files that an interrupted restore has left.
    if (this.#spilled.size === 0) await rm(this.#folder, { recursive: true, force: true });
    await mkdir(this.#folder, { recursive: true });
    for (const [partitionId, lines] of this.#lines) {
      await appendFile(this.#pathOf(partitionId), lines.map((line) => `${line}\n`).join(""));
      this.#spilled.add(partitionId);
    }
    this.#lines.clear();
    this.#bytes = 0;
  }

  #pathOf(partitionId: number): string {
    return join(this.#folder, `${partitionId}.jsonl`);
  }
}
