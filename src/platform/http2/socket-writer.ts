/** Writes frames to the socket: what one turn of the event loop gathers leaves in one write. */

import type { Duplex } from "node:stream";
import { OutputBuffer } from "./output-buffer.ts";

/** Output that waits for the socket; DATA beyond stays with the streams. */
const OUTPUT_BYTES_MAX = 1024 * 1024;
/** Control frames have no other bound: a peer that makes us answer without reading is cut off. */
const OUTPUT_BYTES_FATAL = 8 * OUTPUT_BYTES_MAX;
/** How long a connection that closes after a fault may take to send its last frames. */
const CLOSE_TIMEOUT_MS = 1000;

/** A socket, or what behaves like one. */
export type ByteSocket = Duplex & { destroySoon(): void };

/** What the connection hears. */
export interface WriterOwner {
  /** There is room for DATA again. */
  onWritten(): void;
  /** The peer does not read what it asks for. */
  onOverflow(): void;
  /** Everything is written after `finish`: ends the socket. */
  onFinished(): void;
}

export class SocketWriter {
  /** Where frames are put; `schedule` has to be called afterwards. */
  readonly output = new OutputBuffer();
  bytesSent = 0;
  readonly #owner: WriterOwner;
  readonly #socket: ByteSocket;
  #isScheduled = false;
  #isWriting = false;
  #closesWhenWritten = false;

  constructor(socket: ByteSocket, owner: WriterOwner) {
    this.#socket = socket;
    this.#owner = owner;
  }

  /** True while the socket has not taken what it was given. */
  get isWriting(): boolean {
    return this.#isWriting;
  }

  /** Bytes of DATA that may be added now. */
  get roomBytes(): number {
    return OUTPUT_BYTES_MAX - this.output.bytes;
  }

  /** Sees to it that what was put into the buffer is written. */
  schedule(): void {
    if (this.#isScheduled) return;
    if (this.#isWriting) {
      if (this.output.bytes > OUTPUT_BYTES_FATAL) this.#owner.onOverflow();
      return;
    }
    this.#isScheduled = true;
    setImmediate(flushWriter, this);
  }

  /** Sends what is left, then closes the socket; also if the peer has not read it all in time. */
  finish(timeoutMs = CLOSE_TIMEOUT_MS): void {
    this.#closesWhenWritten = true;
    const timer = setTimeout(() => this.#socket.destroy(), timeoutMs).unref();
    this.#socket.once("close", () => clearTimeout(timer));
    this.#write();
  }

  /** Writes what the turn gathered. */
  flush(): void {
    this.#isScheduled = false;
    this.#write();
  }

  /** At most one write is under way; the rest follows it. */
  #write(): void {
    if (this.#isWriting) return;
    if (this.output.bytes === 0) {
      this.#endSocketIfDone();
      return;
    }
    const chunks = this.output.take();
    this.#isWriting = true;
    const last = chunks.length - 1;
    if (last > 0) this.#socket.cork();
    for (let i = 0; i <= last; i += 1) {
      const chunk = chunks[i] as Uint8Array;
      this.bytesSent += chunk.length;
      this.#socket.write(chunk, i === last ? this.#onWritten : undefined);
    }
    if (last > 0) this.#socket.uncork();
  }

  readonly #onWritten = (): void => {
    this.#isWriting = false;
    this.output.release();
    this.#owner.onWritten();
    if (this.output.bytes > 0) this.#write();
    else this.#endSocketIfDone();
  };

  #endSocketIfDone(): void {
    if (this.#closesWhenWritten) this.#owner.onFinished();
  }
}

function flushWriter(writer: SocketWriter): void {
  writer.flush();
}
