import type { RequestId } from "./command.ts";

/** What a node gives to the audit log at once, in the order in which it is to stand there. */
export interface AuditBatch {
  readonly source: AuditPosition;
  /** Changes that begin: they get an entry even if their node dies before they end. */
  readonly begun: readonly BegunChange[];
  readonly entries: readonly AuditEntry[];
  /** Entries that were added before this time are removed. */
  readonly keepFromMs: number;
  /** Beyond, the oldest entries are removed early. */
  readonly bytesMax: number;
}

/** Tells a batch from all others, so that one that comes again has no effect. */
export interface AuditPosition {
  readonly nodeId: number;
  /** Random name of this run of the node's process. */
  readonly run: string;
  /** From 1 in each run; the next one is sent when this one is known to be applied. */
  readonly batch: number;
}

export interface BegunChange {
  /** Unique within the run of its node. */
  readonly id: number;
  /** Members of a JSON object, without braces and without the result. */
  readonly text: string;
}

export interface AuditEntry {
  /** The change that has ended with this; undefined for what never began. */
  readonly begunId: number | undefined;
  /** Members of a JSON object, without braces. */
  readonly text: string;
}

/** What a partition remembers of a node that has sent entries. */
export interface AuditSource extends AuditPosition {
  /** Runs before this one, the latest first: what comes late of them has no effect. */
  readonly runsBefore: readonly string[];
  readonly begun: readonly OpenChange[];
}

/** A change of which the end is not known. */
export interface OpenChange extends BegunChange {
  readonly sinceMs: number;
}

/** Entries that follow each other, and are removed together. */
export interface AuditSegment {
  /** Number of its first entry. */
  readonly first: number;
  /** Hash of the entry before, which may have been removed. */
  readonly previous: string;
  /** Number and hash of its last entry; those of the one before while it has none. */
  readonly last: number;
  readonly hash: string;
  readonly bytes: number;
  readonly startMs: number;
  readonly endMs: number;
}

/** The audit log, as the state machine needs it. */
export interface AuditTable {
  /** In order; empty until something is added. */
  segments(): readonly AuditSegment[];
  /** The last of them. Each entry asks for it, and a full log has a thousand. */
  newestSegment(): AuditSegment | undefined;
  /** Adds a segment, or changes the one with the same first entry. */
  putSegment(segment: AuditSegment): void;
  /** Removes a segment with its entries. */
  dropSegment(segment: AuditSegment): void;
  addEntry(number: number, line: string): void;
  source(nodeId: number): AuditSource | undefined;
  /** Of all nodes, in the order of their ids. */
  sources(): readonly AuditSource[];
  putSource(source: AuditSource): void;
}

export type AppendAudit = AuditBatch & {
  readonly kind: "append-audit";
  readonly requestId: RequestId | undefined;
};
