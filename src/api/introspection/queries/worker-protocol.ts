import process from "node:process";
import type { Question } from "#core/filter-words/index";
import type { TokenRestrictions } from "#security/permissions/limits";
import type { View } from "#security/permissions/view";
import type { CallTargets } from "../call-targets.ts";
import type { MemoryBudget } from "../process/memory-budget.ts";
import type { Indexed } from "../process/refusals.ts";
import type { QueryFailure } from "../query-error.ts";
import type { FromSqlIndex, ToSqlIndex } from "../sql-index/index-protocol.ts";
import type { Cell } from "../table.ts";
import type { JournalPage } from "./journal-page.ts";
import type { TableScan } from "./scan-plan.ts";
import type { PreparedStatement } from "./statement.ts";

export type { ToSqlIndex };

/** Form of the answer. */
export type QueryFormat = "json" | "arrow";

export const CONTENT_TYPES: Readonly<Record<QueryFormat, string>> = {
  json: "application/json",
  arrow: "application/vnd.apache.arrow.stream",
};

/** Invocations that wait in vain, as far as they are found. */
export interface FoundLost {
  /** 24 bytes each. */
  readonly ids: Uint8Array;
  /** Share of the search that is done. */
  readonly part: number;
}

/** What the event loop tells the query process. */
export type ToWorker =
  | ToSqlIndex
  /** The process before this one had an index. */
  | { readonly kind: "build-index" }
  | {
      readonly kind: "question";
      readonly queryId: number;
      readonly question: Question;
      /** Who asks. */
      readonly client: string;
      /** Of the token that asks. */
      readonly limits?: TokenRestrictions | undefined;
      /** By `machineMs`: the process may only be starting. */
      readonly askedAtMs: number;
      /** Set if the question is about them. */
      readonly lost?: FoundLost | undefined;
    }
  | {
      readonly kind: "query";
      readonly queryId: number;
      /** As it was sent, or read already. */
      readonly statement: string | PreparedStatement;
      /** What the answer may show. */
      readonly view: View;
      readonly format: QueryFormat;
    }
  /** A page of a scan, by column. */
  | { readonly kind: "page"; readonly queryId: number; readonly columns: readonly Cell[][] }
  /** A page of the journal, which is decoded on arrival; the first has what that takes. */
  | {
      readonly kind: "journal-page";
      readonly queryId: number;
      readonly page: JournalPage;
      readonly callTargets: CallTargets | undefined;
    }
  | { readonly kind: "scan-end"; readonly queryId: number }
  | { readonly kind: "scan-failed"; readonly queryId: number; readonly failure: QueryFailure }
  /** A chunk of the answer was consumed; the next one may be sent. */
  | { readonly kind: "chunk-taken"; readonly queryId: number }
  /** The client does not wait for the answer any more. */
  | { readonly kind: "cancel"; readonly queryId: number };

/** What the query process tells the event loop. */
export type FromWorker =
  | FromSqlIndex
  | FromRequest
  /** It has loaded, and reads messages. */
  | { readonly kind: "ready" }
  /** The answer to `build-index`, also if that has failed. */
  | { readonly kind: "index-ready" };

/** What the query process tells of one statement or question; `end` or `failed` is the last. */
export type FromRequest =
  /** The answer to a question, in JSON. */
  | { readonly kind: "answer"; readonly queryId: number; readonly bytes: Uint8Array }
  /** A statement waits for the index, which has grown; undefined: it is there. */
  | { readonly kind: "indexing"; readonly queryId: number; readonly indexed: Indexed | undefined }
  | { readonly kind: "scan"; readonly queryId: number; readonly scan: TableScan }
  /** The page is being stored; the next one may be sent. */
  | { readonly kind: "page-taken"; readonly queryId: number }
  | { readonly kind: "started"; readonly queryId: number; readonly contentType: string }
  | { readonly kind: "chunk"; readonly queryId: number; readonly bytes: Uint8Array }
  | { readonly kind: "end"; readonly queryId: number }
  | { readonly kind: "failed"; readonly queryId: number; readonly failure: QueryFailure };

/** Facts that the query process is started with. */
export interface WorkerSettings extends MemoryBudget {
  readonly serverVersion: string;
  /** Folder for what does not fit into memory, and for the index; undefined: there is neither. */
  readonly folder: string | undefined;
  /** Contents of users are encrypted on the disk: what does not fit into memory is refused. */
  readonly isSecret: boolean;
  /** False if an operator wants no inputs and results in the index. */
  readonly searchesPayloads: boolean;
  /** Whether an index in the folder may be used. */
  readonly mayResume: boolean;
  /** Lists wait longer for the index, since clients have had it. */
  readonly isReplacement: boolean;
}

/** A time that all processes of a machine agree on. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
