/** Encodes log records as blocks. Each record is its index, term, length and bytes. */
import { ByteReader, WireFormatError } from "#base/byte-reader";
import type { ByteWriter } from "#base/byte-writer";
import type { CommittedEntry } from "#cluster";
import { IMAGE_BLOCK_KINDS, type ImageBlock } from "#runtime/partition-store/index";

export function encodeLogEntries(writer: ByteWriter, entries: readonly CommittedEntry[]): void {
  for (const { index, term, data } of entries) {
    writer.writeVarint(index);
    writer.writeVarint(term);
    writer.writeBytes(data);
  }
}

/**
 * Decodes a block of records.
 *
 * @throws WireFormatError
 */
export function decodeLogEntries({ kind, body }: ImageBlock): CommittedEntry[] {
  if (kind !== IMAGE_BLOCK_KINDS.records)
    throw new WireFormatError("A block of records is of another kind");
  const reader = new ByteReader(body);
  const entries: CommittedEntry[] = [];
  while (reader.position < body.length) {
    const [index, term] = [reader.readVarint(), reader.readVarint()];
    entries.push({ index, term, data: reader.readBytes() });
  }
  return entries;
}
