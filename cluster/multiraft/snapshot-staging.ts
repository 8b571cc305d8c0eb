import { crc32 } from "node:zlib";

import { ClusterError } from "#base/cluster-error";
import type { Logger } from "#base/logger";
import type { DiskCallback, LogDisk, LogFile } from "../log-store/log-disk.ts";

/** An image of a group's state that is completely and durably on this node's disk. */
export interface StagedSnapshot {
  readonly group: number;
  /** Log index at which the snapshot was taken. */
  readonly index: number;
}

const PARTIAL_SUFFIX = ".partial";
const COMPLETE_SUFFIX = ".snapshot";
const COMPLETE_NAME = /^(\d+)-(\d+)\.snapshot$/;
/** Size of a frame's header, which holds its length and checksum. */
const FRAME_HEADER_BYTES = 8;
/** Frames are buffered up to this many bytes per write, since each write waits for the disk. */
const WRITE_BYTES = 4 * 1024 * 1024;
const WRITE_PARTS_MAX = 512;

/**
 * Stores images that were received and that their state machines have not restored yet, in one file
 * per group and index.
 *
 * A file is a sequence of frames. Each has a length, the checksum of all image bytes so far, and
 * its bytes. A frame of length zero ends the file. The file gets its final name once all of it is
 * durable.
 */
export class SnapshotStaging {
  readonly #disk: LogDisk;
  readonly #logger: Logger;
  /** These groups are receiving an image. A transfer can outlive the replica that it was for. */
  readonly #receiving = new Set<number>();

  constructor(disk: LogDisk, logger: Logger) {
    this.#disk = disk;
    this.#logger = logger;
  }

  /** Removes what a crash left unfinished; to be called before the first `stage`. */
  discardUnfinished(): void {
    for (const { name } of this.#disk.list()) {
      if (name.endsWith(PARTIAL_SUFFIX)) this.#disk.removeNow(name);
    }
  }

  find(group: number, index: number): StagedSnapshot | undefined {
    return this.#staged().find((staged) => staged.group === group && staged.index === index);
  }

  /**
   * Writes an image, and resolves when it is durable under its final name. If `chunks` or the disk
   * fail, the partial file is removed and the error is rethrown.
   * @throws ClusterError `SNAPSHOT_REFUSED` if the group is receiving another image, or if the
   *   replica has stopped meanwhile. No file stays then
   */
  async stage(
    staged: StagedSnapshot,
    chunks: AsyncIterable<Uint8Array>,
    replica: { readonly isStopped: boolean },
  ): Promise<void> {
    const { group } = staged;
    if (this.#receiving.has(group)) throw snapshotRefusedError(group, "another one is arriving");
    this.#receiving.add(group);
    const stopped = () => snapshotRefusedError(group, "the replica does not run");
    // A node sends one image at a time, so the rest of a useless one would hold up the others.
    async function* whileRunning(): AsyncIterable<Uint8Array> {
      for await (const chunk of chunks) {
        if (replica.isStopped) throw stopped();
        yield chunk;
      }
    }
    try {
      await this.#write(staged, whileRunning());
      if (!replica.isStopped) return;
      await this.#remove(staged);
      throw stopped();
    } finally {
      this.#receiving.delete(group);
    }
  }

  async #write(staged: StagedSnapshot, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const partial = nameOf(staged, PARTIAL_SUFFIX);
    const file = this.#disk.open(partial);
    try {
      await writeFrames(file, chunks);
    } catch (error) {
      file.close();
      await settled((done) => this.#disk.remove(partial, done)).catch(() => undefined);
      throw error;
    }
    file.close();
    await settled((done) => this.#disk.rename(partial, nameOf(staged, COMPLETE_SUFFIX), done));
  }

  /**
   * Reads an image back.
   *
   * @throws ClusterError `LOG_CORRUPTED` when it is damaged
   */
  async *read(staged: StagedSnapshot): AsyncIterable<Uint8Array> {
    const file = this.#disk.open(nameOf(staged, COMPLETE_SUFFIX));
    try {
      let position = 0;
      let checksum = 0;
      for (;;) {
        const header = file.read(position, FRAME_HEADER_BYTES);
        if (header.length < FRAME_HEADER_BYTES) throw damaged(staged, position);
        const view = new DataView(header.buffer, header.byteOffset, header.byteLength);
        const length = view.getUint32(0, true);
        const bytes = file.read(position + FRAME_HEADER_BYTES, length);
        checksum = crc32(bytes, checksum);
        const isWhole = bytes.length === length && view.getUint32(4, true) === checksum;
        if (!isWhole) throw damaged(staged, position);
        if (length === 0) return;
        position += FRAME_HEADER_BYTES + length;
        yield bytes;
      }
    } finally {
      file.close();
    }
  }

  /**
   * Removes the images of a group, except the one at index `kept`. A failed removal is harmless: it
   * is retried with the next image, or at the next start.
   */
  async removeAll(group: number, kept?: number): Promise<void> {
    for (const staged of this.#staged()) {
      if (staged.group === group && staged.index !== kept) await this.#remove(staged);
    }
  }

  #remove(staged: StagedSnapshot): Promise<void> {
    const name = nameOf(staged, COMPLETE_SUFFIX);
    return settled((done) => this.#disk.remove(name, done)).catch((error: unknown) => {
      this.#logger.warn("Could not remove an old snapshot", { name, error });
    });
  }

