/**
 * Finds the payloads in a record or row without knowing its type: they are the innermost large
 * fields of its protobuf encoding. So a payload has the same bounds in every record and row that
 * holds it. A wrong guess costs only time, since compression keeps all bytes wherever it cuts them.
 */

/** Below this size, compression costs more CPU time than the disks and links get back. */
export const COMPRESSED_BYTES_MIN = 8 * 1024;
const DEPTH_MAX = 12;
/** A message with more fields counts as one payload, which bounds the time of the search. */
const FIELDS_MAX = 1_024;
const VARINT_BYTES_MAX = 10;
const [VARINT, LENGTH_DELIMITED] = [0, 2];

export type ByteRange = readonly [start: number, end: number];

/** Returns the ranges of the payloads, in order. Bytes without a large field are one payload. */
export function findPayloads(bytes: Uint8Array): readonly ByteRange[] {
  // `ByteReader` would throw for each payload, which costs more than the whole search.
  let position = 0;
  const readVarint = (): number => {
    let value = 0;
    for (let i = 0; i < VARINT_BYTES_MAX && position < bytes.length; i++) {
      const byte = bytes[position++] as number;
      value += (byte & 0x7f) * 128 ** i;
      if (byte < 0x80) return value;
    }
    return Number.NaN;
  };
  const largeFieldsOf = ([start, end]: ByteRange): readonly ByteRange[] => {
    const found: ByteRange[] = [];
    position = start;
    for (let count = 0; position < end && count < FIELDS_MAX; count++) {
      const wireType = readVarint() % 8;
      const value = readVarint();
      if (wireType === VARINT) continue;
      if (wireType !== LENGTH_DELIMITED) return [];
      if (value >= COMPRESSED_BYTES_MIN) found.push([position, position + value]);
      position += value;
    }
    return position === end ? found : [];
  };
  const search = (range: ByteRange, depth: number): readonly ByteRange[] => {
    const fields = depth < DEPTH_MAX ? largeFieldsOf(range) : [];
    return fields.length === 0 ? [range] : fields.flatMap((field) => search(field, depth + 1));
  };
  // A record or row begins with its length, and a value of state does not.
  const hasLength = readVarint() === bytes.length - position;
  return search([hasLength ? position : 0, bytes.length], 0);
}
