/**
 * An outgoing message is a list of parts, so that a large payload reaches the sockets of all peers
 * without a copy. Such a payload must never change once the transport has it.
 */
import { ByteReader } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";

export type Parts = readonly Uint8Array[];

/** A smaller payload is cheaper to copy than to keep as a part of its own. */
const PART_BYTES_MIN = 16 * 1024;

const shared = new ByteWriter();

export function isLargePayload(payload: Uint8Array): boolean {
  return payload.length >= PART_BYTES_MIN;
}

export function byteCountOf(parts: Parts): number {
  let count = 0;
  for (const { length } of parts) count += length;
  return count;
}

/** Returns the parts as one array. A single part needs no copy. */
export function joinParts(parts: Parts): Uint8Array {
  return parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
}

/** Returns the first `count` bytes, and the rest. */
export function splitParts(parts: Parts, count: number): [Parts, Parts] {
  let left = count;
  for (const [index, part] of parts.entries()) {
    if (part.length > left) {
      const first = [...parts.slice(0, index), part.subarray(0, left)];
      return [first, [part.subarray(left), ...parts.slice(index + 1)]];
    }
    left -= part.length;
  }
  return [parts, []];
}

/** Encodes a length-delimited protobuf field with this content. */
export function fieldParts(tag: number, content: Parts): Parts {
  shared.cutTo(0).varintField(tag, byteCountOf(content));
  return [shared.finishShared(), ...content];
}

/**
 * Encodes a field that holds a message.
 * @param write writes the message with its length, but without its large fields
 * @param largeFields are appended, since protobuf allows any order of fields
 */
export function messageParts(
  tag: number,
  write: (writer: ByteWriter) => void,
  largeFields: Parts,
): Parts {
  write(shared.cutTo(0));
  return fieldParts(tag, [new ByteReader(shared.finishShared()).readBytes(), ...largeFields]);
}

/** Puts a message together. It joins small parts, since each part costs the stream some work. */
export class PartsWriter {
  readonly #small = new ByteWriter();
  readonly #parts: Uint8Array[] = [];

  writeRaw(parts: Parts): void {
    for (const part of parts) {
      if (isLargePayload(part)) this.#parts.push(this.#small.finishShared(), part);
      else this.#small.writeRaw(part);
    }
  }

  writeField(tag: number, content: Parts): void {
    this.#small.varintField(tag, byteCountOf(content));
    this.writeRaw(content);
  }

  finish(): Parts {
    const last = this.#small.finishShared();
    return this.#parts.length === 0 ? [last] : [...this.#parts.splice(0), last];
  }
}
