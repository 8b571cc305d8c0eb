/**
 * A fingerprint identifies a record, either at its own offset or at a different offset in a copy of
 * the topic.
 */
import { crc32 } from "node:zlib";
import type { StreamProgress } from "#connectors/subscriptions/source";
import type { KafkaRecord } from "../client/batch-reader.ts";

export interface RecordFingerprint {
  readonly offset: number;
  readonly timestampMs: number;
  /** A checksum of key and value. It omits headers, since tools that copy topics may add some. */
  readonly checksum: number;
}

export function fingerprintOf({ offset, timestampMs, key, value }: KafkaRecord): RecordFingerprint {
  const checksum = crc32(value ?? "", crc32(key ?? "", key?.length ?? 0));
  return { offset, timestampMs, checksum };
}

/** Returns whether a record matches a fingerprint, regardless of its offset. */
export function matchesFingerprint(fingerprint: RecordFingerprint, record: KafkaRecord): boolean {
  const hasTime = record.timestampMs === fingerprint.timestampMs;
  return hasTime && fingerprintOf(record).checksum === fingerprint.checksum;
}

/** Encodes a fingerprint in the form that Stet's partitions store. */
export function encodeRecordFingerprint({
  offset,
  timestampMs,
  checksum,
}: RecordFingerprint): string {
  return `${offset} ${timestampMs} ${checksum}`;
}

/** Returns the fingerprint with the highest offset that any of Stet's partitions has stored. */
export function latestFingerprint({ fingerprints }: StreamProgress): RecordFingerprint | undefined {
  const all = fingerprints.map((text) => {
    const [offset = 0, timestampMs = 0, checksum = 0] = text.split(" ").map(Number);
    return { offset, timestampMs, checksum };
  });
  return all.sort((a, b) => b.offset - a.offset)[0];
}

/**
 * Returns the fingerprint of the last Kafka record that was processed. Returns undefined if a
 * record up to the latest stored fingerprint is unprocessed, or a later one has become a call.
 */
export function lastProcessedFingerprint(standing: StreamProgress): RecordFingerprint | undefined {
  const { highestOffset = -1, resumeOffset = 0 } = standing;
  const fingerprint = latestFingerprint(standing);
  const isFinal =
    fingerprint && highestOffset <= fingerprint.offset && fingerprint.offset < resumeOffset;
  return isFinal ? fingerprint : undefined;
}
