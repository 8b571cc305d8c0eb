import process from "node:process";
import type { IndexQuery } from "#core/filter-words/index";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";
import type { ClientVisibility } from "#security/permissions/view";
import type { CallTargets } from "../call-targets.ts";
import type { QueryMemoryBudget } from "../process/memory-budget.ts";
import type { IndexingProgress } from "../process/refusals.ts";
import type { QueryFailure } from "../query-error.ts";
import type { FromSqlIndex, ToSqlIndex } from "../sql-index/index-protocol.ts";
import type { Cell } from "../table.ts";
import type { JournalPage } from "./journal-page.ts";
import type { TableScan } from "./scan-plan.ts";
import type { PreparedStatement } from "./statement.ts";

export type { ToSqlIndex };

/** The encoding of a query's response. */
export type QueryFormat = "json" | "arrow";

export const CONTENT_TYPES: Readonly<Record<QueryFormat, string>> = {
  json: "application/json",
  arrow: "application/vnd.apache.arrow.stream",
};

/**
 * The invocations found so far that are stuck because a restore from backup has lost what they wait
 * for.
 */
export interface LostWaitInvocations {
  /** Concatenated invocation ids of 24 bytes each. */
  readonly ids: Uint8Array;
  /** The progress of the search, from 0 to 1. */
  readonly part: number;
}

/** Messages from the node to the query process. */
export type ToQueryProcess =
  | ToSqlIndex
  /**
   * Tells a replacement process to build or resume the index, because the previous process had one.
   */
  | { readonly kind: "build-index" }
  | {
      readonly kind: "question";
      readonly queryId: number;
      readonly question: IndexQuery;
      /** Identifies the client that sent the query. */
      readonly client: string;
      /** The restrictions of the client's access token. */
      readonly limits?: TokenRestrictions | undefined;
      /**
       * The time of the request by `machineMonotonicMs`. The process may receive it much later if
       * it is still starting.
       */
      readonly askedAtMs: number;
      /**
       * The invocations that a restore has left stuck. Set if the query filters by `waits:lost`.
       */
      readonly lost?: LostWaitInvocations | undefined;
    }
  | {
      readonly kind: "query";
      readonly queryId: number;
      /** The statement as text, or already prepared. */
      readonly statement: string | PreparedStatement;
      /**
       * The permissions of the caller's token: which rows, payloads and tables the response may
       * show.
       */
      readonly view: ClientVisibility;
      readonly format: QueryFormat;
    }
  /** A page of a scan, by column. */
  | { readonly kind: "page"; readonly queryId: number; readonly columns: readonly Cell[][] }
  /**
   * A page of journals, which is decoded on arrival. The first page carries the `callTargets` that
   * decoding needs.
   */
  | {
      readonly kind: "journal-page";
      readonly queryId: number;
      readonly page: JournalPage;
      readonly callTargets: CallTargets | undefined;
    }
  | { readonly kind: "scan-end"; readonly queryId: number }
  | { readonly kind: "scan-failed"; readonly queryId: number; readonly failure: QueryFailure }
  /** A chunk of the response was consumed, so the next one may be sent. */
  | { readonly kind: "chunk-taken"; readonly queryId: number }
  /** The client no longer waits for the response. */
  | { readonly kind: "cancel"; readonly queryId: number };

/** Messages from the query process to the node. */
export type FromQueryProcess =
  | FromSqlIndex
  | QueryRequestUpdate
  /** The process has loaded, and reads messages. */
  | { readonly kind: "ready" }
  /** The response to `build-index`, sent even if the build failed. */
  | { readonly kind: "index-ready" };

/**
 * Messages from the query process about one statement or list query. The last is `end` or `failed`.
 */
export type QueryRequestUpdate =
  /** The JSON response to a list query. */
  | { readonly kind: "answer"; readonly queryId: number; readonly bytes: Uint8Array }
  /**
   * Reports progress while a statement waits for the index. `indexed` is undefined when the wait is
   * over.
   */
  | {
      readonly kind: "indexing";
      readonly queryId: number;
      readonly indexed: IndexingProgress | undefined;
    }
  | { readonly kind: "scan"; readonly queryId: number; readonly scan: TableScan }
  /** The page is being stored; the next one may be sent. */
  | { readonly kind: "page-taken"; readonly queryId: number }
  | { readonly kind: "started"; readonly queryId: number; readonly contentType: string }
  | { readonly kind: "chunk"; readonly queryId: number; readonly bytes: Uint8Array }
  | { readonly kind: "end"; readonly queryId: number }
  | { readonly kind: "failed"; readonly queryId: number; readonly failure: QueryFailure };

/** The settings with which the node starts the query process. */
export interface QueryProcessSettings extends QueryMemoryBudget {
  readonly serverVersion: string;
  /**
   * The folder for the index and for data that spills from memory. If undefined, there is no index
   * and no spilling.
   */
  readonly folder: string | undefined;
  /**
   * True if users' contents are encrypted on disk. A query that does not fit into memory is then
   * refused.
   */
  readonly isSecret: boolean;
  /** False if the operator has disabled the indexing of inputs and results. */
  readonly searchesPayloads: boolean;
  /** Whether the process may continue with an existing SQL index file in the folder. */
  readonly mayResume: boolean;
  /**
   * True if this process replaces an earlier query process. List queries then wait longer for the
   * SQL index, since clients have already had results from it.
   */
  readonly isReplacement: boolean;
}

/** Returns a monotonic time that all processes of a machine share. */
export function machineMonotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
