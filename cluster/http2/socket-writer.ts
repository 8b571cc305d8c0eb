/** Writes frames to the socket. All frames of one event-loop turn are sent in one write. */

import type { Duplex } from "node:stream";
import { tryWriteSocket } from "#async/direct-socket";
import { OutputBuffer } from "./output-buffer.ts";

/** The most bytes of output to buffer. Beyond that, DATA waits in the queues of its streams. */
const OUTPUT_BYTES_MAX = 1024 * 1024;
/**
 * A peer is disconnected if this much output is buffered for it. Control frames have no other
 * bound, and a peer could trigger them without reading them.
 */
const OUTPUT_BYTES_FATAL = 8 * OUTPUT_BYTES_MAX;
/** The time that a connection may take to send its last frames when it closes after a fault. */
const CLOSE_TIMEOUT_MS = 1000;

/** A socket, or a stream that behaves like a socket. */
export type ByteSocket = Duplex & {
  destroySoon(): void;
  readonly remoteAddress?: string | undefined;
};

/** The callbacks through which `SocketWriter` notifies its connection. */
export interface SocketWriterOwner {
  /** Gets the whole frames of a write just before it, and returns those that may be sent. */
  beforeWrite?(chunks: readonly Uint8Array[]): readonly Uint8Array[];
  /** A write has completed, so the buffer has capacity for DATA again. */
  onWritten(): void;
  /** The output exceeds `OUTPUT_BYTES_FATAL` because the peer does not read it. */
  onOverflow(): void;
  /** Called after `finish`, once everything is written. The owner then ends the socket. */
  onFinished(): void;
}

export class SocketWriter {
  /** The buffer for outgoing frames. Call `schedule` after writing to it. */
  readonly output = new OutputBuffer();
  bytesSent = 0;
  readonly #owner: SocketWriterOwner;
  readonly #socket: Duplex;
  #isScheduled = false;
  #isWriting = false;
  #closesWhenWritten = false;

  constructor(socket: Duplex, owner: SocketWriterOwner) {
    this.#socket = socket;
    this.#owner = owner;
  }

  /** True while a write to the socket has not completed. */
  get isWriting(): boolean {
    return this.#isWriting;
  }

  /** Bytes of DATA that may be added now. */
  get capacityBytes(): number {
    return OUTPUT_BYTES_MAX - this.output.bytes;
  }

  /** Ensures that the buffered frames will be written. */
  schedule(): void {
    if (this.#isScheduled) return;
    if (this.#isWriting) {
      if (this.output.bytes > OUTPUT_BYTES_FATAL) this.#owner.onOverflow();
      return;
    }
    this.#isScheduled = true;
    setImmediate(flushWriter, this);
  }

  /**
   * Sends the remaining output, then closes the socket. After `timeoutMs` it closes the socket
   * regardless.
   */
  finish(timeoutMs = CLOSE_TIMEOUT_MS): void {
    this.#closesWhenWritten = true;
    const timer = setTimeout(() => this.#socket.destroy(), timeoutMs).unref();
    this.#socket.once("close", () => clearTimeout(timer));
    this.#write();
  }

  /** Writes the frames that this event-loop turn has buffered. */
  flush(): void {
    this.#isScheduled = false;
    this.#write();
  }

  /** Starts a write unless one is in progress. Its completion starts the next write. */
  #write(): void {
    if (this.#isWriting) return;
    if (this.output.bytes === 0) {
      this.#endSocketIfDone();
      return;
    }
    this.bytesSent += this.output.bytes;
    const taken = this.output.take();
    const chunks = this.#owner.beforeWrite?.(taken) ?? taken;
    const first = chunks[0] as Uint8Array;
    const written = chunks.length === 1 ? tryWriteSocket(this.#socket, first) : 0;
    if (written < first.length) {
      this.#writeToStream(written === 0 ? chunks : [first.subarray(written)]);
      return;
    }
    this.output.release();
    this.#owner.onWritten();
    // What the owner has just added waits for the next turn, so that it cannot hold up the loop.
    if (this.output.bytes > 0) this.schedule();
    else this.#endSocketIfDone();
  }

  #writeToStream(chunks: readonly Uint8Array[]): void {
    this.#isWriting = true;
    const last = chunks.length - 1;
    if (last > 0) this.#socket.cork();
    for (let i = 0; i <= last; i += 1) {
      this.#socket.write(chunks[i], i === last ? this.#onWritten : undefined);
    }
    if (last > 0) this.#socket.uncork();
  }

  readonly #onWritten = (error?: Error | null): void => {
    // After a failure the socket closes, and nothing more is written.
    if (error) return;
    this.#isWriting = false;
    this.output.release();
    this.#owner.onWritten();
    this.#write();
  };

  #endSocketIfDone(): void {
    if (this.#closesWhenWritten) this.#owner.onFinished();
  }
}

function flushWriter(writer: SocketWriter): void {
  writer.flush();
}
