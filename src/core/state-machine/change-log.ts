/** The log of numbered changes that a partition keeps for the change feed. */
import type { InvocationId, InvocationResult, InvocationTarget } from "#core/model/index";
import type { RequestId } from "./command.ts";

/** The source of a change of state. */
export type ChangeCause = "handler" | "operator" | "purge" | "expiry";

interface StateChangeBase {
  readonly instance: string;
  readonly cause: ChangeCause;
  /** The invocation whose handler made the change, or the workflow that was purged. */
  readonly invocationId: InvocationId | undefined;
}

/** A change in the feed. Its contents are in stored form: encrypted, if the cluster encrypts. */
export type FeedChange =
  | (StateChangeBase & { readonly kind: "set"; readonly name: string; readonly value: Uint8Array })
  | (StateChangeBase & { readonly kind: "clear"; readonly name: string })
  | (StateChangeBase & { readonly kind: "clear-all" })
  | {
      readonly kind: "completed";
      readonly invocationId: InvocationId;
      readonly target: InvocationTarget;
      readonly createdAtMs: number;
      readonly result: InvocationResult;
    };

/** The position just after a change. */
export interface ChangePosition {
  /** Changes of a partition count from 1, without gaps. */
  readonly number: number;
  /** A 32-bit checksum of all changes up to here, which distinguishes diverged histories. */
  readonly mark: number;
}

export interface ChangeRow extends ChangePosition {
  /** The running checksum (`mark`) of the previous change. */
  readonly previousMark: number;
  readonly timeMs: number;
  readonly change: FeedChange;
  /**
   * The change's original partition and position, if a restore moved it to another partition.
   * Readers still identify the change by this position.
   */
  readonly origin?: ChangePositionBeforeRestore | undefined;
}

export interface ChangePositionBeforeRestore extends ChangePosition {
  readonly partition: number;
}

/**
 * Consecutive changes that are removed together. The segment's position is that of its last change.
 */
export interface ChangeSegment extends ChangePosition {
  readonly bytes: number;
  /** Size of its largest change. */
  readonly largestBytes: number;
  readonly startMs: number;
  readonly endMs: number;
}

export interface ChangeLogSettings {
  /** Random, and new each time the feed is turned on. */
  readonly feedId: number;
  /** Restricts the feed to these services. If undefined, it covers all. */
  readonly only: { readonly services: readonly string[] } | undefined;
  readonly retentionMs: number;
  /** Size limit of the changes in this partition. */
  readonly bytesMax: number;
}

/** The position up to which changes have been delivered to a Kafka topic or to files. */
export interface ChangeSink {
  /** Names the destination. */
  readonly name: string;
  readonly position: ChangePosition;
  /** For an export to files: the number of the last change in the file that is being written. */
  readonly plannedUpTo: number | undefined;
}

/** The metadata of a partition's change feed: settings, retained segments and export positions. */
export interface ChangeLogHead {
  /** Revision of the settings. A record with a lower revision is stale. */
  readonly revision: number;
  /** The feed's settings, or undefined while the feed is off. */
  readonly settings: ChangeLogSettings | undefined;
  /** The position just before the oldest retained change. */
  readonly start: ChangePosition;
  /** The retained segments of changes, oldest first. */
  readonly segments: readonly ChangeSegment[];
  /** The export position of each destination, most recently used first. */
  readonly sinks: readonly ChangeSink[];
}

/** The changes of a partition, as the state machine needs them. */
export interface ChangeTable {
  /** The feed's metadata, or undefined if the feed has never been on. */
  readonly head: ChangeLogHead | undefined;
  putHead(head: ChangeLogHead): void;
  add(row: ChangeRow): void;
  /** Removes all changes up to this number. */
  removeUpTo(number: number): void;
}

/** Returns the position just after the newest change. */
export function changeLogEndPosition({ start, segments }: ChangeLogHead): ChangePosition {
  const { number, mark } = segments.at(-1) ?? start;
  return { number, mark };
}

/**
 * Turns the change feed on or off, or changes its settings. Repeating the command with the same
 * settings removes expired changes.
 */
export interface ConfigureChanges {
  readonly kind: "configure-changes";
  readonly revision: number;
  readonly settings: ChangeLogSettings | undefined;
}

/**
 * Replaces the export position of a change-feed destination, if it still equals `from` (compare and
 * swap).
 */
export interface MoveChangeSink {
  readonly kind: "move-change-sink";
  readonly feedId: number;
  readonly from: ChangeSink;
  readonly to: ChangeSink;
}

export type ChangeLogRequest = ConfigureChanges | MoveChangeSink;

export type ChangeLogCommand = ChangeLogRequest & { readonly requestId: RequestId | undefined };
