/** By what a record is recognized: under its offset, or under another one in a copy. */
import { crc32 } from "node:zlib";
import type { Standing } from "#connectors/subscriptions/source";
import type { KafkaRecord } from "../client/batch-reader.ts";

export interface Landmark {
  readonly offset: number;
  readonly timestampMs: number;
  /** Of key and value. Tools that copy topics may add headers. */
  readonly checksum: number;
}

export function landmarkOf({ offset, timestampMs, key, value }: KafkaRecord): Landmark {
  const checksum = crc32(value ?? "", crc32(key ?? "", key?.length ?? 0));
  return { offset, timestampMs, checksum };
}

/** Whatever its offset. */
export function isRecordOf(landmark: Landmark, record: KafkaRecord): boolean {
  const hasTime = record.timestampMs === landmark.timestampMs;
  return hasTime && landmarkOf(record).checksum === landmark.checksum;
}

/** As the partitions store it. */
export function printLandmark({ offset, timestampMs, checksum }: Landmark): string {
  return `${offset} ${timestampMs} ${checksum}`;
}

/** The latest one that a partition has. */
export function latestLandmark({ landmarks }: Standing): Landmark | undefined {
  const all = landmarks.map((text) => {
    const [offset = 0, timestampMs = 0, checksum = 0] = text.split(" ").map(Number);
    return { offset, timestampMs, checksum };
  });
  return all.sort((a, b) => b.offset - a.offset)[0];
}

/** The same, if all records up to it are done, and none behind it has become a call. */
export function finalLandmark(standing: Standing): Landmark | undefined {
  const { highestOffset = -1, resumeOffset = 0 } = standing;
  const landmark = latestLandmark(standing);
  const isFinal = landmark && highestOffset <= landmark.offset && landmark.offset < resumeOffset;
  return isFinal ? landmark : undefined;
}
