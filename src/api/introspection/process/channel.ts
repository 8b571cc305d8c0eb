import type { Duplex } from "node:stream";
import { deserialize, serialize } from "node:v8";
import { freeBuffer } from "../results/free-buffer.ts";

const LENGTH_BYTES = 4;

/**
 * Carries length-prefixed messages between the node and its query process. Unlike with
 * `process.send`, each message arrives in a separate buffer, which the receiver may free.
 */
export class QueryProcessChannel<Sent, Received> {
  readonly #socket: Duplex;
  readonly #onMessage: (message: Received) => void;
  readonly #length = Buffer.alloc(LENGTH_BYTES);
  /** The buffer that is being filled: the length prefix, or the message that follows it. */
  #target = this.#length;
  #filled = 0;

  constructor(socket: Duplex, onMessage: (message: Received) => void) {
    this.#socket = socket;
    this.#onMessage = onMessage;
    socket.on("data", (bytes: Buffer) => this.#read(bytes));
    // Ignore socket errors: the node and the query process each detect in other ways that the other
    // has ended.
    socket.on("error", () => undefined);
  }

  send(message: Sent): void {
    const bytes = serialize(message);
    const length = Buffer.allocUnsafe(LENGTH_BYTES);
    length.writeUInt32LE(bytes.length);
    this.#socket.cork();
    this.#socket.write(length);
    this.#socket.write(bytes);
    this.#socket.uncork();
  }

  #read(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      const target = this.#target;
      const count = bytes.copy(target, this.#filled, at);
      at += count;
      this.#filled += count;
      if (this.#filled < target.length) break;
      this.#filled = 0;
      const isLength = target === this.#length;
      this.#target = isLength ? Buffer.allocUnsafeSlow(target.readUInt32LE()) : this.#length;
      if (!isLength) this.#onMessage(deserialize(target) as Received);
    }
    if (bytes.length === bytes.buffer.byteLength) freeBuffer(bytes);
  }
}
