/** Declares the keys and values of a table once, for loading, flushing and scanning. */
import { type Codec, decode, encodeToSharedChunk } from "#base/wire-codec";
import type { InvocationId } from "#core/model/index";
import type { KeyValueReader, KeyValueRow } from "#engine";
import {
  concat,
  invocationIdOfKey,
  invocationKey,
  leadingUint64OfKey,
  prefixEnd,
  prefixedTextKey,
  readTextKey,
  readUint64,
  sequenceKey,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
  uint64Key,
} from "../keys.ts";

interface KeyForm<K> {
  key(prefix: Uint8Array, name: K): Uint8Array;
  readKey(key: Uint8Array): K;
}

interface ValueForm<V> {
  encode(value: V): Uint8Array;
  decode(bytes: Uint8Array): V;
}

/** The number, key format and value codec of a table. */
export interface RowLayout<K, V> extends KeyForm<K>, ValueForm<V> {
  readonly table: keyof typeof TABLES;
}

export const KEYED_BY_NUMBER: KeyForm<number> = { key: sequenceKey, readKey: leadingUint64OfKey };

export const KEYED_BY_ID: KeyForm<InvocationId> = {
  key: invocationKey,
  readKey: invocationIdOfKey,
};

export const KEYED_BY_TEXT: KeyForm<string> = {
  key: prefixedTextKey,
  readKey: (key) => readTextKey(key.subarray(TABLE_PREFIX_BYTES)),
};

/** The value codec of tables whose values are a single number. */
export const NUMBER_VALUES: ValueForm<number> = {
  encode: uint64Key,
  decode: (bytes) => readUint64(bytes, 0),
};

/** Adapts a codec of `core/records` to encode and decode a table's values. */
export function valueFormOfCodec<V>(codec: Codec<V>): ValueForm<V> {
  return {
    encode: (value) => encodeToSharedChunk(codec, value),
    decode: (bytes) => decode(codec, bytes),
  };
}

/** The bytes that all keys of a table in a partition start with. */
export function prefixOfLayout<K, V>({ table }: RowLayout<K, V>, partitionId: number): Uint8Array {
  return tablePrefix(partitionId, TABLES[table]);
}

/**
 * Reads the encoded rows of a table from the engine in key order, optionally starting after a key.
 */
export function readEncodedRows<K, V>(
  reader: KeyValueReader,
  layout: RowLayout<K, V>,
  partitionId: number,
  after?: K,
): AsyncIterable<KeyValueRow> {
  const prefix = prefixOfLayout(layout, partitionId);
  const start = after === undefined ? prefix : concat(layout.key(prefix, after), Uint8Array.of(0));
  return reader.iterate({ start, end: prefixEnd(prefix) });
}
