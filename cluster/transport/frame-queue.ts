import { ByteWriter } from "#base/byte-writer";

/** Where frames leave: a stream that takes one message at a time. */
export interface FrameSink {
  /** Writes one message; calls back when the next may follow. Keeps the bytes until then. */
  write(bytes: Uint8Array, onWritten: () => void): void;
}

/** How much may wait, and what happens then. */
export interface FrameQueueOptions {
  /** Bytes that may wait; the oldest frames are dropped beyond it. `Infinity` for no limit. */
  readonly bytesMax: number;
  /** Runs a function when the turn of the event loop ends. */
  readonly defer: (run: () => void) => void;
  /** Frames need not keep their order: small ones pass large ones, which take a while. */
  readonly isUnordered?: boolean;
}

interface SealedBatch {
  readonly bytes: Uint8Array;
  readonly frameCount: number;
}

/** Size from which frames do not go into one message with later ones. */
const BATCH_BYTES = 256 * 1024;
const BUFFER_BYTES_MIN = 1024;
const BUFFER_BYTES_MAX = 64 * 1024;

/**
 * Gathers the frames of a turn into one message, and what comes while the stream is busy into the
 * next ones.
 *
 * A producer writes a frame into `writer` and calls `added`; one that was refused halfway, and so
 * never `added`, leaves nothing. One message is under way at a time.
 */
export class FrameQueue {
  readonly #writer = new ByteWriter(BUFFER_BYTES_MIN);
  readonly #options: FrameQueueOptions;
  #sink: FrameSink | undefined;
  #sealed: SealedBatch[] = [];
  /** Large frames that others may pass. */
  #passed: SealedBatch[] = [];
  /** Small frames have gone before the first of those: it is next. */
  #isPassedDue = false;
  /** Frames that leave with the next message. */
  readonly #urgent = new ByteWriter(BUFFER_BYTES_MIN);
  #urgentFrames = 0;
  #sealedBytes = 0;
  /** Frames that are whole, and their bytes; the writer may hold the beginning of another one. */
  #openFrames = 0;
  #openBytes = 0;
  #isBusy = false;
  #isFlushDeferred = false;
  #droppedFrames = 0;
  #sentFrames = 0;
  #sentBatches = 0;

  constructor(options: FrameQueueOptions) {
    this.#options = options;
  }

  /** Takes the next frame, which counts once `added` is called. */
  get writer(): ByteWriter {
    return this.#writer.cutTo(this.#openBytes);
  }

  /** Bytes that have not been given to the stream. */
  get queuedBytes(): number {
    return this.#sealedBytes + this.#openBytes + this.#urgent.length;
  }

  /** True if so many bytes may join what waits; one frame above the limit goes alone. */
  hasRoomFor(bytes: number, bytesMax: number): boolean {
    return this.queuedBytes === 0 || this.queuedBytes + bytes <= bytesMax;
  }

  /** Frames dropped since the queue exists, for want of room or of a connection. */
  get droppedFrames(): number {
    return this.#droppedFrames;
  }

  /** Frames given to a stream since the queue exists. */
  get sentFrames(): number {
    return this.#sentFrames;
  }

  /** Messages given to a stream since the queue exists. */
  get sentBatches(): number {
    return this.#sentBatches;
  }

