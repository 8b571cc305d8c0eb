import { statfs } from "node:fs";
import { promisify } from "node:util";

/** The part of RocksDB's binding that `BlobReclaimer` uses. */
export interface CompactableSession {
  getProperty(name: string): Promise<string | undefined>;
  /** Returns the size of a range's rows in table files, not counting the rows in memory. */
  approximateSize(start: Uint8Array, end: Uint8Array): Promise<number>;
  /** The session's own `compactRange` mistakes binary keys for options. */
  readonly _state: {
    compactRange(session: unknown, start: Bound, end: Bound, options: object): Promise<void>;
  };
}

type Bound = Uint8Array | null;

const MEBIBYTE = 1024 * 1024;
const CHECK_INTERVAL_MS = 5_000;
/** Blob files are rewritten while they hold more garbage than both of these. */
const GARBAGE = { bytesMax: 16 * MEBIBYTE, shareMax: 1 / 3 };
/** They are also rewritten while there are too many, since each of them stays open. */
const FILES = { countMin: 256, averageBytesMin: 8 * MEBIBYTE };
/** Surveys are this many checks apart, and one check for so many bytes of table files. */
const SURVEY = { checksMin: 12, bytesPerCheck: MEBIBYTE };
/** One compaction covers keys with this many bytes, since a node that stops must wait for it. */
const STEP_BYTES = 256 * MEBIBYTE;
/** It may write this much, since the files of the upper levels span all keys. */
const STEP_OUTPUT_BYTES = 4 * STEP_BYTES;
/** The bounds of steps are keys of this length. */
const KEY_BYTES = 16;
const LAST_KEY = 256n ** BigInt(KEY_BYTES) - 1n;
/** The last level may hold deleted keys too, which a snapshot has kept alive. */
const ALL_LEVELS = { bottommostLevelCompaction: 2 };
/** These options also move the live values out of the oldest blob files. */
const MOVE_BLOBS = { ...ALL_LEVELS, blobGarbageCollectionPolicy: 1 };
const BLOB_FILE =
  /^blob_file_number: (\d+) .*total_blob_bytes: (\d+) .*garbage_blob_bytes: (\d+)/gm;
const NO_SPACE = "the disk has too little free space to rewrite files";

/** Gets the error of a failed attempt, and undefined after a good one or if none is needed. */
type OutcomeListener = (error: unknown) => void;

interface BlobFile {
  readonly number: number;
  readonly liveBytes: number;
}

/**
 * Returns the space of deleted large values to the disk.
 *
 * RocksDB learns that a value is garbage only when a compaction drops its key, which may never
 * happen on a quiet node. So this class compacts the table files now and then (a survey). That
 * deletes the blob files without live values. It rewrites the others only when they waste much,
 * whereas RocksDB's own collection copies the oldest quarter in every compaction.
 */
export class BlobReclaimer {
  readonly #session: CompactableSession;
  readonly #directory: string;
  readonly #onOutcome: OutcomeListener;
  readonly #timer: NodeJS.Timeout;
  #running: Promise<void> | undefined;
  #checksSinceSurvey = 0;
  /** An earlier run of the node may have left deletions that no survey has seen. */
  #hasWrites = true;
  #isClosed = false;

