/** The settings of the change feed: a metadata document, which the partitions follow. */
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { DocumentFormat } from "#platform/documents/versioned-document";

export const SETTINGS_DOCUMENT = "schema/change-feed";

/** What an operator chooses. */
export interface FeedChoices {
  /** Undefined: all services. */
  readonly services?: readonly string[] | undefined;
  readonly retentionMs: number;
  /** For all partitions together. */
  readonly bytesMax: number;
  /** An ingress that asks for no tokens serves the feed, too. */
  readonly isIngressOpen: boolean;
  readonly kafka?: KafkaDestination | undefined;
  readonly export?: ExportDestination | undefined;
}

export interface KafkaDestination {
  readonly cluster: string;
  readonly topic: string;
}

export interface ExportDestination {
  /** The URL of an object store or a folder, such as `s3://bucket/prefix`. */
  readonly destination: string;
  /** Time of day in UTC, such as `02:30`. */
  readonly at: string;
}

export interface FeedSettings extends FeedChoices {
  /** Random, and new each time the feed is turned on. */
  readonly feedId: number;
}

export interface SettingsDocument {
  readonly version: 1;
  /** Grows with each change. It follows the clock, so that it also grows across a restore. */
  readonly revision: number;
  /** Undefined: the feed is off. */
  readonly settings?: FeedSettings | undefined;
}

export const SETTINGS_FORMAT: DocumentFormat<SettingsDocument> = {
  name: SETTINGS_DOCUMENT,
  empty: { version: 1, revision: 0 },
  bytesMax: 256 * 1024,
  encode: encodeJson,
  decode: (contents) => decodeJson<SettingsDocument>(contents),
};

export const DEFAULT_CHOICES: FeedChoices = {
  retentionMs: 3 * 24 * 60 * 60_000,
  bytesMax: 4 * 1024 ** 3,
  isIngressOpen: false,
};

/** The names under which partitions remember how far the destinations are. */
export function sinkNames({ kafka, export: files }: FeedChoices) {
  return {
    kafka: kafka && `kafka://${kafka.cluster}/${kafka.topic}`,
    export: files?.destination,
  };
}
