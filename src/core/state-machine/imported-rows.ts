/** A row that `stet import` has read from another server. Storing a row twice changes nothing. */
import type {
  DeploymentPin,
  Future,
  InvocationId,
  InvocationMetadata,
  InvocationResult,
  JournalEntry,
} from "#core/model/index";

export type ImportedRow = ComparableImportedRow | ImportedWaitRow;

/** The imported rows that can be read back afterwards, to compare them with the source server. */
export type ComparableImportedRow =
  | (OfObject & { readonly kind: "state"; readonly value: Uint8Array })
  | (OfObject & { readonly kind: "promise"; readonly result: InvocationResult })
  | ImportedInvocation
  /**
   * Further journal entries of an imported, unfinished invocation, starting at the index `from`.
   */
  | {
      readonly kind: "entries";
      readonly id: InvocationId;
      readonly scope: string | undefined;
      readonly from: number;
      readonly entries: readonly JournalEntry[];
    };

/**
 * Imported rows that restore what invocations wait for. They are imported last, when all
 * invocations exist: first the pending sleeps and awaits, then the `wake` rows.
 */
export type ImportedWaitRow =
  | (OpenCommand & { readonly kind: "sleep"; readonly timeMs: number })
  | (OpenCommand & { readonly kind: "await-promise"; readonly name: string })
  | (OpenCommand & {
      readonly kind: "await-result";
      readonly targetId: InvocationId;
      readonly notificationType: number;
    })
  /**
   * Resumes a suspended invocation if it was ready to run on the source server, or if the results
   * that it awaits have arrived.
   */
  | { readonly kind: "wake"; readonly id: InvocationId; readonly isReady: boolean };

interface OfObject {
  /** The identity of the object, as `instanceOf` computes it. */
  readonly instance: string;
  readonly name: string;
}

interface OpenCommand {
  readonly id: InvocationId;
  readonly completionId: number;
}

export type ImportedMetadata = Pick<
  InvocationMetadata,
  | "target"
  | "idempotencyKey"
  | "limitKey"
  | "retention"
  | "invokedBy"
  | "createdAtMs"
  | "executionTimeMs"
  | "randomSeed"
>;

export interface ImportedInvocation {
  readonly kind: "invocation";
  readonly id: InvocationId;
  readonly metadata: ImportedMetadata;
  readonly pin: DeploymentPin | undefined;
  readonly runningAtMs: number;
  /**
   * The first entries of the journal. A completed invocation has its whole journal here, or none.
   */
  readonly entries: readonly JournalEntry[];
  readonly stage: ImportedStage;
}

export type ImportedStage =
  | { readonly kind: "delayed" }
  /** The invocation waits for its key's lock, so the lock's holder must be imported first. */
  | { readonly kind: "queued" }
  | { readonly kind: "suspended"; readonly awaiting: Future }
  | { readonly kind: "paused" }
  | { readonly kind: "completed"; readonly atMs: number; readonly result: InvocationResult };

export interface ImportBatch {
  readonly rows: readonly ImportedRow[];
}
