const DIGITS = 16;
const PATTERN = /^(\d{16})\.log$/;

/** Zero-filled file that becomes the next segment. */
export const SPARE_SEGMENT_NAME = "spare.log";
/**
 * File name of the next segment while it is being filled with zeros. The file is deleted after a
 * crash.
 */
export const PREALLOCATING_SEGMENT_NAME = "preparing.tmp";

/**
 * A new segment whose first batch is written before it gets its final name. It is deleted after a
 * crash.
 */
export const TEMPORARY_SEGMENT_NAME = "fresh.tmp";

export function segmentName(sequence: number): string {
  return `${String(sequence).padStart(DIGITS, "0")}.log`;
}

export function segmentSequenceOf(name: string): number | undefined {
  const digits = PATTERN.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
