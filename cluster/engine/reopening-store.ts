import { errorMessage } from "#base/error-message";
import type { KeyRange, KeyValueRow, ReadOnlyStore, ScanOptions } from "./key-value-engine.ts";

const MISSING_BLOB = /\.blob: No such file/;
/** A file that is still missing after this many new views is lost, and not just rewritten. */
const REOPENINGS_MAX = 3;
const MISSING_FILE = /\d\.(log|sst|blob)\b.*No such file|No such file.*\d\.(log|sst|blob)\b/;
/** On busy cores, an open takes about as long as the owner needs to fill its next file. */
const OPEN_ATTEMPTS_MAX = 10;

interface View {
  readonly store: Promise<ReadOnlyStore>;
  readers: number;
}

/**
 * Reads a store that another process writes. RocksDB opens a blob file only with its first read,
 * and by then the owner may have deleted it. The read then continues in a newer view of the store.
 */
export class ReopeningStore implements ReadOnlyStore {
  readonly #open: () => Promise<ReadOnlyStore>;
  #view: View;

  constructor(first: ReadOnlyStore, open: () => Promise<ReadOnlyStore>) {
    this.#open = open;
    this.#view = { store: Promise.resolve(first), readers: 0 };
  }

  get(key: Uint8Array) {
    return this.#read((store) => store.get(key));
  }

  getMany(keys: readonly Uint8Array[]) {
    return this.#read((store) => store.getMany(keys));
  }

  scan(range: KeyRange, options?: ScanOptions) {
    return this.#read((store) => store.scan(range, options));
  }

  async *iterate(range: KeyRange, options: ScanOptions = {}): AsyncGenerator<KeyValueRow> {
    let { limit = Number.POSITIVE_INFINITY } = options;
    let last: Uint8Array | undefined;
    for (let failures = 0; ; failures++) {
      const view = this.#enter();
      try {
        const rest = last === undefined ? range : restOf(range, last, options);
        for await (const row of (await view.store).iterate(rest, { ...options, limit })) {
          last = row.key;
          limit--;
          failures = 0;
          yield row;
        }
        return;
      } catch (error) {
        this.#reopenOrThrow(view, error, failures);
      } finally {
        await this.#leave(view);
      }
    }
  }

  close(): Promise<void> {
    return closeView(this.#view);
  }

  async #read<T>(read: (store: ReadOnlyStore) => Promise<T>): Promise<T> {
    for (let failures = 0; ; failures++) {
      const view = this.#enter();
      try {
        return await read(await view.store);
      } catch (error) {
        this.#reopenOrThrow(view, error, failures);
      } finally {
        await this.#leave(view);
      }
    }
  }

  #enter(): View {
    this.#view.readers++;
    return this.#view;
  }

  async #leave(view: View): Promise<void> {
    if (--view.readers === 0 && view !== this.#view) await closeView(view);
  }

  #reopenOrThrow(view: View, error: unknown, failures: number): void {
    if (failures >= REOPENINGS_MAX || !MISSING_BLOB.test(errorMessage(error))) throw error;
    if (view !== this.#view) return;
    this.#view = { store: this.#open(), readers: 0 };
    // The next read gets a failure to open, which must not count as unhandled until then.
    this.#view.store.catch(() => undefined);
  }
}

/**
 * Opens a reader, again if a flush or a compaction has deleted a file meanwhile. RocksDB fails,
 * unless a write-ahead log was gone before it looked. The reader would lack the rows of that.
 */
export async function openDespiteDeletions(
  open: () => Promise<ReadOnlyStore>,
  listFiles: () => readonly string[],
): Promise<ReadOnlyStore> {
  for (let count = 1; ; count++) {
    const store = await openWhole(open, listFiles).catch((error: unknown) => {
      if (!MISSING_FILE.test(errorMessage(error)) || count === OPEN_ATTEMPTS_MAX) throw error;
    });
    if (store !== undefined) return store;
    if (count === OPEN_ATTEMPTS_MAX)
      throw new Error("The store has flushed whenever a reader opened: try again under less load");
  }
}

/** Returns undefined if a write-ahead log has gone meanwhile. */
async function openWhole(open: () => Promise<ReadOnlyStore>, listFiles: () => readonly string[]) {
  const logs = new Set(listFiles().filter((name) => name.endsWith(".log")));
  const store = await open();
  let isWhole = false;
  try {
    isWhole = logs.isSubsetOf(new Set(listFiles()));
    return isWhole ? store : undefined;
  } finally {
    if (!isWhole) await store.close();
  }
}

async function closeView({ store }: View): Promise<void> {
  await (await store.catch(() => undefined))?.close();
}

function restOf({ start, end }: KeyRange, last: Uint8Array, { reverse }: ScanOptions): KeyRange {
  return reverse ? { start, end: last } : { start: Buffer.concat([last, Uint8Array.of(0)]), end };
}
