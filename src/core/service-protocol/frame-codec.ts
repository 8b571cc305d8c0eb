/**
 * Frames of the service protocol: type, flags and length in eight bytes, then the body.
 */

import { copyBytes } from "#base/copy-bytes";
import { allocatePooledBytes } from "#base/pooled-bytes";
import type { JournalEntry } from "#core/model/index";

export const FRAME_HEADER_BYTES = 8;

/** Bodies up to this size share a buffer with their neighbours; larger ones are referenced. */
const PACKED_BODY_BYTES_MAX = 16 * 1024;
const FIRST_ALLOCATION_BYTES = 64 * 1024;

/** A received message. */
export interface Frame {
  readonly kind: "frame";
  readonly type: number;
  readonly flags: number;
  /** The message's body. It is a copy, which the receiver of the frame may keep. */
  readonly body: Uint8Array;
}

/** A message whose announced body is above the limit; nothing after it can be read. */
export interface OversizeFrame {
  readonly kind: "oversize";
  readonly type: number;
  readonly bodyBytes: number;
}

/** Decides whether a body gets all its memory with its first bytes, which saves copies. */
interface SpareMemory {
  canSpare(bytes: number): boolean;
}

/**
 * Splits a byte stream into frames, however it was chunked.
 *
 * Without memory to spare, it allocates as bytes arrive, not for the size that a header announces.
 */
export class FrameDecoder {
  readonly #bodyBytesMax: number;
  readonly #memory: SpareMemory | undefined;
  /** The two halves of the header, as far as it has arrived. */
  #typeAndFlags = 0;
  #length = 0;
  #headerLength = 0;
  #partialBody: Uint8Array | undefined;
  #partialLength = 0;
  #awaitedBytes = 0;
  #chunk: Uint8Array = EMPTY;
  #position = 0;

  constructor(bodyBytesMax: number, memory?: SpareMemory) {
    this.#memory = memory;
    this.#bodyBytesMax = bodyBytesMax;
  }

  /** Bytes allocated for a body that has not arrived completely. */
  get bufferedBytes(): number {
    return this.#partialBody?.length ?? 0;
  }

  /** Size of the body that has begun to arrive; zero between messages. */
  get awaitedBytes(): number {
    return this.#partialBody === undefined ? 0 : this.#awaitedBytes;
  }

  /** Supplies the next chunk. Call `next` until it returns undefined, before the chunk changes. */
  push(chunk: Uint8Array): void {
    this.#chunk = chunk;
    this.#position = 0;
  }

