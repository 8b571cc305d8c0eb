/** The requests and replies of `/stet/import`, which `stet import` uses. */

export const IMPORT_PATH = "/stet/import";

/** Of one request. */
export const IMPORT_ROWS_MAX = 1_024;
export const IMPORT_ENTRIES_MAX = 32_768;

/** Only a cluster whose import is `complete` can be released. `abandoned` is final. */
export const IMPORT_STAGES = ["copying", "complete", "abandoned"] as const;

/** `PUT /stet/import/{import}` */
export interface ImportProgress {
  readonly id: string;
  readonly stage: (typeof IMPORT_STAGES)[number];
  /** Describes the source once it stands still. A repeated import must find the same. */
  readonly standstill?: string | undefined;
}

/** `GET /stet/import` */
export interface ImportStatus {
  /** The import for which the cluster is paused, as long as no service is released. */
  readonly import?: ImportProgress | undefined;
  /** Why no import can begin. */
  readonly obstacle?: string | undefined;
}

/** Names a row that `POST /stet/import/{import}/digests` reads back. */
export type RowName<Id = string> =
  | { readonly kind: "state" | "promise"; readonly instance: string; readonly name: string }
  | {
      readonly kind: "invocation" | "entries";
      readonly id: Id;
      /** The entries of the journal that belong to the row. */
      readonly from: number;
      readonly count: number;
    };

export interface DigestsReply {
  /** One for each name, or null if the cluster lacks the row. */
  readonly digests: readonly (string | null)[];
}
