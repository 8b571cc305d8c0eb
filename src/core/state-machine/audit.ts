import type { RequestId } from "./command.ts";

/** The entries that a node adds to the audit log in one record, in order. */
export interface AuditBatch {
  readonly source: AuditBatchId;
  /**
   * Audited operations that are starting. Each gets an audit entry even if its node dies before the
   * operation ends.
   */
  readonly begun: readonly BegunAuditedChange[];
  readonly entries: readonly AuditEntry[];
  /** Entries that were added before this time are removed. */
  readonly keepFromMs: number;
  /** Size limit of the audit log. Above it, the oldest entries are removed early. */
  readonly bytesMax: number;
}

/** Identifies a node's batch of audit entries, so that a repeated batch has no effect. */
export interface AuditBatchId {
  readonly nodeId: number;
  /** A random id of the node's process, which changes with each restart. */
  readonly run: string;
  /**
   * The batch number, which restarts at 1 with each process. The node sends the next batch only
   * after this one was applied.
   */
  readonly batch: number;
}

export interface BegunAuditedChange {
  /** Identifies the operation within one process lifetime of its node. */
  readonly id: number;
  /** The audit entry without its result, as the members of a JSON object without the braces. */
  readonly text: string;
}

export interface AuditEntry {
  /**
   * The id of the earlier report that this operation had begun. Undefined if its start was not
   * reported.
   */
  readonly begunId: number | undefined;
  /** The audit entry, as the members of a JSON object without the braces. */
  readonly text: string;
}

/** The state that the partition keeps for each node that has sent entries. */
export interface AuditSenderState extends AuditBatchId {
  /**
   * The names of the node's earlier processes, newest first. Late batches from them are ignored.
   */
  readonly runsBefore: readonly string[];
  readonly begun: readonly UnfinishedAuditedChange[];
}

/** An audited operation that has begun, and whose end has not been reported. */
export interface UnfinishedAuditedChange extends BegunAuditedChange {
  readonly sinceMs: number;
}

/** Consecutive entries that are removed together. */
export interface AuditSegment {
  /** Number of its first entry. */
  readonly first: number;
  /** The hash of the audit entry just before this segment. That entry may have been removed. */
  readonly previous: string;
  /**
   * Number and hash of the last entry. While the segment is empty, they are those of the entry
   * before.
   */
  readonly last: number;
  readonly hash: string;
  readonly bytes: number;
  readonly startMs: number;
  readonly endMs: number;
}

/** The audit log, as the state machine needs it. */
export interface AuditTable {
  /** Returns all segments in order. There are none until an entry is added. */
  segments(): readonly AuditSegment[];
  /**
   * Returns the last segment without listing all. Each new entry needs it, and a full log has a
   * thousand segments.
   */
  newestSegment(): AuditSegment | undefined;
  /** Adds a segment, or changes the one with the same first entry. */
  putSegment(segment: AuditSegment): void;
  /** Removes a segment with its entries. */
  dropSegment(segment: AuditSegment): void;
  addEntry(number: number, line: string): void;
  source(nodeId: number): AuditSenderState | undefined;
  /** Returns the state kept for each node that has sent audit entries, ordered by node id. */
  sources(): readonly AuditSenderState[];
  putSource(source: AuditSenderState): void;
}

export type AppendAudit = AuditBatch & {
  readonly kind: "append-audit";
  readonly requestId: RequestId | undefined;
};
