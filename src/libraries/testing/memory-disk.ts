import type { DirectoryFiles, LogDisk, LogFile } from "#cluster";

/** An in-memory log disk. Like a real disk, it calls back asynchronously. */
export class MemoryDisk implements LogDisk {
  readonly #files = new Map<string, MemoryFile>();

  list(): { readonly name: string; readonly bytes: number }[] {
    return [...this.#files].map(([name, { bytes }]) => ({ name, bytes: bytes.length }));
  }

  open(name: string): LogFile {
    const file = this.#files.get(name) ?? new MemoryFile();
    this.#files.set(name, file);
    return file;
  }

  preallocate({ name }: { readonly name: string }, callback: () => void): void {
    // Allocate nothing: the file grows as it is written, and most tests write little.
    this.#files.set(name, new MemoryFile());
    setImmediate(callback);
  }

  rename(from: string, to: string, callback: () => void): void {
    const file = this.#files.get(from);
    this.#files.delete(from);
    if (file !== undefined) this.#files.set(to, file);
    setImmediate(callback);
  }

  remove(name: string, callback: () => void): void {
    this.#files.delete(name);
    setImmediate(callback);
  }

  removeNow(name: string): void {
    this.#files.delete(name);
  }
}

class MemoryFile implements LogFile {
  bytes = Buffer.alloc(0);
  #usedBytes = 0;

  write(parts: readonly Uint8Array[], position: number, callback: () => void): void {
    let at = position;
    for (const part of parts) {
      this.#reach(at + part.length);
      this.bytes.set(part, at);
      at += part.length;
    }
    setImmediate(callback);
  }

  read(position: number, length: number): Uint8Array {
    return Uint8Array.from(this.bytes.subarray(position, position + length));
  }

  close(): void {
    // An in-memory file has nothing to close.
  }

  /** Grows by doubling, so that a long log is not copied at each write. */
  #reach(length: number): void {
    this.#usedBytes = Math.max(this.#usedBytes, length);
    if (length <= this.bytes.buffer.byteLength) {
      this.bytes = Buffer.from(this.bytes.buffer, 0, this.#usedBytes);
      return;
    }
    const grown = Buffer.from(new ArrayBuffer(2 * length), 0, this.#usedBytes);
    grown.set(this.bytes);
    this.bytes = grown;
  }
}

/** Returns an in-memory store for the small files of a data directory. */
export function memoryFiles(path: string): DirectoryFiles {
  const texts = new Map<string, string>();
  return {
    path,
    list: () => [...texts.keys()],
    read: (name) => texts.get(name),
    write: (name, text) => void texts.set(name, text),
    release: () => undefined,
  };
}