  #staged(): StagedSnapshot[] {
    const found: StagedSnapshot[] = [];
    for (const { name } of this.#disk.list()) {
      const match = COMPLETE_NAME.exec(name);
      if (match !== null) found.push({ group: Number(match[1]), index: Number(match[2]) });
    }
    return found;
  }
}

/** Creates the error that the sender of a refused snapshot receives. */
export function snapshotRefusedError(group: number, reason: string): ClusterError {
  return new ClusterError("SNAPSHOT_REFUSED", `A snapshot of group ${group}: ${reason}`, {
    details: { group },
  });
}

/**
 * Writes chunks as frames. It receives the next chunks while the previous ones are being written.
 */
async function writeFrames(file: LogFile, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  let [position, checksum, bytesWaiting] = [0, 0, 0];
  let waiting: Uint8Array[] = [];
  let writing = Promise.resolve();
  const add = (bytes: Uint8Array): void => {
    const header = new DataView(new ArrayBuffer(FRAME_HEADER_BYTES));
    checksum = crc32(bytes, checksum);
    header.setUint32(0, bytes.length, true);
    header.setUint32(4, checksum, true);
    waiting.push(new Uint8Array(header.buffer), bytes);
    bytesWaiting += FRAME_HEADER_BYTES + bytes.length;
  };
  const startWrite = async (): Promise<void> => {
    await writing;
    const [parts, start] = [waiting, position];
    [waiting, position, bytesWaiting] = [[], position + bytesWaiting, 0];
    writing = settled((done) => file.write(parts, start, done));
    writing.catch(() => undefined);
  };
  try {
    for await (const chunk of chunks) {
      // Skip empty chunks, since an empty frame marks the end.
      if (chunk.length > 0) add(chunk);
      if (bytesWaiting >= WRITE_BYTES || waiting.length >= WRITE_PARTS_MAX) await startWrite();
    }
    add(new Uint8Array(0));
    await startWrite();
  } finally {
    await writing;
  }
}

function settled(operation: (done: DiskCallback) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    operation((error) => {
      if (error) reject(error);
      else resolve();
    });
  });
}

function nameOf({ group, index }: StagedSnapshot, suffix: string): string {
  return `${group}-${index}${suffix}`;
}

function damaged(staged: StagedSnapshot, offset: number): ClusterError {
  const name = nameOf(staged, COMPLETE_SUFFIX);
  return new ClusterError(
    "LOG_CORRUPTED",
    `The received snapshot ${name} is damaged at offset ${offset}. Remove this replica`,
    { details: { ...staged, offset } },
  );
}