  constructor(session: CompactableSession, directory: string, onOutcome: OutcomeListener) {
    this.#session = session;
    this.#directory = directory;
    this.#onOutcome = onOutcome;
    this.#timer = setInterval(() => {
      this.#running ??= this.#check()
        .catch(onOutcome)
        .finally(() => {
          this.#running = undefined;
        });
    }, CHECK_INTERVAL_MS).unref();
  }

  noteWrite(): void {
    this.#hasWrites = true;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    await this.#running;
  }

  async #check(): Promise<void> {
    const files = await this.#read("num-blob-files");
    if (files === 0) return this.#onOutcome(undefined);
    const blobBytes = await this.#read("live-blob-file-size");
    const garbageBytes = await this.#read("live-blob-file-garbage-size");
    const tableBytes = await this.#read("live-sst-files-size");
    const checksMin = Math.max(SURVEY.checksMin, tableBytes / SURVEY.bytesPerCheck);
    const isSurveyDue = ++this.#checksSinceSurvey >= checksMin;
    const isWasteful =
      garbageBytes > Math.max(GARBAGE.bytesMax, blobBytes * GARBAGE.shareMax) ||
      files > FILES.countMin + blobBytes / FILES.averageBytesMin;
    // A rewrite compacts all table files, so it waits for a survey unless it frees more than those.
    const rewrites = isWasteful && (isSurveyDue || garbageBytes > tableBytes);
    const surveys = isSurveyDue && this.#hasWrites && blobBytes > GARBAGE.bytesMax;
    if (!rewrites && !surveys) return isSurveyDue ? this.#onOutcome(undefined) : undefined;
    const spareBytes = await this.#spareBytes(tableBytes);
    const movable = rewrites ? await this.#listFiles() : [];
    const wantedBytes = Math.max(2 * STEP_BYTES, tableBytes, movable[0]?.liveBytes ?? 0);
    const lastFile = lastFileToMove(movable, Math.min(wantedBytes, spareBytes));
    if (lastFile === undefined && !isSurveyDue) return;
    this.#checksSinceSurvey = 0;
    const lacksSpace = spareBytes < 0 || (rewrites && lastFile === undefined);
    if (lacksSpace) this.#onOutcome(new Error(NO_SPACE));
    if (spareBytes < 0 || (lastFile === undefined && !surveys)) return;

    this.#hasWrites = false;
    let isComplete = false;
    try {
      isComplete = await this.#compact(lastFile ?? 0, tableBytes);
      if (!lacksSpace) this.#onOutcome(undefined);
    } finally {
      if (!isComplete) this.#hasWrites = true;
    }
  }

  /** Returns false if it may have left deleted keys. */
  async #compact(lastFile: number, tableBytes: number): Promise<boolean> {
    const session = this.#session;
    const hasSnapshots = (await this.#read("num-snapshots")) > 0;
    for (let start = 0n; start < LAST_KEY;) {
      const end = await this.#endOfStep(start);
      const files = await this.#listFiles();
      if ((await this.#spareBytes(tableBytes)) < 0 || this.#isClosed) return false;
      const count = files.filter(({ number }) => number <= lastFile).length;
      // The cutoff is a share of the number of files, which RocksDB rounds down.
      const blobGarbageCollectionAgeCutoff = Math.min(1, (count + 0.5) / files.length);
      const options = count > 0 ? { ...MOVE_BLOBS, blobGarbageCollectionAgeCutoff } : ALL_LEVELS;
      const [first, last] = [start > 0n ? keyOf(start) : null, end < LAST_KEY ? keyOf(end) : null];
      await session._state.compactRange(session, first, last, options);
      start = end;
    }
    return !hasSnapshots;
  }

  /** Returns the space for moved values. A compaction that fills the disk would block writes. */
  async #spareBytes(tableBytes: number): Promise<number> {
    const { bavail, bsize, blocks } = await promisify(statfs)(this.#directory);
    // Some file systems do not report their space.
    if (blocks === 0) return Number.POSITIVE_INFINITY;
    return (bavail * bsize) / 2 - Math.min(tableBytes, STEP_OUTPUT_BYTES);
  }

  /** Lists the blob files, oldest first. */
  async #listFiles(): Promise<readonly BlobFile[]> {
    const lines = (await this.#readText("sstables")).matchAll(BLOB_FILE);
    return Array.from(lines, ([, number, total, garbage]) => {
      return { number: Number(number), liveBytes: Number(total) - Number(garbage) };
    });
  }

  /** Finds by bisection the key at which the table files from `start` on exceed `STEP_BYTES`. */
  async #endOfStep(start: bigint): Promise<bigint> {
    const fits = async (end: bigint) =>
      (await this.#session.approximateSize(keyOf(start), keyOf(end))) <= STEP_BYTES;
    if (await fits(LAST_KEY)) return LAST_KEY;
    let [low, high] = [start, LAST_KEY];
    while (high - low > 1n) {
      const middle = (low + high) / 2n;
      if (await fits(middle)) low = middle;
      else high = middle;
    }
    return high;
  }

  async #read(property: string): Promise<number> {
    return Number(await this.#readText(property));
  }

  async #readText(property: string): Promise<string> {
    const text = await this.#session.getProperty(`rocksdb.${property}`);
    if (text === undefined) throw new Error(`RocksDB does not report ${property}`);
    return text;
  }
}

/**
 * Returns the newest of the oldest files whose live values may be moved, or undefined if none fits.
 * It takes half of those that fit, since RocksDB applies the cutoff again in the last level.
 */
export function lastFileToMove(files: readonly BlobFile[], bytesMax: number): number | undefined {
  let [count, bytes] = [0, 0];
  for (const { liveBytes } of files) {
    bytes += liveBytes;
    if (bytes > bytesMax) break;
    count++;
  }
  return files[Math.ceil(count / 2) - 1]?.number;
}

function keyOf(number: bigint): Uint8Array {
  return Buffer.from(number.toString(16).padStart(2 * KEY_BYTES, "0"), "hex");
}
