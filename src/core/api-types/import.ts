/** The requests and replies of `/stet/import`, which `stet import` uses. */

export const IMPORT_PATH = "/stet/import";

/** The maximum number of rows in one request. */
export const IMPORT_ROWS_MAX = 1_024;
export const IMPORT_JOURNAL_ENTRIES_MAX = 32_768;

/** A cluster can be resumed only when its import is `complete`. `abandoned` is final. */
export const IMPORT_STAGES = ["copying", "complete", "abandoned"] as const;

/** The stage of an import, as `PUT /stet/import/{import}` sets it. */
export interface ImportProgress {
  readonly id: string;
  readonly stage: (typeof IMPORT_STAGES)[number];
  /**
   * A summary of the source server's data, taken after that server was stopped. It must stay the
   * same for the rest of the import, which shows that the source has not changed.
   */
  readonly standstill?: string | undefined;
}

/** The response to `GET /stet/import`: the current import, or the reason why none can begin. */
export interface ImportStatus {
  /** The import that the cluster is paused for. Present until the first service is resumed. */
  readonly import?: ImportProgress | undefined;
  /** The reason why no import can begin, if any. */
  readonly obstacle?: string | undefined;
}

/** Names a row that `POST /stet/import/{import}/digests` reads back. */
export type ImportRowKey<Id = string> =
  | { readonly kind: "state" | "promise"; readonly instance: string; readonly name: string }
  | {
      readonly kind: "invocation" | "entries";
      readonly id: Id;
      /**
       * The index of the first journal entry in this imported row. `count` is the number of
       * entries.
       */
      readonly from: number;
      readonly count: number;
    };

export interface ImportDigestsReply {
  /** One digest for each requested row, or null if the cluster lacks the row. */
  readonly digests: readonly (string | null)[];
}
