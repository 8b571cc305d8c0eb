/** The settings of the change feed. They are a metadata document, which each partition copies. */
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { DocumentFormat } from "#platform/documents/versioned-document";

export const FEED_DOCUMENT_NAME = "schema/change-feed";

/** The settings that an operator can choose. */
export interface FeedUserSettings {
  /** The services to include. Undefined means all services. */
  readonly services?: readonly string[] | undefined;
  readonly retentionMs: number;
  /** The size limit for all partitions together. */
  readonly bytesMax: number;
  /** If true, the feed is also served on an ingress that has no token authentication. */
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

export interface FeedSettings extends FeedUserSettings {
  /** A random id, which is new each time the feed is turned on. */
  readonly feedId: number;
}

export interface FeedSettingsDocument {
  readonly version: 1;
  /**
   * Increases with each change. It is derived from the clock, so that it also increases across a
   * restore.
   */
  readonly revision: number;
  /** Undefined while the feed is off. */
  readonly settings?: FeedSettings | undefined;
}

export const FEED_DOCUMENT_FORMAT: DocumentFormat<FeedSettingsDocument> = {
  name: FEED_DOCUMENT_NAME,
  empty: { version: 1, revision: 0 },
  bytesMax: 256 * 1024,
  encode: encodeJson,
  decode: (contents) => decodeJson<FeedSettingsDocument>(contents),
};

export const DEFAULT_FEED_SETTINGS: FeedUserSettings = {
  retentionMs: 3 * 24 * 60 * 60_000,
  bytesMax: 4 * 1024 ** 3,
  isIngressOpen: false,
};

/**
 * Returns a name for each destination of the feed (Kafka, file export). Partitions store under that
 * name how far the destination has got.
 */
export function changeSinkNames({ kafka, export: files }: FeedUserSettings) {
  return {
    kafka: kafka && `kafka://${kafka.cluster}/${kafka.topic}`,
    export: files?.destination,
  };
}
