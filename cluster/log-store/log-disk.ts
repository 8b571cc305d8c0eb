import {
  close,
  closeSync,
  constants,
  fdatasync,
  fsync,
  mkdirSync,
  open,
  openSync,
  readdirSync,
  readSync,
  rename,
  statfs,
  statSync,
  unlink,
  unlinkSync,
  write,
  writev,
} from "node:fs";
import { join } from "node:path";
import { operatingSystem } from "#async/operating-system";
import { syncDirectory } from "#async/sync-directory";

/** Called once: with the error on failure, or without one on success. */
export type DiskCallback = (error?: NodeJS.ErrnoException | null) => void;

/** A file of the log, open for durable writes. */
export interface LogFile {
  /**
   * Writes all parts consecutively from `position` on, and calls back once they are durable. Only
   * one write may run at a time.
   */
  write(parts: readonly Uint8Array[], position: number, callback: DiskCallback): void;
  /** Reads up to `length` bytes; fewer at the end of the file. */
  read(position: number, length: number): Uint8Array;
  close(): void;
}

/** A file found in the log's directory. */
export interface LogFileInfo {
  readonly name: string;
  readonly bytes: number;
}

/** A request to create a log file and fill it with zeros. */
export interface PreallocationRequest {
  readonly name: string;
  readonly bytes: number;
  /**
   * Polled during preallocation. Once it returns true, the rest is skipped and the file is
   * unusable.
   */
  isCancelled(): boolean;
}

/**
 * The disk that holds the log. It is an interface, so that simulations and fault tests can supply
 * their own.
 */
export interface LogDisk {
  /** Bytes that the log could still write, as of the last `checkSpace`; undefined if unknown. */
  readonly spareBytes?: number | undefined;
  list(): LogFileInfo[];
  /** Opens a file, which is created when it is missing. */
  open(name: string): LogFile;
  /**
   * Succeeds while the file system has more free space than the reserve that its other users need
   * to finish their work.
   */
  checkSpace?(callback: DiskCallback): void;
  /** Creates a file of zeros whose blocks are allocated and durable. */
  preallocate(request: PreallocationRequest, callback: DiskCallback): void;
  /** Renames durably. */
  rename(from: string, to: string, callback: DiskCallback): void;
  remove(name: string, callback: DiskCallback): void;
  /** Removes a file synchronously, at startup. */
  removeNow(name: string): void;
}

const PREALLOCATE_CHUNK_BYTES = 256 * 1024;
const FILE_MODE = 0o600;
/**
 * Disk space that the log leaves free, so that the key-value store on the same disk does not run
 * out. On small file systems the reserve is the fraction `RESERVE_PART` of their size.
 */
const RESERVE_BYTES = 256 * 1024 * 1024;
const RESERVE_PART = 1 / 8;
const SPACE_CHECK_INTERVAL_MS = 250;

/**
 * A `LogDisk` on a real directory. Callbacks run in a later turn of the event loop, except that
 * `checkSpace` calls back immediately if a recent check succeeded.
 */
export class DirectoryLogDisk implements LogDisk {
  spareBytes: number | undefined;
  readonly #directory: string;
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(directory: string) {
    this.#directory = directory;
  }

  checkSpace(callback: DiskCallback): void {
    const nowMs = performance.now();
    if (nowMs - this.#checkedAtMs < SPACE_CHECK_INTERVAL_MS) {
      callback();
      return;
    }
    statfs(this.#directory, (error, found) => {
      // Some file systems do not report their free space. There, only a failed write reveals a full
      // disk.
      const isKnown = error === null && found.blocks > 0;
      this.spareBytes = isKnown ? found.bavail * found.bsize - reserveOf(found) : undefined;
      const isLow = (this.spareBytes ?? 0) < 0;
      if (!isLow) this.#checkedAtMs = nowMs;
      callback(isLow ? Object.assign(new Error("Too little space"), { code: "ENOSPC" }) : null);
    });
  }

  list(): LogFileInfo[] {
    return readdirSync(this.#directory).flatMap((name) => {
      // A concurrent removal may have deleted the file since it was listed.
      const found = statSync(this.#path(name), { throwIfNoEntry: false });
      return found === undefined ? [] : { name, bytes: found.size };
    });
  }

  open(name: string): LogFile {
    return new DurableFile(this.#path(name));
  }

  preallocate(request: PreallocationRequest, callback: DiskCallback): void {
    const path = this.#path(request.name);
    open(path, "w", FILE_MODE, (error, descriptor) => {
      if (error !== null) return callback(error);
      writeZeros(descriptor, request, (writeError) => {
        close(descriptor, () => {
          if (!writeError) return callback();
          // Remove the partly preallocated file, which may have filled the disk that the key-value
          // store needs too.
          unlink(path, () => callback(writeError));
        });
      });
    });
  }

  rename(from: string, to: string, callback: DiskCallback): void {
    rename(this.#path(from), this.#path(to), (error) => {
      if (error !== null) return callback(error);
      this.#syncDirectory(callback);
    });
  }

  remove(name: string, callback: DiskCallback): void {
    unlink(this.#path(name), callback);
  }

  removeNow(name: string): void {
    unlinkSync(this.#path(name));
  }

  #syncDirectory(callback: DiskCallback): void {
    open(this.#directory, "r", (error, descriptor) => {
      if (error !== null) return callback(error);
      fsync(descriptor, (syncError) => close(descriptor, () => callback(syncError)));
    });
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}

