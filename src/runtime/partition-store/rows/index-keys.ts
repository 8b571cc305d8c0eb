/**
 * Keys of the index of objects. Their parts are strings with one character per byte, so they
 * compare like the keys and can be sent as JSON.
 */
import { allocateFromSharedChunk } from "#base/shared-bytes";
import { utf8Length } from "#base/utf8";
import { splitServiceInstanceKey } from "#core/model/index";
import { type IndexValue, UNREADABLE_INDEX_VALUE } from "#core/model/services/object-settings";
import { concat, TABLES, tablePrefix, uint64Key } from "../keys.ts";

/**
 * The entries of a field are grouped by *space*. A space is a scope, or `NO_SCOPE` for objects
 * without one, or `ALL_SCOPES`, which lists every scoped object a second time.
 */
export const NO_SCOPE = "";
export const ALL_SCOPES = "*";

/** The first byte of a value. Types sort in this order. */
const TAGS = { null: "\x01", boolean: "\x02", number: "\x03", string: "\x04" } as const;
const END_OF_TEXT = "\0\0";
/**
 * The index value for state that is not valid JSON. It sorts among the entries of `null`. There, a
 * scope name follows the tag, and none begins with byte 1, so the two cannot be confused.
 */
const UNREADABLE_VALUE = `${TAGS.null}\x01`;

function asBytes(text: string): string {
  const isAscii = utf8Length(text) === text.length;
  return isAscii ? text : Buffer.from(text).toString("latin1");
}

/**
 * Encodes a value so that byte order is sort order. No encoding is a prefix of another, except that
 * of `null`, which is a prefix of the unreadable value.
 */
export function encodeIndexValue(value: IndexValue): string {
  if (value === null) return TAGS.null;
  if (value === UNREADABLE_INDEX_VALUE) return UNREADABLE_VALUE;
  if (typeof value === "boolean") return TAGS.boolean + (value ? "\x01" : "\0");
  if (typeof value === "string") return encodeTextPrefix(value) + END_OF_TEXT;
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeDoubleBE(value);
  if (value >= 0) bytes[0] = (bytes[0] as number) ^ 0x80;
  else for (const [i, byte] of bytes.entries()) bytes[i] = ~byte;
  return TAGS.number + bytes.toString("latin1");
}

/** Returns the common prefix of the encodings of all texts that start with `text`. */
export function encodeTextPrefix(text: string): string {
  return TAGS.string + asBytes(text).replaceAll("\0", "\0\x01");
}

/**
 * Returns the first string after all strings with the prefix `start`, which must begin with a tag.
 */
export function indexPrefixEnd(start: string): string {
  const kept = start.replace(/\xff+$/, "");
  return kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1);
}

/**
 * Returns an object's sort key in the index of a field: the encoded value, then its scope and key.
 * It is the same in every partition and in every listing of scopes.
 */
export function indexPositionOf(value: IndexValue, instance: string): string {
  const { scope = "", key } = splitServiceInstanceKey(instance);
  return `${encodeIndexValue(value)}${scope}\0${asBytes(key)}`;
}

export function instanceAtIndexPosition(position: string, service: string): string {
  const lengths: Record<string, number> = { [TAGS.null]: 1, [TAGS.boolean]: 2, [TAGS.number]: 9 };
  const length = position.startsWith(UNREADABLE_VALUE) ? 2 : lengths[position.charAt(0)];
  const start = length ?? position.indexOf(END_OF_TEXT) + END_OF_TEXT.length;
  const end = position.indexOf("\0", start);
  const key = Buffer.from(position.slice(end + 1), "latin1").toString();
  return `${position.slice(start, end)}/${service}/${key}`;
}

export function indexFieldPrefix(partitionId: number, field: number): Uint8Array {
  return concat(tablePrefix(partitionId, TABLES.objectEntry), uint64Key(field));
}

export function indexEntryKey(prefix: Uint8Array, space: string, position: string): Uint8Array {
  const text = `${space}\0${position}`;
  const key = allocateFromSharedChunk(prefix.length + text.length);
  key.set(prefix);
  for (let i = 0; i < text.length; i++) key[prefix.length + i] = text.charCodeAt(i);
  return key;
}
