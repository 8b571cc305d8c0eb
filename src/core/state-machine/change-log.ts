/** What a partition keeps for the change feed: numbered changes, and where they begin and end. */
import type { InvocationId, InvocationResult, InvocationTarget } from "#core/model/index";
import type { RequestId } from "./command.ts";

/** Who has changed the state. */
export type ChangeCause = "handler" | "operator" | "purge" | "expiry";

interface StateChangeBase {
  readonly instance: string;
  readonly cause: ChangeCause;
  /** The invocation whose handler made the change, or the workflow that was purged. */
  readonly invocationId: InvocationId | undefined;
}

/** Contents are as the tables have them: encrypted, if the cluster encrypts. */
export type Change =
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

/** The place after a change. */
export interface ChangePosition {
  /** Changes of a partition count from 1, without gaps. */
  readonly number: number;
  /** 32 bits that depend on all changes up to here: another history has another mark. */
  readonly mark: number;
}

export interface ChangeRow extends ChangePosition {
  /** The mark of the change before. */
  readonly previousMark: number;
  readonly timeMs: number;
  readonly change: Change;
  /** Where it was before a restore into other partitions. Readers still know it by that place. */
  readonly origin?: ChangeOrigin | undefined;
}

export interface ChangeOrigin extends ChangePosition {
  readonly partition: number;
}

/** Consecutive changes that are removed together; its position is that of its last change. */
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
  /** Undefined: all services. */
  readonly only: { readonly services: readonly string[] } | undefined;
  readonly retentionMs: number;
  /** For this partition. */
  readonly bytesMax: number;
}

/** How far the changes have been delivered to a Kafka topic or to files. */
export interface ChangeSink {
  /** Names the destination. */
  readonly name: string;
  readonly position: ChangePosition;
  /** The last change of the file that is being written. */
  readonly plannedUpTo: number | undefined;
}

/** Everything about the changes of a partition except the changes themselves. */
export interface ChangeLogHead {
  /** Of the settings; a record with a lower one came late. */
  readonly revision: number;
  /** Undefined: the feed is off. */
  readonly settings: ChangeLogSettings | undefined;
  /** The place before the oldest change that is kept. */
  readonly start: ChangePosition;
  /** Oldest first. */
  readonly segments: readonly ChangeSegment[];
  /** The latest first. */
  readonly sinks: readonly ChangeSink[];
}

/** The changes of a partition, as the state machine needs them. */
export interface ChangeTable {
  /** Undefined if the feed has never been on. */
  readonly head: ChangeLogHead | undefined;
  putHead(head: ChangeLogHead): void;
  add(row: ChangeRow): void;
  /** Removes all changes up to this number. */
  removeUpTo(number: number): void;
}

/** The place after the newest change. */
export function endOfChanges({ start, segments }: ChangeLogHead): ChangePosition {
  const { number, mark } = segments.at(-1) ?? start;
  return { number, mark };
}

/** Turns the feed on or off, or changes it. Sent again, it removes the changes that are too old. */
export interface ConfigureChanges {
  readonly kind: "configure-changes";
  readonly revision: number;
  readonly settings: ChangeLogSettings | undefined;
}

/** Replaces a sink if it is still where the sender saw it. */
export interface MoveChangeSink {
  readonly kind: "move-change-sink";
  readonly feedId: number;
  readonly from: ChangeSink;
  readonly to: ChangeSink;
}

export type ChangeLogRequest = ConfigureChanges | MoveChangeSink;

export type ChangeLogCommand = ChangeLogRequest & { readonly requestId: RequestId | undefined };
