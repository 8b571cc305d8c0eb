import {
  type Base62Field,
  decodeBase62,
  encodeBase62,
  lowWordOfBase62,
  writeBase62,
} from "../encoding/base62.ts";
import type { InvocationId } from "./id-types.ts";
import { checkIdPrefix, idError, type ParsedId } from "./resource-id.ts";

/** Bytes of an invocation id: partition key (8, big-endian), then a uuid (16). */
export const INVOCATION_ID_BYTES = 24;

const PREFIX = "inv_1";
const TEXT_LENGTH = 38;
const UUID_START = PREFIX.length + 11;
const keyBytes = new Uint8Array(8);
const codes = Array.from(PREFIX.padEnd(TEXT_LENGTH), (character) => character.charCodeAt(0));
const KEY_FIELD: Base62Field = { byteCount: 8, start: PREFIX.length, codes };
const UUID_FIELD: Base62Field = { byteCount: 16, start: UUID_START, codes };

/** Formats the 24 bytes of an invocation id. */
export function invocationIdFromBytes(bytes: Uint8Array): InvocationId {
  return formatId(bytes, bytes, 8);
}

function formatId(partitionKey: Uint8Array, uuid: Uint8Array, uuidOffset: number): InvocationId {
  writeBase62(partitionKey, 0, KEY_FIELD);
  writeBase62(uuid, uuidOffset, UUID_FIELD);
  // A single `fromCharCode` makes a flat string. Concatenation would leave a rope, which is slow to
  // read.
  return String.fromCharCode(...codes) as InvocationId;
}

/** Decodes an invocation id into a new array of 24 bytes. */
export function invocationIdToBytes(id: InvocationId): Uint8Array {
  const target = new Uint8Array(INVOCATION_ID_BYTES);
  decodePayload(id, target, 0);
  return target;
}

/** Writes the 24 bytes of an invocation id into a buffer. */
export function writeInvocationId(id: InvocationId, target: Uint8Array, offset: number): void {
  decodePayload(id, target, offset);
}

/**
 * Parses an invocation id. The error messages are the same as Restate's, since clients may show
 * them.
 */
export function parseInvocationId(text: string): ParsedId<InvocationId> {
  const payload = checkIdPrefix(text, "inv");
  if (!payload.ok) return payload;
  if (text.length !== TEXT_LENGTH) return idError("bad length");
  const target = new Uint8Array(INVOCATION_ID_BYTES);
  if (!decodePayload(text, target, 0)) return idError("base62 decode error");
  return { ok: true, value: text as InvocationId };
}

function decodePayload(text: string, target: Uint8Array, offset: number): boolean {
  return (
    decodeBase62(text, PREFIX.length, { target, offset, byteCount: 8 }) &&
    decodeBase62(text, UUID_START, { target, offset: offset + 8, byteCount: 16 })
  );
}

/**
 * Returns the partition key of an invocation id. On hot paths, use `partitionKeyHigh32` instead.
 */
export function partitionKeyOf(id: InvocationId): bigint {
  decodeBase62(id, PREFIX.length, { target: keyBytes, offset: 0, byteCount: 8 });
  return readUint64BigEndian(keyBytes, 0);
}

/** Lower 32 bits of the partition key. */
export function partitionKeyLow32(id: InvocationId): number {
  decodeBase62(id, PREFIX.length, { target: keyBytes, offset: 0, byteCount: 8 });
  const outer = ((keyBytes[4] as number) << 24) | ((keyBytes[5] as number) << 16);
  return (outer | ((keyBytes[6] as number) << 8) | (keyBytes[7] as number)) >>> 0;
}

/** Upper 32 bits of the partition key, which decide the partition. Costs no allocation. */
export function partitionKeyHigh32(id: InvocationId): number {
  const swapped = lowWordOfBase62(id, PREFIX.length);
  const outer = ((swapped & 0xff) << 24) | (swapped >>> 24);
  const inner = ((swapped & 0xff00) << 8) | ((swapped >>> 8) & 0xff00);
  return (outer | inner) >>> 0;
}

/** Builds an invocation id from a partition key (8 bytes, big-endian) and a uuid (16 bytes). */
export function invocationIdFromParts(partitionKey: Uint8Array, uuid: Uint8Array): InvocationId {
  return formatId(partitionKey, uuid, 0);
}

/**
 * Returns an invocation id with the same partition key and another uuid, so that a restart stays in
 * the same partition.
 */
export function invocationIdWithUuid(id: InvocationId, uuid: Uint8Array): InvocationId {
  return (id.slice(0, UUID_START) + encodeBase62(uuid, 0, 16)) as InvocationId;
}

const numberView = new DataView(new ArrayBuffer(8));

/** Reads eight big-endian bytes. */
export function readUint64BigEndian(bytes: Uint8Array, offset: number): bigint {
  for (let i = 0; i < 8; i++) numberView.setUint8(i, bytes[offset + i] as number);
  return numberView.getBigUint64(0);
}
