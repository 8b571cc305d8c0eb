import { ClusterError } from "./cluster-error.ts";

/** The format versions that stored data declares. Every change of the format raises the version. */
export interface StoredFormat {
  /** Format that the data is in. */
  readonly formatVersion: number;
  /**
   * The oldest format that a build must know to read the data. It is below `formatVersion` if the
   * formats in between only added fields.
   */
  readonly minReaderVersion: number;
}

export interface ReaderFormatSupport {
  /** Names the stored data in error messages, such as `The log in "/data"`. */
  readonly what: string;
  /** Newest format that this build knows. */
  readonly formatVersion: number;
}

/**
 * Refuses data that only a newer build can read.
 *
 * @throws ClusterError `FORMAT_UNSUPPORTED`, with both versions and what to do
 */
export function requireReadableFormat(stored: StoredFormat, reader: ReaderFormatSupport): void {
  if (stored.minReaderVersion <= reader.formatVersion) return;
  throw new ClusterError(
    "FORMAT_UNSUPPORTED",
    `${reader.what} is in format ${stored.formatVersion}, for builds that know format ` +
      `${stored.minReaderVersion} or later; this one knows format ${reader.formatVersion}. ` +
      "Start the newer build again, or restore what was there before it was started",
    {
      details: {
        formatVersion: stored.formatVersion,
        minReaderVersion: stored.minReaderVersion,
        knownFormatVersion: reader.formatVersion,
      },
    },
  );
}
