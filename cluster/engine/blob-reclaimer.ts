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
/** Surveys are this many checks apart, and further if they would write more bytes per check. */
const SURVEY = { checksMin: 12, bytesPerCheck: MEBIBYTE };
/** One compaction covers about this much, since a node that stops must wait for it. */
const STEP_BYTES = 256 * MEBIBYTE;
/** The bounds of steps are keys of this length. */
const KEY_BYTES = 16;
const LAST_KEY = 256n ** BigInt(KEY_BYTES) - 1n;
/** These options make a compaction move the live values out of the oldest blob files. */
const MOVE_BLOBS = { blobGarbageCollectionPolicy: 1, bottommostLevelCompaction: 2 };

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
  readonly #timer: NodeJS.Timeout;
  #running: Promise<void> | undefined;
  #checksSinceSurvey = 0;
  /** An earlier run of the node may have left deletions that no survey has seen. */
  #hasWrites = true;
  #isClosed = false;

  constructor(session: CompactableSession, directory: string, onError: (error: unknown) => void) {
    this.#session = session;
    this.#directory = directory;
    this.#timer = setInterval(() => {
      this.#running ??= this.#check()
        .catch(onError)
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
    if (files === 0) return;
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
    if (!rewrites && !(isSurveyDue && this.#hasWrites && blobBytes > GARBAGE.bytesMax)) return;

    // A compaction that fills the disk would block all writes.
    const { bavail, bsize, blocks } = await promisify(statfs)(this.#directory);
    const usableBytes = blocks > 0 ? (bavail * bsize) / 2 : Number.POSITIVE_INFINITY;
    if (Math.min(tableBytes, STEP_BYTES) > usableBytes) return;
    this.#checksSinceSurvey = 0;
    this.#hasWrites = false;
    const movedBytes = Math.min(Math.max(STEP_BYTES, tableBytes), usableBytes / 2);
    const blobGarbageCollectionAgeCutoff = Math.min(1, movedBytes / blobBytes);
    try {
      await this.#compact(rewrites ? { ...MOVE_BLOBS, blobGarbageCollectionAgeCutoff } : {});
    } catch (error) {
      this.#hasWrites = true;
      throw error;
    }
  }

  async #compact(options: object): Promise<void> {
    const session = this.#session;
    for (let start = 0n; start < LAST_KEY && !this.#isClosed; ) {
      const end = await this.#endOfStep(start);
      const [first, last] = [start > 0n ? keyOf(start) : null, end < LAST_KEY ? keyOf(end) : null];
      await session._state.compactRange(session, first, last, options);
      start = end;
    }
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
    const text = await this.#session.getProperty(`rocksdb.${property}`);
    if (text === undefined) throw new Error(`RocksDB does not report ${property}`);
    return Number(text);
  }
}

function keyOf(number: bigint): Uint8Array {
  return Buffer.from(number.toString(16).padStart(2 * KEY_BYTES, "0"), "hex");
}
