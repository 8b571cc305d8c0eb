/**
 * A fingerprint identifies a record, either at its own offset or at a different offset in a copy of
 * the topic.
 */
import { crc32 } from "node:zlib";
import type { Standing } from "#connectors/subscriptions/source";
import type { KafkaRecord } from "../client/batch-reader.ts";

export interface Landmark {
  readonly offset: number;
  readonly timestampMs: number;
  /** A checksum of key and value. It omits headers, since tools that copy topics may add some. */
  readonly checksum: number;
}

export function landmarkOf({ offset, timestampMs, key, value }: KafkaRecord): Landmark {
  const checksum = crc32(value ?? "", crc32(key ?? "", key?.length ?? 0));
  return { offset, timestampMs, checksum };
}

/** Returns whether a record matches a fingerprint, regardless of its offset. */
export function isRecordOf(landmark: Landmark, record: KafkaRecord): boolean {
  const hasTime = record.timestampMs === landmark.timestampMs;
  return hasTime && landmarkOf(record).checksum === landmark.checksum;
}

/** Encodes a fingerprint in the form that Stet's partitions store. */
export function printLandmark({ offset, timestampMs, checksum }: Landmark): string {
  return `${offset} ${timestampMs} ${checksum}`;
}

/** Returns the fingerprint with the highest offset that any of Stet's partitions has stored. */
export function latestLandmark({ landmarks }: Standing): Landmark | undefined {
  const all = landmarks.map((text) => {
    const [offset = 0, timestampMs = 0, checksum = 0] = text.split(" ").map(Number);
    return { offset, timestampMs, checksum };
  });
  return all.sort((a, b) => b.offset - a.offset)[0];
}

/**
 * Returns the latest fingerprint, provided that all records up to it are processed and no later
 * record has become a call.
 */
export function finalLandmark(standing: Standing): Landmark | undefined {
  const { highestOffset = -1, resumeOffset = 0 } = standing;
  const landmark = latestLandmark(standing);
  const isFinal = landmark && highestOffset <= landmark.offset && landmark.offset < resumeOffset;
  return isFinal ? landmark : undefined;
}
