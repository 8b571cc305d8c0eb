import { StoreFailure } from "#base/store-failure";
import type {
  KeyRange,
  KeyValueEngine,
  KeyValueReader,
  KeyValueRow,
  KeyValueSnapshot,
  ScanOptions,
} from "./key-value-engine.ts";
import type { WriteBatch } from "./write-batch.ts";

/**
 * Returns an engine whose failed reads reject with a `StoreFailure`, after `onFailure` has got it.
 * A read of a closed store or a released snapshot says nothing about the disk, and keeps its error.
 */
export function watchReads(
  engine: KeyValueEngine,
  onFailure: (failure: StoreFailure) => void,
): KeyValueEngine {
  return new WatchedEngine(engine, (error) => {
    const failure = new StoreFailure(error);
    onFailure(failure);
    throw failure;
  });
}

class WatchedReader<Reader extends KeyValueReader> implements KeyValueReader {
  protected readonly inner: Reader;
  protected readonly fail: (error: unknown) => never;
  protected isClosed = false;

  constructor(inner: Reader, fail: (error: unknown) => never) {
    this.inner = inner;
    this.fail = (error) => {
      if (this.isClosed) throw error;
      return fail(error);
    };
  }

  get(key: Uint8Array) {
    return this.inner.get(key).catch(this.fail);
  }

  getMany(keys: readonly Uint8Array[]) {
    return this.inner.getMany(keys).catch(this.fail);
  }

  scan(range: KeyRange, options?: ScanOptions) {
    return this.inner.scan(range, options).catch(this.fail);
  }

  iterate(range: KeyRange, options?: ScanOptions): AsyncIterable<KeyValueRow> {
    const rows = this.inner.iterate(range, options)[Symbol.asyncIterator]();
    const watched: AsyncIterator<KeyValueRow> = {
      next: () => rows.next().catch(this.fail),
      return: async () =>
        (await rows.return?.().catch(this.fail)) ?? { done: true, value: undefined },
    };
    return { [Symbol.asyncIterator]: () => watched };
  }
}

class WatchedSnapshot extends WatchedReader<KeyValueSnapshot> implements KeyValueSnapshot {
  release(): Promise<void> {
    this.isClosed = true;
    return this.inner.release();
  }
}

class WatchedEngine extends WatchedReader<KeyValueEngine> implements KeyValueEngine {
  get directory(): string | undefined {
    return this.inner.directory;
  }

  get isFull(): boolean {
    return this.inner.isFull === true;
  }

  get compresses(): boolean {
    return this.inner.compresses === true;
  }

  adoptCompressed(compressed: Uint8Array): Uint8Array | undefined {
    return this.inner.adoptCompressed?.(compressed);
  }

  snapshot(): KeyValueSnapshot {
    return new WatchedSnapshot(this.inner.snapshot(), this.fail);
  }

  write(batch: WriteBatch): Promise<void> {
    return this.inner.write(batch);
  }

  flush(): Promise<void> {
    return this.inner.flush();
  }

  async compact(): Promise<void> {
    await this.inner.compact?.();
  }

  statistics(properties: readonly string[]) {
    return this.inner.statistics(properties);
  }

  close(): Promise<void> {
    this.isClosed = true;
    return this.inner.close();
  }
}
