export interface LogOutputOptions {
  /**
   * Writes what it can at once, and returns how many bytes that was.
   *
   * @throws NodeJS.ErrnoException `EAGAIN` while no program reads, others when nothing can be
   * written
   */
  readonly write: (bytes: Uint8Array) => number;
  /** Makes the line that stands where `count` others are missing. */
  readonly gapLine: (count: number) => string;
  /** Told of each line that is dropped, and why. */
  readonly onDropped: (reason: string) => void;
}

/** Bytes that wait for a reader: more than a busy node logs in a minute. */
export const WAITING_BYTES_MAX = 1024 * 1024;
/** What a pipe takes whole or not at all: several nodes of a machine write to the same one. */
const PIPE_BYTES_MAX = 4_096;
/** Time between two tries: a slow reader needs a short one, a full disk does not. */
const RETRY_MS = 20;
const RETRY_MS_MAX = 1_000;

const REASONS: Readonly<Record<string, string>> = {
  EAGAIN: "no program reads them",
  EPIPE: "their reader has gone",
  ENOSPC: "their disk is full",
  EDQUOT: "their disk quota is used up",
};

/**
 * Takes lines to a reader that may or may not be there, and never waits: what cannot be written
 * now is kept and tried again. When too much is kept, further lines are dropped and counted, and
 * one line in their place says so. Lines stay whole and in order.
 */
export class LogOutput {
  readonly #options: LogOutputOptions;
  /** Lines that wait, the first one perhaps written in part. */
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /** Lines that are missing behind those. */
  #droppedCount = 0;
  /** Code of the last failure. */
  #failure = "";
  #retryMs = RETRY_MS;
  #retry: NodeJS.Timeout | undefined;

  constructor(options: LogOutputOptions) {
    this.#options = options;
  }

  /** Writes a line before it returns, unless no program reads or others wait. */
  write(line: string): void {
    const bytes = Buffer.from(line);
    const rest = this.#waiting.length > 0 ? bytes : this.#attempt(bytes);
    if (rest === undefined) return;
    const isFull = this.#waiting.length > 0 && this.#waitingBytes + rest.length > WAITING_BYTES_MAX;
    if (isFull || this.#droppedCount > 0) {
      this.#droppedCount += 1;
      this.#options.onDropped(REASONS[this.#failure] ?? this.#failure);
    } else {
      this.#keep(rest);
      this.#retryLater();
    }
  }

  /** Writes what waits; blocks for `durationMs` at most, and only while a program may read. */
  flush(durationMs: number): void {
    const endMs = performance.now() + durationMs;
    while (!this.#drain() && this.#failure === "EAGAIN" && performance.now() < endMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    }
  }

  #keep(bytes: Uint8Array): void {
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
  }

  #retryLater(): void {
    this.#retry ??= setTimeout(() => {
      this.#retry = undefined;
      const bytesBefore = this.#waitingBytes;
      const isDone = this.#drain();
      const isRead = isDone || this.#waitingBytes < bytesBefore;
      this.#retryMs = isRead ? RETRY_MS : Math.min(this.#retryMs * 2, RETRY_MS_MAX);
      if (!isDone) this.#retryLater();
    }, this.#retryMs).unref();
  }

  /** True when nothing waits any more. */
  #drain(): boolean {
    while (this.#waiting.length > 0) {
      if (!this.#writeWaiting()) return false;
      if (this.#droppedCount > 0) {
        this.#keep(Buffer.from(this.#options.gapLine(this.#droppedCount)));
        this.#droppedCount = 0;
      }
    }
    return true;
  }

  /** Writes the lines that wait, as many at once as stay together; false if some are left. */
  #writeWaiting(): boolean {
    const lines = this.#waiting;
    let start = 0;
    while (start < lines.length) {
      let end = start;
      let bytes = 0;
      do bytes += lines[end++]?.length ?? 0;
      while (bytes + (lines[end]?.length ?? Number.POSITIVE_INFINITY) <= PIPE_BYTES_MAX);
      const rest = this.#attempt(Buffer.concat(lines.slice(start, end)));
      this.#waitingBytes -= bytes - (rest?.length ?? 0);
      if (rest !== undefined) {
        this.#waiting = [rest, ...lines.slice(end)];
        return false;
      }
      start = end;
    }
    this.#waiting = [];
    return true;
  }

  /** What could not be written, if anything. */
  #attempt(bytes: Uint8Array): Uint8Array | undefined {
    let rest = bytes;
    try {
      while (rest.length > 0) rest = rest.subarray(this.#options.write(rest));
      return undefined;
    } catch (error) {
      this.#failure = (error as NodeJS.ErrnoException).code ?? String(error);
      return rest;
    }
  }
}