  /**
   * Takes the unread bytes of the current input chunk out of the decoder, as a copy. A reader that
   * pauses after a frame uses this to keep them.
   */
  takeRest(): Uint8Array {
    const rest = copyBytes(this.#chunk, this.#position, this.#chunk.length);
    this.push(EMPTY);
    return rest;
  }

  /** Returns the next complete frame, or undefined if it needs more input. */
  next(): Frame | OversizeFrame | undefined {
    if (!this.#fillHeader()) return undefined;
    const type = this.#typeAndFlags >>> 16;
    const flags = this.#typeAndFlags & 0xffff;
    const length = this.#length >>> 0;
    if (length > this.#bodyBytesMax) return { kind: "oversize", type, bodyBytes: length };
    const body = this.#takeBody(length);
    if (body === undefined) return undefined;
    this.#headerLength = 0;
    return { kind: "frame", type, flags, body };
  }

  #fillHeader(): boolean {
    while (this.#headerLength < FRAME_HEADER_BYTES) {
      const byte = this.#chunk[this.#position];
      if (byte === undefined) return false;
      if (this.#headerLength++ < 4) this.#typeAndFlags = (this.#typeAndFlags << 8) | byte;
      else this.#length = (this.#length << 8) | byte;
      this.#position++;
    }
    return true;
  }

  #takeBody(length: number): Uint8Array | undefined {
    const start = this.#position;
    const available = this.#chunk.length - start;
    const missing = length - this.#partialLength;
    if (this.#partialBody === undefined) {
      if (available >= length) {
        this.#position = start + length;
        return length === 0 ? EMPTY : copyBytes(this.#chunk, start, start + length);
      }
      if (available === 0) return undefined;
      this.#awaitedBytes = length;
      const firstBytes = this.#memory?.canSpare(length)
        ? length
        : Math.max(available, FIRST_ALLOCATION_BYTES);
      this.#partialBody = new Uint8Array(Math.min(length, firstBytes));
    }
    const taken = Math.min(missing, available);
    this.#reserve(this.#partialLength + taken, length);
    this.#partialBody.set(this.#chunk.subarray(start, start + taken), this.#partialLength);
    this.#position = start + taken;
    this.#partialLength += taken;
    if (this.#partialLength < length) return undefined;
    const body = this.#partialBody.subarray(0, length);
    this.#partialBody = undefined;
    this.#partialLength = 0;
    return body;
  }

  #reserve(needed: number, length: number): void {
    const partial = this.#partialBody as Uint8Array;
    if (needed <= partial.length) return;
    const grown = new Uint8Array(Math.min(length, Math.max(needed, partial.length * 2)));
    grown.set(partial.subarray(0, this.#partialLength));
    this.#partialBody = grown;
  }
}

const EMPTY = new Uint8Array(0);

/** Writes a frame header without flags: the server never sets any. */
export function writeFrameHeader(
  target: Uint8Array,
  offset: number,
  { type, bodyBytes }: { readonly type: number; readonly bodyBytes: number },
): void {
  target[offset] = type >>> 8;
  target[offset + 1] = type;
  target[offset + 2] = 0;
  target[offset + 3] = 0;
  target[offset + 4] = bodyBytes >>> 24;
  target[offset + 5] = bodyBytes >>> 16;
  target[offset + 6] = bodyBytes >>> 8;
  target[offset + 7] = bodyBytes;
}

/** Encodes one message with its header; the body is copied. */
export function encodeFrame(type: number, body: Uint8Array): Uint8Array {
  const frame = new Uint8Array(FRAME_HEADER_BYTES + body.length);
  writeFrameHeader(frame, 0, { type, bodyBytes: body.length });
  frame.set(body, FRAME_HEADER_BYTES);
  return frame;
}

/** Encodes a message whose body is a small head and a tail. A large tail is not copied. */
export function encodeSplitFrame(type: number, head: Uint8Array, tail: Uint8Array): Uint8Array[] {
  const isLarge = tail.length > PACKED_BODY_BYTES_MAX;
  const tailAt = FRAME_HEADER_BYTES + head.length;
  const frame = allocatePooledBytes(tailAt + (isLarge ? 0 : tail.length));
  writeFrameHeader(frame, 0, { type, bodyBytes: head.length + tail.length });
  frame.set(head, FRAME_HEADER_BYTES);
  if (isLarge) return [frame, tail];
  frame.set(tail, tailAt);
  return [frame];
}

/**
 * Encodes messages into few buffers: small bodies are copied together, large ones are referenced.
 *
 * @param messages bodies must not change until the buffers are sent
 * @param buffers the buffers that precede the messages; this array is extended and returned
 */
export function encodeFrames(
  messages: readonly Pick<JournalEntry, "type" | "body">[],
  buffers: Uint8Array[] = [],
): Uint8Array[] {
  let first = 0;
  while (first < messages.length) {
    let end = first;
    let packedBytes = 0;
    let large: Uint8Array | undefined;
    while (end < messages.length && large === undefined) {
      const { body } = messages[end++] as Pick<JournalEntry, "body">;
      packedBytes += FRAME_HEADER_BYTES;
      if (body.length > PACKED_BODY_BYTES_MAX) large = body;
      else packedBytes += body.length;
    }
    buffers.push(packFrames(messages, { first, end, packedBytes }));
    if (large !== undefined) buffers.push(large);
    first = end;
  }
  return buffers;
}

function packFrames(
  messages: readonly Pick<JournalEntry, "type" | "body">[],
  range: { readonly first: number; readonly end: number; readonly packedBytes: number },
): Uint8Array {
  const packed = allocatePooledBytes(range.packedBytes);
  let position = 0;
  for (let i = range.first; i < range.end; i++) {
    const { type, body } = messages[i] as Pick<JournalEntry, "type" | "body">;
    writeFrameHeader(packed, position, { type, bodyBytes: body.length });
    position += FRAME_HEADER_BYTES;
    if (body.length > PACKED_BODY_BYTES_MAX) continue;
    packed.set(body, position);
    position += body.length;
  }
  return packed;
}
