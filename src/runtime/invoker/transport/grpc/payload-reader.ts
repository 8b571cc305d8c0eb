/** Extracts the payload from gRPC messages, each of which has a single bytes field. */

const PREFIX_BYTES = 5;
/** The protobuf tag of the field `data`. */
const DATA = 0x0a;
const LENGTH_BYTES_MAX = 5;

/** The received bytes are not a valid message of the deployment protocol. */
export class GrpcFramingError extends Error {}

/** Parses gRPC messages without copying, and passes on payload bytes as they arrive. */
export class GrpcPayloadReader {
  readonly #onData: (part: Uint8Array) => void;
  /** The beginning of the current message, up to the start of its payload. */
  #head = Buffer.alloc(PREFIX_BYTES + 1 + LENGTH_BYTES_MAX);
  #headBytes = 0;
  #restBytes = 0;

  constructor(onData: (part: Uint8Array) => void) {
    this.#onData = onData;
  }

  /** True if no message is partly read. */
  get isComplete(): boolean {
    return this.#headBytes === 0 && this.#restBytes === 0;
  }

  /**
   * Parses the next chunk of the response, and passes on its payload bytes.
   * @throws GrpcFramingError if a message is malformed
   */
  push(chunk: Uint8Array): void {
    let at = 0;
    while (at < chunk.length) {
      if (this.#restBytes > 0) {
        const end = Math.min(at + this.#restBytes, chunk.length);
        this.#restBytes -= end - at;
        this.#onData(chunk.subarray(at, end));
        at = end;
      } else {
        this.#readHead(chunk[at] as number);
        at += 1;
      }
    }
  }

  #readHead(byte: number): void {
    this.#head[this.#headBytes++] = byte;
    if (this.#headBytes < PREFIX_BYTES) return;
    if (this.#head[0] !== 0) throw new GrpcFramingError("a message is compressed, unasked");
    const messageBytes = this.#head.readUInt32BE(1);
    if (messageBytes === 0) {
      this.#headBytes = 0;
      return;
    }
    // Read the protobuf field tag, then the varint length, which ends at a byte without the high
    // bit.
    if (this.#headBytes < PREFIX_BYTES + 2) {
      if (this.#headBytes > PREFIX_BYTES && byte !== DATA) {
        throw new GrpcFramingError("a message has other fields than data");
      }
      return;
    }
    if (byte >= 0x80) {
      if (this.#headBytes === this.#head.length) throw new GrpcFramingError("a length has no end");
      return;
    }
    this.#restBytes = this.#dataBytes();
    if (this.#headBytes - PREFIX_BYTES + this.#restBytes !== messageBytes) {
      throw new GrpcFramingError("a message has other fields than data");
    }
    this.#headBytes = 0;
  }

  #dataBytes(): number {
    let bytes = 0;
    for (let i = this.#headBytes - 1; i > PREFIX_BYTES; i--) {
      bytes = bytes * 0x80 + ((this.#head[i] as number) & 0x7f);
    }
    return bytes;
  }
}

/** Returns the bytes that precede a message's payload: gRPC prefix, field tag and length. */
export function grpcPayloadPrefix(dataBytes: number): Buffer {
  const head = Buffer.alloc(PREFIX_BYTES + 1 + LENGTH_BYTES_MAX);
  let at = PREFIX_BYTES;
  head[at++] = DATA;
  let rest = dataBytes;
  while (rest >= 0x80) {
    head[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  head[at++] = rest;
  head.writeUInt32BE(at - PREFIX_BYTES + dataBytes, 1);
  return head.subarray(0, at);
}
