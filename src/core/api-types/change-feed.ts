/** The admin API's types for the change feed. The CLI uses them too. */

export interface FeedDestinationStatus {
  /** The number of changes not yet delivered to the destination. */
  readonly waiting: number;
  /**
   * The number of changes that retention removed before they were delivered. Delivery stops until
   * they are skipped.
   */
  readonly lost: number;
}

export type FeedStatus =
  | { readonly enabled: false }
  | {
      readonly enabled: true;
      /** The services whose changes are recorded, or null for all services. */
      readonly services: readonly string[] | null;
      readonly retention: string;
      readonly max_bytes: number;
      readonly open_ingress: boolean;
      /** The number of retained changes. `bytes` is their size. */
      readonly changes: number;
      readonly bytes: number;
      readonly oldest_time: string | null;
      /** The position after the newest change. */
      readonly cursor: string;
      readonly kafka:
        | (FeedDestinationStatus & { readonly cluster: string; readonly topic: string })
        | null;
      readonly export:
        | (FeedDestinationStatus & { readonly destination: string; readonly at: string })
        | null;
    };

export interface ExportedFile {
  /** The file's path, relative to the destination. */
  readonly path: string;
  readonly changes: number;
  readonly bytes: number;
}

export interface FeedExportProgress {
  readonly files: readonly ExportedFile[];
  /**
   * The cursor to send as `until` in the next export request, or null when everything is exported.
   */
  readonly until: string | null;
}

/** The last line of a page of changes. */
export interface FeedPageTrailer {
  readonly type: "cursor";
  readonly cursor: string;
  /** False if more changes are waiting. */
  readonly is_current: boolean;
}

/**
 * The response to `skip-lost`: the number of changes skipped because retention removed them before
 * delivery.
 */
export interface SkippedChanges {
  readonly skipped: number;
}