  /**
   * Whole frames have been written into `writer`: they leave when the turn ends.
   *
   * @param frameCount how many of them statistics count
   */
  added(frameCount = 1): void {
    const frameBytes = this.#writer.length - this.#openBytes;
    if (this.#options.isUnordered === true && frameBytes >= BATCH_BYTES) {
      this.#setAside(frameBytes, frameCount);
      this.#flushLater();
      return;
    }
    this.#openFrames += frameCount;
    this.#openBytes = this.#writer.length;
    if (this.#openBytes >= BATCH_BYTES) this.#seal();
    this.#flushLater();
  }

  /** As `added`, for a small frame that passes the messages that wait for the stream. */
  addedUrgent(frameCount = 1): void {
    // A stream that takes nothing keeps no more of them than of other frames.
    if (this.#sealed.length === 0 || this.#urgent.length >= BUFFER_BYTES_MAX) {
      this.added(frameCount);
      return;
    }
    this.#urgent.writeRaw(this.#writer.written.subarray(this.#openBytes));
    this.#urgentFrames += frameCount;
  }

  #flushLater(): void {
    if (this.#isFlushDeferred || this.#isBusy || this.#sink === undefined) return;
    this.#isFlushDeferred = true;
    this.#options.defer(() => {
      this.#isFlushDeferred = false;
      this.flush();
    });
  }

  /** Lets what waits leave now, unless the stream is busy or missing. */
  flush(): void {
    const sink = this.#sink;
    if (sink === undefined || this.#isBusy) return;
    if (this.#sealed.length === 0) this.#seal();
    const isPassedNext = this.#isPassedDue || this.#sealed.length === 0;
    const batch = (isPassedNext ? this.#passed.shift() : undefined) ?? this.#sealed.shift();
    if (batch === undefined) return;
    this.#isPassedDue = !isPassedNext && this.#passed.length > 0;
    this.#sealedBytes -= batch.bytes.length;
    this.#sentFrames += batch.frameCount + this.#urgentFrames;
    this.#sentBatches++;
    this.#isBusy = true;
    sink.write(this.#withUrgent(batch.bytes), () => {
      // An answer of a stream that was replaced says nothing about the present one.
      if (this.#sink !== sink) return;
      this.#isBusy = false;
      this.flush();
    });
  }

  /**
   * One message for both: a busy node may send only one in a turn. Urgent frames go last, since the
   * batch may have earlier ones from the time when nothing waited.
   */
  #withUrgent(batch: Uint8Array): Uint8Array {
    if (this.#urgent.length === 0) return batch;
    const bytes = new Uint8Array(batch.length + this.#urgent.length);
    bytes.set(batch);
    bytes.set(this.#urgent.written, batch.length);
    this.#urgent.cutTo(0);
    this.#urgentFrames = 0;
    return bytes;
  }

  /** Connects the queue with a stream; what has gathered leaves at once. */
  attach(sink: FrameSink): void {
    this.#sink = sink;
    this.#isBusy = false;
    this.flush();
  }

  /** The stream is gone; what waits is kept for the next one. */
  detach(): void {
    this.#sink = undefined;
    this.#isBusy = false;
  }

  /** Drops everything that waits. */
  clear(): void {
    this.#seal();
    const dropped = [...this.#sealed, ...this.#passed];
    for (const { frameCount } of dropped) this.#droppedFrames += frameCount;
    this.#droppedFrames += this.#urgentFrames;
    this.#urgent.cutTo(0);
    this.#urgentFrames = 0;
    this.#sealed = [];
    this.#passed = [];
    this.#sealedBytes = 0;
  }

  /** Makes a message of the last frame alone; the open batch begins anew with what was before. */
  #setAside(frameBytes: number, frameCount: number): void {
    const start = this.#openBytes;
    const bytes = this.#writer.detach(BUFFER_BYTES_MAX);
    this.#passed.push({ bytes: bytes.subarray(start), frameCount });
    this.#sealedBytes += frameBytes;
    if (start > 0) this.#writer.writeRaw(bytes.subarray(0, start));
  }

  /** Closes the open batch, and makes room for it. */
  #seal(): void {
    const length = this.#openBytes;
    if (length === 0) return;
    const nextBytes = Math.min(Math.max(length, BUFFER_BYTES_MIN), BUFFER_BYTES_MAX);
    const bytes = this.writer.detach(nextBytes);
    this.#sealed.push({ bytes, frameCount: this.#openFrames });
    this.#sealedBytes += length;
    this.#openFrames = 0;
    this.#openBytes = 0;
    while (this.#sealedBytes > this.#options.bytesMax && this.#sealed.length > 1) {
      const dropped = this.#sealed.shift() as SealedBatch;
      this.#sealedBytes -= dropped.bytes.length;
      this.#droppedFrames += dropped.frameCount;
    }
  }
}
