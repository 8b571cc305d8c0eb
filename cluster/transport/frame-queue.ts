import { ByteWriter } from "#base/byte-writer";

/** The destination of frames: a stream that accepts one message at a time. */
export interface FrameSink {
  /**
   * Writes one message, and calls back when the next may follow. The sink keeps the bytes until
   * then.
   */
  write(bytes: Uint8Array, onWritten: () => void): void;
}

export interface FrameQueueOptions {
  /**
   * The maximum number of queued bytes, beyond which the oldest frames are dropped. `Infinity` for
   * no limit.
   */
  readonly bytesMax: number;
  /** Runs a function when the turn of the event loop ends. */
  readonly defer: (run: () => void) => void;
  /** If true, small frames may overtake large frames, which take long to send. */
  readonly isUnordered?: boolean;
}

interface SealedBatch {
  readonly bytes: Uint8Array;
  readonly frameCount: number;
}

/** A batch is closed once it has this many bytes, and later frames go into the next message. */
const BATCH_BYTES = 256 * 1024;
const BUFFER_BYTES_MIN = 1024;
const BUFFER_BYTES_MAX = 64 * 1024;

/**
 * Batches frames into messages for a stream. The frames of one event loop turn form one message,
 * and frames added while the stream is busy form the following messages. One message is in flight
 * at a time.
 *
 * A producer writes a frame into `writer` and then calls `added`. A frame that fails halfway,
 * without a call of `added`, is discarded.
 */
export class FrameQueue {
  readonly #writer = new ByteWriter(BUFFER_BYTES_MIN);
  readonly #options: FrameQueueOptions;
  #sink: FrameSink | undefined;
  #sealed: SealedBatch[] = [];
  /**
   * Large frames that wait in a separate queue, so that smaller frames can be sent ahead of them.
   */
  #passed: SealedBatch[] = [];
  /**
   * True if small frames have just overtaken a large frame. The large frame is then sent next, so
   * that it is not starved.
   */
  #isPassedDue = false;
  /** Urgent frames, which are sent with the next message. */
  readonly #urgent = new ByteWriter(BUFFER_BYTES_MIN);
  #urgentFrames = 0;
  #sealedBytes = 0;
  /**
   * The number of complete frames in the batch being filled; `#openBytes` is their size. The writer
   * may also hold the start of an incomplete frame.
   */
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

  /** The writer for the next frame. The frame is queued once `added` is called. */
  get writer(): ByteWriter {
    return this.#writer.cutTo(this.#openBytes);
  }

  /** Bytes that have not been given to the stream. */
  get queuedBytes(): number {
    return this.#sealedBytes + this.#openBytes + this.#urgent.length;
  }

  /**
   * True if this many more bytes fit within `bytesMax`. An empty queue accepts a frame of any size.
   */
  hasCapacityFor(bytes: number, bytesMax: number): boolean {
    return this.queuedBytes === 0 || this.queuedBytes + bytes <= bytesMax;
  }

  /** The total number of frames dropped because the queue was full or had no connection. */
  get droppedFrames(): number {
    return this.#droppedFrames;
  }

  /** The total number of frames written to a stream. */
  get sentFrames(): number {
    return this.#sentFrames;
  }

  /** The total number of messages written to a stream. */
  get sentBatches(): number {
    return this.#sentBatches;
  }

  /**
   * Queues the complete frames that were written into `writer`. They are sent when the event loop
   * turn ends.
   *
   * @param frameCount the number of frames to count in the statistics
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

  /**
   * Queues a small frame from `writer` so that it overtakes the messages that wait for the stream.
   */
  addedUrgent(frameCount = 1): void {
    // Queue the frame normally if there is nothing to overtake, or if the urgent buffer is full.
    // This bounds urgent frames when the stream is stalled.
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

  /** Sends the next queued message immediately, unless the stream is busy or missing. */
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
      // Ignore the callback of a stream that has been replaced.
      if (this.#sink !== sink) return;
      this.#isBusy = false;
      this.flush();
    });
  }

  /**
   * Returns the batch with the waiting urgent frames appended, since a busy node may send only one
   * message per event loop turn. Appending keeps them in order behind any earlier urgent frames in
   * the batch.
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

  /** Attaches a stream, and starts sending the queued frames immediately. */
  attach(sink: FrameSink): void {
    this.#sink = sink;
    this.#isBusy = false;
    this.flush();
  }

  /** Detaches the stream. Queued frames are kept for the next stream. */
  detach(): void {
    this.#sink = undefined;
    this.#isBusy = false;
  }

  /** Drops all queued frames. */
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

  /**
   * Moves the large frame that was just written into a message of its own, which small frames may
   * overtake. The earlier frames stay in the current batch.
   */
  #setAside(frameBytes: number, frameCount: number): void {
    const start = this.#openBytes;
    const bytes = this.#writer.detach(BUFFER_BYTES_MAX);
    this.#passed.push({ bytes: bytes.subarray(start), frameCount });
    this.#sealedBytes += frameBytes;
    if (start > 0) this.#writer.writeRaw(bytes.subarray(0, start));
  }

  /** Closes the open batch, and drops the oldest batches if the queue exceeds its limit. */
  #seal(): void {
    const length = this.#openBytes;
    if (length === 0) return;
    const bytes = this.writer.finishShared();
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
