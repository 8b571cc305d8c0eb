import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { errorMessage } from "#base/error-message";
import { usageError } from "../../operator/operator-error.ts";

/** Buffered lines are flushed when they reach this size. */
const BUFFER_BYTES = 256 * 1024;
const OWNER_ONLY = 0o600;
const LINE_END = Buffer.from("}\n");

/**
 * Writes an export as lines of `{"kind":…,"row":…}`. The file gets its final name only when it is
 * complete. Writes are synchronous, so the node cannot send faster than the disk writes.
 */
export class ExportFile {
  /** Number of lines written, by kind. */
  readonly counts: Record<string, number> = {};
  readonly #path: string;
  readonly #partial: string;
  readonly #descriptor: number;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #isOpen = true;

  /** @throws OperatorError if the file exists and may not be replaced, or cannot be written */
  constructor(path: string, mayReplace: boolean) {
    if (!mayReplace && existsSync(path)) throw usageError(`${path} exists: --force replaces it`);
    this.#path = path;
    this.#partial = `${path}.partial`;
    this.#descriptor = this.#attempt(() => {
      rmSync(this.#partial, { force: true });
      return openSync(this.#partial, "wx", OWNER_ONLY);
    });
  }

  add(kind: string, row: Buffer): void {
    this.counts[kind] = (this.counts[kind] ?? 0) + 1;
    const start = Buffer.from(`{"kind":"${kind}","row":`);
    this.#waiting.push(start, row, LINE_END);
    this.#waitingBytes += start.length + row.length;
    if (this.#waitingBytes >= BUFFER_BYTES) this.#flush();
  }

  /** Syncs the file to disk, and renames it to its final name. */
  finish(): void {
    this.#flush();
    this.#attempt(() => {
      fsyncSync(this.#descriptor);
      this.#close();
      renameSync(this.#partial, this.#path);
    });
  }

  /** Deletes the partial file. Does nothing after `finish`. */
  discard(): void {
    this.#close();
    rmSync(this.#partial, { force: true });
  }

  #close(): void {
    if (this.#isOpen) closeSync(this.#descriptor);
    this.#isOpen = false;
  }

  #flush(): void {
    this.#attempt(() => writeFileSync(this.#descriptor, Buffer.concat(this.#waiting)));
    [this.#waiting, this.#waitingBytes] = [[], 0];
  }

  #attempt<T>(act: () => T): T {
    try {
      return act();
    } catch (error) {
      throw usageError(`${this.#path} cannot be written: ${errorMessage(error)}`);
    }
  }
}
