/** Writes and reads streams of bytes as parts in the store. */
import { subtle } from "node:crypto";
import type { ObjectStore } from "#platform/object-store/object-store";
import { type BackupPart, backupDamagedError, getBackupObject, sha256Of } from "./backup-format.ts";

/** The most concurrent uploads or downloads of parts for one stream. */
const PARTS_AT_ONCE = 4;
const POOLED_BYTES_MIN = 128 * 1024;

export interface PartWriterOptions {
  readonly store: ObjectStore;
  /** The prefix of each key. The part's checksum follows it. */
  readonly prefix: string;
  /** Parts up to this size are stored inline instead of as objects. */
  readonly inlineBytesMax: number;
  /**
   * Objects that already exist. A part with the same checksum refers to them instead of being
   * written.
   */
  readonly known?: readonly BackupPart[];
}

/** Uploads parts in the background while the caller produces the next ones. */
export class PartWriter {
  readonly #options: PartWriterOptions;
  readonly #known = new Map<string, BackupPart>();
  readonly #parts: Promise<BackupPart>[] = [];
  #pieces: Uint8Array[] = [];
  #bytes = 0;

  constructor(options: PartWriterOptions) {
    this.#options = options;
    for (const part of options.known ?? []) if ("key" in part) this.#known.set(part.sha256, part);
  }

  /** The size of the current part so far. */
  get bytes(): number {
    return this.#bytes;
  }

  add(piece: Uint8Array): void {
    this.#pieces.push(piece);
    this.#bytes += piece.length;
  }

  /** Starts to upload the current part. Resolves when another upload may start. */
  async endPart(): Promise<void> {
    if (this.#bytes === 0) return;
    this.#parts.push(started(this.#write(Buffer.concat(this.#pieces))));
    [this.#pieces, this.#bytes] = [[], 0];
    await this.#parts.at(-PARTS_AT_ONCE);
  }

  /** Resolves when all parts are durable. */
  async finish(): Promise<BackupPart[]> {
    await this.endPart();
    return Promise.all(this.#parts);
  }

  async #write(bytes: Buffer): Promise<BackupPart> {
    const { store, prefix, inlineBytesMax } = this.#options;
    if (bytes.length <= inlineBytesMax) return { base64: bytes.toString("base64") };
    const sha256 = await checksumOf(bytes, store);
    const known = this.#known.get(sha256);
    if (known !== undefined) return known;
    const key = prefix + sha256;
    await store.put(key, bytes, { sha256 });
    return { key, bytes: bytes.length, sha256 };
  }
}

/** Large parts are hashed in the thread pool, so that a backup or a restore uses several cores. */
async function checksumOf(bytes: Uint8Array, { isSimulated }: ObjectStore): Promise<string> {
  if (bytes.length < POOLED_BYTES_MIN || isSimulated) return sha256Of(bytes);
  const digest = await subtle.digest("SHA-256", bytes as Uint8Array<ArrayBuffer>);
  return Buffer.from(digest).toString("hex");
}

/** Writes bytes as one part. */
export async function writePart(
  options: PartWriterOptions,
  bytes: Uint8Array,
): Promise<BackupPart> {
  const writer = new PartWriter(options);
  writer.add(bytes);
  const [part = { base64: "" }] = await writer.finish();
  return part;
}

/**
 * Reads a part, and verifies the checksum of a part that is stored as an object.
 * @throws ServerError `BACKUP_DAMAGED`, or the store's error
 */
export async function readPart(store: ObjectStore, part: BackupPart): Promise<Uint8Array> {
  if (!("key" in part)) return Buffer.from(part.base64, "base64");
  const object = await getBackupObject(store, part.key, part.bytes);
  if (object === undefined) throw backupDamagedError(part.key, "it is missing");
  const sha256 = await checksumOf(object.bytes, store);
  if (sha256 !== part.sha256) throw backupDamagedError(part.key, "its checksum is wrong");
  return object.bytes;
}

export function readParts(
  store: ObjectStore,
  parts: Iterable<BackupPart> | AsyncIterable<BackupPart>,
): AsyncGenerator<Uint8Array> {
  return mapConcurrentlyInOrder(parts, PARTS_AT_ONCE, (part) => readPart(store, part));
}

/**
 * Runs `work` for up to `atOnce` items concurrently, and yields the results in the order of the
 * items.
 */
export async function* mapConcurrentlyInOrder<Item, Result>(
  items: Iterable<Item> | AsyncIterable<Item>,
  atOnce: number,
  work: (item: Item) => Promise<Result>,
): AsyncGenerator<Result> {
  const running: Promise<Result>[] = [];
  for await (const item of items) {
    running.push(started(work(item)));
    if (running.length >= atOnce) yield await (running.shift() as Promise<Result>);
  }
  for (const result of running) yield await result;
}

/**
 * Suppresses the unhandled rejection of a promise that is awaited later, or never if something else
 * fails first.
 */
function started<T>(work: Promise<T>): Promise<T> {
  work.catch(() => undefined);
  return work;
}

export function totalPartBytes(parts: readonly BackupPart[]): number {
  const sizeOf = (part: BackupPart) =>
    "key" in part ? part.bytes : Buffer.byteLength(part.base64, "base64");
  return parts.reduce((sum, part) => sum + sizeOf(part), 0);
}

export function partObjectKeys(parts: readonly BackupPart[]): string[] {
  return parts.flatMap((part) => ("key" in part ? [part.key] : []));
}