function reserveOf({ blocks, bsize }: { readonly blocks: number; readonly bsize: number }): number {
  return Math.min(RESERVE_BYTES, blocks * bsize * RESERVE_PART);
}

/**
 * A file that is written with `O_DSYNC`, so that one trip to the thread pool makes a write durable.
 * That was measured at three quarters of the CPU time and latency of `write` followed by
 * `fdatasync`. Where `O_DSYNC` leaves the data in the drive's cache, as on macOS, `fdatasync` is
 * used instead.
 */
class DurableFile implements LogFile {
  readonly #descriptor: number;

  constructor(path: string) {
    const sync = operatingSystem.syncsWithWrite ? constants.O_DSYNC : 0;
    this.#descriptor = openSync(path, constants.O_RDWR | constants.O_CREAT | sync, FILE_MODE);
  }

  write(parts: readonly Uint8Array[], position: number, callback: DiskCallback): void {
    const [only] = parts;
    const onWritten = (error: NodeJS.ErrnoException | null, written: number): void => {
      const rest = error === null ? partsAfter(parts, written) : [];
      const needsSync = error === null && !operatingSystem.syncsWithWrite;
      if (rest.length === 0 && needsSync) fdatasync(this.#descriptor, callback);
      else if (rest.length === 0) callback(error);
      else if (written === 0) callback(new Error("A write to the log made no progress"));
      else this.write(rest, position + written, callback);
    };
    if (parts.length === 1 && only !== undefined) {
      write(this.#descriptor, only, 0, only.length, position, onWritten);
    } else writev(this.#descriptor, parts, position, onWritten);
  }

  read(position: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    let done = 0;
    while (done < length) {
      const count = readSync(this.#descriptor, bytes, done, length - done, position + done);
      if (count === 0) break;
      done += count;
    }
    return bytes.subarray(0, done);
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

/** Returns the remainder of `parts` after their first `written` bytes. */
function partsAfter(parts: readonly Uint8Array[], written: number): readonly Uint8Array[] {
  let rest = written;
  for (const [i, part] of parts.entries()) {
    if (rest < part.length) return [part.subarray(rest), ...parts.slice(i + 1)];
    rest -= part.length;
  }
  return [];
}

/** Opens a directory as a `LogDisk`, and creates it if it is missing. */
export function createLogDisk(directory: string): LogDisk {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  syncDirectory(directory);
  return new DirectoryLogDisk(directory);
}

/**
 * Fills a file with zeros. It writes and syncs small chunks, so that the log's own writes do not
 * wait behind a large one.
 */
function writeZeros(
  descriptor: number,
  request: PreallocationRequest,
  callback: DiskCallback,
): void {
  const { bytes } = request;
  const zeros = new Uint8Array(Math.min(bytes, PREALLOCATE_CHUNK_BYTES));
  let position = 0;
  const next = (error?: NodeJS.ErrnoException | null): void => {
    if (error || position >= bytes || request.isCancelled()) {
      callback(error);
      return;
    }
    const length = Math.min(zeros.length, bytes - position);
    write(descriptor, zeros, 0, length, position, (writeError, written) => {
      if (writeError !== null) return callback(writeError);
      position += written;
      fdatasync(descriptor, next);
    });
  };
  next();
}
