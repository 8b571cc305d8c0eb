import { ByteWriter } from "#base/byte-writer";
import type { CommittedEntry } from "#cluster";
import { encodeImageBlock, IMAGE_BLOCK_KINDS } from "#runtime/partition-store/index";
import { encodeLogEntries } from "./log-blocks.ts";

/** Most bytes that are buffered for the archive. Beyond this, the archive reads the log instead. */
const BYTES_MAX = 4 * 1024 * 1024;

/**
 * Buffers a leader's newest records for the archive. Copying records as they commit is far cheaper
 * than reading them back from the log, where the records of all partitions are interleaved.
 */
export class LogTap {
  readonly #writer = new ByteWriter();
  /** Log index of each buffered record. `#ends` has its end offset in the buffer. */
  #indexes: number[] = [];
  #ends: number[] = [];
  /**
   * The buffer holds every record after this log index. Undefined until the first record is pushed.
   */
  #after: number | undefined;

  get after(): number | undefined {
    return this.#after;
  }

  push(entries: readonly CommittedEntry[]): void {
    for (const entry of entries) {
      this.#after ??= entry.index - 1;
      if (this.#writer.length + entry.data.length > BYTES_MAX) {
        this.#writer.cutTo(0);
        [this.#indexes, this.#ends, this.#after] = [[], [], entry.index];
        continue;
      }
      encodeLogEntries(this.#writer, [entry]);
      this.#indexes.push(entry.index);
      this.#ends.push(this.#writer.length);
    }
  }

  /** Removes the records up to an index, and returns them as a block. */
  take(upTo: number): Uint8Array {
    const count = this.#indexes.findLastIndex((index) => index <= upTo) + 1;
    const end = this.#ends[count - 1] ?? 0;
    const all = this.#writer.finish();
    this.#writer.writeRaw(all.subarray(end));
    this.#indexes = this.#indexes.slice(count);
    this.#ends = this.#ends.slice(count).map((each) => each - end);
    this.#after = upTo;
    return encodeImageBlock(IMAGE_BLOCK_KINDS.records, all.subarray(0, end));
  }
}
