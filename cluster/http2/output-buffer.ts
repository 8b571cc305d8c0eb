/**
 * Gathers the frames of one event-loop turn, so that they are sent in one write.
 *
 * Small frames are copied into a block, and large payloads are referenced. A DATA frame that is
 * still in the block can grow (the next write of the same stream is appended to it) and can get its
 * END_STREAM flag afterwards. The peer thus has far fewer frames to process.
 *
 * At most one `take` may be outstanding: the memory that it returned is reused after `release`.
 */

import { FLAG, FRAME, FRAME_HEADER_BYTES, FRAME_PAYLOAD_BYTES_MAX } from "./protocol.ts";

const BLOCK_BYTES = 32 * 1024;
/**
 * Payloads of at least this size are referenced, since a copy costs more than another write vector.
 */
const REFERENCE_BYTES_MIN = 8 * 1024;
/** The most empty output blocks that a connection keeps for reuse. */
const FREE_BLOCKS_MAX = 3;

/** The position of a frame header in the output buffer, valid until the next `take`. */
export interface BufferedFramePosition {
  block: Buffer | undefined;
  offset: number;
  epoch: number;
}

export interface ByteRange {
  readonly source: Uint8Array;
  readonly start: number;
  readonly end: number;
}

export class OutputBuffer {
  #block: Buffer = Buffer.allocUnsafeSlow(BLOCK_BYTES);
  /**
   * The offset in the current block at which the pending bytes begin. Earlier bytes are already in
   * `#chunks`, or were returned by `take`.
   */
  #start = 0;
  #position = 0;
  #chunks: Uint8Array[] = [];
  #chunkBytes = 0;
  #free: Buffer[] = [];
  /**
   * Full memory blocks that cannot be reused yet, since `#chunks` still refers to them. `take`
   * moves them to `#taken`, and `release` frees them.
   */
  #retired: Buffer[] = [];
  #taken: Buffer[] = [];
  /**
   * These three fields locate the DATA frame that can still grow: a copied frame at the very end of
   * the block.
   */
  #tailStreamId = 0;
  #tailOffset = 0;
  #tailEnd = -1;
  #epoch = 0;

  /** The number of buffered bytes that `take` has not returned yet. */
  get bytes(): number {
    return this.#chunkBytes + this.#position - this.#start;
  }

