import { ByteWriter } from "#base/byte-writer";
import { byteCountOf, joinParts, type Parts } from "./message-parts.ts";

/** The destination of frames: a stream that accepts one message at a time. */
export interface FrameSink {
  /**
   * Writes one message, and calls back when the next may follow. The sink keeps the bytes until
   * then.
   */
  write(bytes: Uint8Array, onWritten: () => void): void;
  /** Like `write`, for a sink that needs no contiguous bytes. */
  writeParts?(parts: Parts, onWritten: () => void): void;
}

/** Writes one message, and joins its parts only if the sink needs that. */
export function writeToSink(sink: FrameSink, parts: Parts, onWritten: () => void): void {
  if (sink.writeParts === undefined) sink.write(joinParts(parts), onWritten);
  else sink.writeParts(parts, onWritten);
}

export function sinkOfParts(writeParts: (parts: Parts, onWritten: () => void) => void): FrameSink {
  return { write: (bytes, onWritten) => writeParts([bytes], onWritten), writeParts };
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
  readonly parts: Parts;
  readonly byteCount: number;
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
 * without a call of `added`, is discarded. A frame with a large payload goes to `addParts` instead.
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
  /** The number of complete frames in the batch being filled; `#openBytes` is their size. */
  #openFrames = 0;
  #openBytes = 0;
  /** That batch consists of these parts, and then the first `#writerBytes` of the writer. */
  #openParts: Uint8Array[] = [];
  #writerBytes = 0;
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
    return this.#writer.cutTo(this.#writerBytes);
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
    const frameBytes = this.#writer.length - this.#writerBytes;
    if (this.#mayBePassed(frameBytes)) {
      this.#setAside([this.#writer.written.slice(this.#writerBytes)], frameCount);
      return;
    }
    this.#writerBytes += frameBytes;
    this.#countOpen(frameBytes, frameCount);
  }

  /** Queues one frame without copying it. */
  addParts(frame: Parts): void {
    const frameBytes = byteCountOf(frame);
    if (this.#mayBePassed(frameBytes)) {
      this.#setAside(frame, 1);
      return;
    }
    this.#finishPart();
    for (const part of frame) this.#openParts.push(part);
    this.#countOpen(frameBytes, 1);
  }

  #mayBePassed(frameBytes: number): boolean {
    return this.#options.isUnordered === true && frameBytes >= BATCH_BYTES;
  }

  #finishPart(): void {
    if (this.#writerBytes > 0) this.#openParts.push(this.writer.finishShared());
    this.#writerBytes = 0;
  }

  #countOpen(frameBytes: number, frameCount: number): void {
    this.#openFrames += frameCount;
    this.#openBytes += frameBytes;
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
    this.#urgent.writeRaw(this.#writer.written.subarray(this.#writerBytes));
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
    this.#sealedBytes -= batch.byteCount;
    this.#sentFrames += batch.frameCount + this.#urgentFrames;
    this.#sentBatches++;
    this.#isBusy = true;
    writeToSink(sink, this.#withUrgent(batch.parts), () => {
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
  #withUrgent(batch: Parts): Parts {
    if (this.#urgent.length === 0) return batch;
    this.#urgentFrames = 0;
    return [...batch, this.#urgent.finish()];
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

  /** Queues a large frame as a message of its own, which small frames may overtake. */
  #setAside(parts: Parts, frameCount: number): void {
    const byteCount = byteCountOf(parts);
    this.#passed.push({ parts, byteCount, frameCount });
    this.#sealedBytes += byteCount;
    this.#flushLater();
  }

  /** Closes the open batch, and drops the oldest batches if the queue exceeds its limit. */
  #seal(): void {
    const length = this.#openBytes;
    if (length === 0) return;
    this.#finishPart();
    this.#sealed.push({ parts: this.#openParts, byteCount: length, frameCount: this.#openFrames });
    this.#openParts = [];
    this.#sealedBytes += length;
    this.#openFrames = 0;
    this.#openBytes = 0;
    while (this.#sealedBytes > this.#options.bytesMax && this.#sealed.length > 1) {
      const dropped = this.#sealed.shift() as SealedBatch;
      this.#sealedBytes -= dropped.byteCount;
      this.#droppedFrames += dropped.frameCount;
    }
  }
}
