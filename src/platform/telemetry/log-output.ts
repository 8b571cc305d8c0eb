export interface LogOutputOptions {
  /**
   * Writes as much as it can without blocking, and returns the number of bytes written.
   * @throws NodeJS.ErrnoException `EAGAIN` while the reader is stalled, or another code if the
   *   write fails
   */
  readonly write: (bytes: Uint8Array) => number;
  /** Builds the line that is written in place of `count` dropped lines. */
  readonly gapLine: (count: number) => string;
  /** Called for each dropped line, with the reason. */
  readonly onDropped: (reason: string) => void;
}

/** The most bytes buffered for a stalled reader: more than a busy node logs in a minute. */
export const LOG_BUFFER_BYTES_MAX = 1024 * 1024;
/** The largest atomic write to a pipe. Several nodes of a machine write to the same pipe. */
const PIPE_BYTES_MAX = 4_096;
/**
 * Bounds of the backoff before a failed log write is retried. A slow reader soon takes more, but a
 * full disk stays full for long.
 */
const RETRY_MS = 20;
const RETRY_MS_MAX = 1_000;

const REASONS: Readonly<Record<string, string>> = {
  EAGAIN: "no program reads them",
  EPIPE: "their reader has gone",
  ENOSPC: "their disk is full",
  EDQUOT: "their disk quota is used up",
};

/**
 * Writes log lines without blocking, even if the reader has stalled or gone. Lines that cannot be
 * written are buffered and retried. When the buffer is full, further lines are dropped and counted,
 * and a single line later reports the gap. Lines stay whole and in order.
 */
export class LogOutput {
  readonly #options: LogOutputOptions;
  /** Buffered lines. The first may have been written in part. */
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /**
   * The number of lines that were dropped since the buffer became full, and that no gap line has
   * reported yet.
   */
  #droppedCount = 0;
  /** The error code of the last failed write, such as `EAGAIN`. */
  #failure = "";
  #retryMs = RETRY_MS;
  #retry: NodeJS.Timeout | undefined;

  constructor(options: LogOutputOptions) {
    this.#options = options;
  }

  /**
   * Writes a line synchronously, unless the write would block or earlier lines are still buffered.
   */
  write(line: string): void {
    const bytes = Buffer.from(line);
    const rest = this.#waiting.length > 0 ? bytes : this.#attempt(bytes);
    if (rest === undefined) return;
    const isFull =
      this.#waiting.length > 0 && this.#waitingBytes + rest.length > LOG_BUFFER_BYTES_MAX;
    if (isFull || this.#droppedCount > 0) {
      this.#droppedCount += 1;
      this.#options.onDropped(REASONS[this.#failure] ?? this.#failure);
    } else {
      this.#keep(rest);
      this.#retryLater();
    }
  }

  /**
   * Writes the buffered lines. Blocks for at most `durationMs`, and only while writes fail with
   * `EAGAIN`.
   */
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

  /** Writes the buffered lines and any gap line. Returns true if the buffer is empty afterwards. */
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

  /**
   * Writes the buffered lines in batches that a pipe takes atomically. Returns false if some
   * remain.
   */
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

  /** Tries to write bytes. Returns the unwritten rest, or undefined if all were written. */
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