  /** Writes a frame with a payload that is copied; at most `FRAME_PAYLOAD_BYTES_MAX` bytes. */
  writeFrame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    const offset = this.#writeHeader({ type, flags, streamId, bytes: payload.length });
    this.#block.set(payload, offset + FRAME_HEADER_BYTES);
  }

  /** Writes a frame whose payload is one 32-bit number. */
  writeNumberFrame(type: number, streamId: number, value: number): void {
    const offset = this.#writeHeader({ type, flags: 0, streamId, bytes: 4 });
    this.#block.writeUInt32BE(value, offset + FRAME_HEADER_BYTES);
  }

  /** Writes bytes that are not a frame: the connection preface. */
  writeRaw(bytes: Uint8Array): void {
    const offset = this.#reserve(bytes.length);
    this.#block.set(bytes, offset);
  }

  /** Writes a HEADERS frame, and CONTINUATION frames if the block is too large for one. */
  writeHeaders(streamId: number, fields: Buffer, position: BufferedFramePosition): void {
    let end = Math.min(fields.length, FRAME_PAYLOAD_BYTES_MAX);
    let flags = end === fields.length ? FLAG.END_HEADERS : 0;
    const first = end === fields.length ? fields : fields.subarray(0, end);
    this.writeFrame(FRAME.HEADERS, flags, streamId, first);
    this.#recordPosition(position, this.#position - end - FRAME_HEADER_BYTES);
    while (end < fields.length) {
      const start = end;
      end = Math.min(fields.length, start + FRAME_PAYLOAD_BYTES_MAX);
      flags = end === fields.length ? FLAG.END_HEADERS : 0;
      this.writeFrame(FRAME.CONTINUATION, flags, streamId, fields.subarray(start, end));
    }
  }

  /**
   * Writes at most `FRAME_PAYLOAD_BYTES_MAX` body bytes, as a new frame or appended to the previous
   * frame.
   * @param position is set to the position of the frame's header, for `endStream`
   */
  writeData(streamId: number, range: ByteRange, position: BufferedFramePosition): void {
    const { source, start, end } = range;
    const bytes = end - start;
    const payload = bytes === source.length ? source : source.subarray(start, end);
    if (bytes >= REFERENCE_BYTES_MIN) {
      this.#recordPosition(
        position,
        this.#writeHeader({ type: FRAME.DATA, flags: 0, streamId, bytes }, 0),
      );
      this.#sealBlock();
      this.#chunks.push(payload);
      this.#chunkBytes += bytes;
      return;
    }
    if (this.#growTail(streamId, payload)) return;
    const offset = this.#writeHeader({ type: FRAME.DATA, flags: 0, streamId, bytes });
    this.#block.set(payload, offset + FRAME_HEADER_BYTES);
    this.#tailStreamId = streamId;
    this.#tailOffset = offset;
    this.#tailEnd = this.#position;
    this.#recordPosition(position, offset);
  }

  /**
   * Ends a stream: sets END_STREAM on its last frame if that is still buffered, or else writes an
   * empty frame.
   */
  endStream(streamId: number, position: BufferedFramePosition): void {
    const { block, offset, epoch } = position;
    if (block !== undefined && epoch === this.#epoch) {
      block[offset + 4] = (block[offset + 4] ?? 0) | FLAG.END_STREAM;
      this.#tailEnd = -1;
      return;
    }
    this.#writeHeader({ type: FRAME.DATA, flags: FLAG.END_STREAM, streamId, bytes: 0 });
  }

  /** Takes everything gathered, in order. The caller calls `release` when it has been written. */
  take(): readonly Uint8Array[] {
    this.#sealBlock();
    const chunks = this.#chunks;
    this.#chunks = [];
    this.#chunkBytes = 0;
    this.#taken = this.#retired;
    this.#retired = [];
    this.#tailEnd = -1;
    this.#epoch += 1;
    return chunks;
  }

  /** Frees the memory of the last `take` for reuse. Call it once those chunks have been written. */
  release(): void {
    for (const block of this.#taken) {
      if (this.#free.length < FREE_BLOCKS_MAX) this.#free.push(block);
    }
    this.#taken = [];
    if (this.#start === this.#position && this.#chunks.length === 0) {
      this.#start = 0;
      this.#position = 0;
    }
  }

  #growTail(streamId: number, payload: Uint8Array): boolean {
    if (this.#tailEnd !== this.#position || this.#tailStreamId !== streamId) return false;
    const block = this.#block;
    const payloadBytes = this.#position - this.#tailOffset - FRAME_HEADER_BYTES + payload.length;
    if (payloadBytes > FRAME_PAYLOAD_BYTES_MAX) return false;
    if (this.#position + payload.length > BLOCK_BYTES) return false;
    block.set(payload, this.#position);
    this.#position += payload.length;
    this.#tailEnd = this.#position;
    block[this.#tailOffset + 1] = payloadBytes >>> 8;
    block[this.#tailOffset + 2] = payloadBytes & 0xff;
    return true;
  }

  #recordPosition(position: BufferedFramePosition, offset: number): void {
    position.block = this.#block;
    position.offset = offset;
    position.epoch = this.#epoch;
  }

  /**
   * Writes a frame header, and reserves `reservedBytes` for the payload after it. Returns the
   * header's offset.
   */
  #writeHeader(
    frame: { type: number; flags: number; streamId: number; bytes: number },
    reservedBytes = frame.bytes,
  ): number {
    const offset = this.#reserve(FRAME_HEADER_BYTES + reservedBytes);
    const block = this.#block;
    block[offset] = 0;
    block[offset + 1] = frame.bytes >>> 8;
    block[offset + 2] = frame.bytes & 0xff;
    block[offset + 3] = frame.type;
    block[offset + 4] = frame.flags;
    const id = frame.streamId;
    block[offset + 5] = id >>> 24;
    block[offset + 6] = (id >>> 16) & 0xff;
    block[offset + 7] = (id >>> 8) & 0xff;
    block[offset + 8] = id & 0xff;
    return offset;
  }

  /**
   * Reserves contiguous bytes and returns their offset. A frame always fits into an empty block.
   */
  #reserve(bytes: number): number {
    if (this.#position + bytes > BLOCK_BYTES) {
      this.#sealBlock();
      this.#retired.push(this.#block);
      this.#block = this.#free.pop() ?? Buffer.allocUnsafeSlow(BLOCK_BYTES);
      this.#start = 0;
      this.#position = 0;
      this.#tailEnd = -1;
    }
    const offset = this.#position;
    this.#position += bytes;
    return offset;
  }

  /** Moves the block's pending bytes to `#chunks`. Their memory stays writable until `take`. */
  #sealBlock(): void {
    if (this.#start === this.#position) return;
    this.#chunks.push(this.#block.subarray(this.#start, this.#position));
    this.#chunkBytes += this.#position - this.#start;
    this.#start = this.#position;
  }
}
