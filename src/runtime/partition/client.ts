import type { LevelUse } from "#core/api-types/limits";
import type {
  DeploymentId,
  InvocationId,
  InvocationRequest,
  InvocationResult,
  NotificationResult,
  ScheduleDefinition,
  ScheduleStatus,
  SignalId,
  StreamBatch,
} from "#core/model/index";
import type { ImportBatch } from "#core/state-machine/imported-rows";
import type {
  AuditBatch,
  ChangeLogRequest,
  GivenResult,
  IngestBatch,
  OperationRefusal,
  PartitionReply,
  ProducerList,
  ScheduleRefusal,
  WorkflowInstance,
} from "#core/state-machine/index";
import type { Home } from "#runtime/calls/call-identity";
import type { InvokerStatus } from "#runtime/invoker/index";
import type { StoredRun } from "#runtime/partition-store/index";
import type { Caller } from "./caller.ts";
import type { InvocationProgress, ProgressRequest } from "./following/progress.ts";
import type { LimitHolderRow } from "./limit-usage/holder-questions.ts";
import type { LimitWaitRow } from "./limit-usage/limit-questions.ts";

export type { OperationRefusal, PartitionReply, ScheduleRefusal };

/** A request to the leader of a partition. All are carried by the log, but `scan`. */
export type PartitionRequest =
  | {
      readonly kind: "append-invocation";
      readonly request: InvocationRequest;
      /** `call` answers when the invocation ends, `send` when it is durably accepted. */
      readonly mode: "call" | "send";
      /** The id was minted just now from fresh randomness: nothing can exist under it. */
      readonly fresh: boolean;
    }
  /** Answered with `ingested`, or with `fenced`. */
  | (IngestBatch & { readonly kind: "ingest" })
  | (ProducerList & { readonly kind: "list-producers" })
  /** Answered with `streams-written`. */
  | (StreamBatch & { readonly kind: "write-streams" })
  | (ImportBatch & { readonly kind: "import-rows" })
  | { readonly kind: "attach-invocation"; readonly invocationId: InvocationId }
  | { readonly kind: "get-invocation-output"; readonly invocationId: InvocationId }
  | {
      readonly kind: "append-signal";
      readonly invocationId: InvocationId;
      readonly signal: SignalId;
      readonly result: NotificationResult;
      /** Answers `already-completed` or `not-found` unless a handler can still get the result. */
      readonly ifOpen?: boolean | undefined;
    }
  | { readonly kind: "cancel-invocation"; readonly invocationId: InvocationId }
  | { readonly kind: "kill-invocation"; readonly invocationId: InvocationId }
  | { readonly kind: "pause-invocation"; readonly invocationId: InvocationId }
  | {
      readonly kind: "resume-invocation";
      readonly invocationId: InvocationId;
      readonly deployment: DeploymentChoice;
      readonly given?: GivenResult | undefined;
    }
  | {
      readonly kind: "restart-invocation";
      readonly invocationId: InvocationId;
      /** Entry index of the last journal entry that is kept. */
      readonly from: number;
      readonly deployment: DeploymentChoice;
      readonly input?: Uint8Array | undefined;
      readonly inputType?: string | undefined;
      readonly checksState?: boolean | undefined;
      readonly given?: GivenResult | undefined;
      /** Set by `limitClient` for a token that may use only some keys. They decide the group. */
      readonly tokenLimits?: { readonly keys: readonly string[] } | undefined;
    }
  | { readonly kind: "purge-invocation"; readonly invocationId: InvocationId }
  | { readonly kind: "purge-journal"; readonly invocationId: InvocationId }
  /** Answered with `result`, or with `not-completed`. */
  | (PromiseRequest & { readonly kind: "peek-promise" })
  /** Answered with `done`, or with `already-completed`. */
  | (PromiseRequest & {
      readonly kind: "complete-promise";
      readonly result: InvocationResult;
      /** Answers `not-found` if the run has ended, or there is none. */
      readonly ifOpen?: boolean | undefined;
    })
  | {
      readonly kind: "patch-state";
      readonly service: string;
      readonly key: string;
      readonly scope: string | undefined;
      /** Hash of the state that is expected, in decimal; undefined replaces whatever is there. */
      readonly expectedVersion: string | undefined;
      /** The complete new state, sorted or not; keys that are not listed are deleted. */
      readonly state: readonly (readonly [key: string, value: Uint8Array])[];
      /**
       * Answered with `done` or `state-changed` when its turn has come; with `accepted` after this
       * time, after a change of leaders, and until the upgrade of the cluster is finished.
       */
      readonly waitMs?: number | undefined;
      /** The same without an end, from nodes of the build before. */
      readonly awaitsOutcome?: boolean | undefined;
      /** Id of the workflow's run: unless it exists, the promises are removed as well. */
      readonly promisesOf?: InvocationId | undefined;
    }
  | {
      readonly kind: "put-schedule";
      readonly definition: ScheduleDefinition;
      /** Revision that is replaced; 0: none, undefined: any. */
      readonly expected: number | undefined;
    }
  | {
      readonly kind: "change-schedule";
      readonly scheduleId: InvocationId;
      readonly change: ScheduleRequest;
    }
  | ChangeLogRequest
  | (AuditBatch & { readonly kind: "append-audit" });

export type ScheduleRequest =
  | { readonly kind: "delete" }
  /** `isJoint`: together with others, but for those that are paused already. */
  | { readonly kind: "pause"; readonly isJoint?: boolean | undefined }
  | { readonly kind: "resume" }
  | { readonly kind: "trigger" }
  /** Acts on all due times of a range that has passed, one after the other. */
  | {
      readonly kind: "backfill";
      readonly startMs: number;
      readonly endMs: number;
      /** Time between two of them. */
      readonly everyMs: number;
    };

export interface PromiseRequest {
  /** Id of the run of the workflow; there may be none. */
  readonly invocationId: InvocationId;
  readonly instance: WorkflowInstance;
  readonly promise: string;
}

/** Deployment on which a resumed or restarted invocation continues. */
export type DeploymentChoice =
  | { readonly kind: "keep" }
  | { readonly kind: "latest" }
  | { readonly kind: "id"; readonly id: DeploymentId };

/**
 * Reaches the leader of a key from any node; retries inside while a leader is being elected.
 *
 * Rejects with `ServerError` code `PARTITION_UNAVAILABLE` when no leader could be reached in time,
 * or `PARTITION_OVERLOADED` when the partition's bounded queue is full; with `REQUEST_ABORTED` some
 * time after the caller has left. That gives up the answer, and not the request.
 */
export interface PartitionClient extends Home {
  request(
    invocationId: InvocationId,
    request: PartitionRequest,
    caller?: Caller,
  ): Promise<PartitionReply>;
  /** For requests that address a keyed service instance rather than an invocation. */
  requestByPartitionKey(
    partitionKey: bigint,
    request: PartitionRequest,
    caller?: Caller,
  ): Promise<PartitionReply>;
  /**
   * How far an invocation has come; undefined if there is none. Waits for news of one of which the
   * caller says what it knows.
   *
   * Rejects with `REQUEST_ABORTED` when the signal aborts.
   */
  progress(request: ProgressRequest, signal?: AbortSignal): Promise<InvocationProgress | undefined>;
}

/** One invocation as introspection sees it; times are milliseconds since the Unix epoch. */
export interface InvocationRow {
  readonly id: InvocationId;
  readonly partitionId: number;
  /** Log index of the record that accepted it; 0 if that was not noted. */
  readonly incarnation: number;
  readonly status: import("#core/journal/index").OriginalStatus;
  readonly state: import("#core/filter-words/index").State;
  readonly target: import("#core/model/index").InvocationTarget;
  readonly limitKey: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly invokedBy: import("#core/model/index").InvokedBy;
  readonly restartedFrom: InvocationId | undefined;
  /** The run of its group whose result it has taken. */
  readonly answeredBy?: InvocationId | undefined;
  readonly traceParent: string | undefined;
  readonly completionResult: "success" | "failure" | undefined;
  readonly completionFailure: import("#core/model/index").Failure | undefined;
  /** As it is stored with an invocation that has ended. */
  readonly wasCancelled?: boolean | undefined;
  readonly createdAtMs: number;
  readonly modifiedAtMs: number;
  readonly scheduledAtMs: number | undefined;
  readonly scheduledStartAtMs: number | undefined;
  readonly inboxedAtMs: number | undefined;
  readonly runningAtMs: number | undefined;
  readonly completedAtMs: number | undefined;
  readonly completionRetentionMs: number;
  readonly journalRetentionMs: number;
  readonly pinnedDeploymentId: DeploymentId | undefined;
  readonly pinnedProtocolVersion: number | undefined;
  readonly journalSize: number;
  readonly journalCommandsSize: number;
  readonly awaiting: import("#core/model/index").Future | undefined;
  /** What keeps it from starting: its key, a limit of its scope, or that too many others run. */
  readonly waitsFor: "lock" | "limit" | "group" | "slot" | undefined;
  /** It waits for the answer of a limit, which needs no scope. */
  readonly hasTicket?: boolean;
  /** What the invoker knows; undefined when no attempt is under way or waiting for its retry. */
  readonly attempt: InvokerStatus | undefined;
}

/** One journal event (TransientError, Paused, Suspended). */
export interface JournalEventRow {
  readonly invocationId: InvocationId;
  /** Of the invocation, if the filter has `scope` or `withScopes`. */
  readonly scope?: string | undefined;
  readonly afterJournalEntryIndex: number;
  readonly appendedAtMs: number;
  readonly eventType: "TransientError" | "Paused" | "Suspended";
  /** JSON as the original prints it. */
  readonly eventJson: string;
  /** Of a failed attempt: the number of the command at which it failed. */
  readonly failedCommand?: number | undefined;
}

/** One value of keyed state. */
export interface StateRow {
  readonly partitionKey: bigint;
  readonly service: string;
  readonly serviceKey: string;
  readonly scope: string | undefined;
  readonly key: string;
  readonly value: Uint8Array;
}

export interface PromiseRow {
  readonly partitionKey: bigint;
  readonly service: string;
  readonly serviceKey: string;
  readonly scope: string | undefined;
  readonly key: string;
  readonly result: InvocationResult | undefined;
}

/** One queued entry of an object key. */
export interface InboxRow {
  readonly partitionKey: bigint;
  readonly scope?: string | undefined;
  readonly service: string;
  readonly serviceKey: string;
  readonly invocationId: InvocationId;
  readonly sequence: number;
}

/** Lock of an object key. */
export interface LockRow {
  readonly partitionKey: bigint;
  readonly scope?: string | undefined;
  readonly service: string;
  readonly serviceKey: string;
  readonly invocationId: InvocationId;
}

export type StreamRow = import("#core/state-machine/streams/stream-rows").StreamHead & {
  /** The client may not learn which invocations use the stream. */
  readonly hidesIds?: true;
};

export interface StreamMessageRow {
  readonly scope: string | undefined;
  readonly name: string;
  /** The offset after its append, and its place in that append. */
  readonly next: import("#core/model/index").StreamOffset;
  readonly part: number;
  readonly state: "committed" | "pending" | "discarded" | "reset";
  readonly message: Uint8Array;
}

/** Equality filters that a scan can use; anything else is filtered by the caller. */
export interface ScanFilter {
  readonly invocationId?: InvocationId;
  readonly service?: string;
  readonly serviceKey?: string;
  /** The scan reads one range of keys in one partition. */
  readonly scope?: string;
  /** Of journals and events: with the scopes of their invocations, which have to be looked up. */
  readonly withScopes?: true;
  /** Of streams: one of them, as `name` or `@scope/name`. */
  readonly stream?: string;
  /** Of events: each failed attempt, also if it failed like the one before. */
  readonly withRepeats?: true;
  /** Of journals and events: from the replica of this node, if it has one, and not the leader. */
  readonly isLocal?: true;
}

export interface ScheduleFilter {
  readonly name?: string;
  /** Those that were declared together. */
  readonly set?: string;
  /** Those behind the schedule with this id, in the order of scans. */
  readonly after?: InvocationId;
}

/** Reads partition tables for introspection, page by page, over all partitions. */
export interface PartitionScanner {
  invocations(filter: ScanFilter): AsyncIterable<readonly InvocationRow[]>;
  /** The runs of one journal follow each other, in their order. */
  journal(filter: ScanFilter): AsyncIterable<readonly StoredRun[]>;
  journalEvents(filter: ScanFilter): AsyncIterable<readonly JournalEventRow[]>;
  state(filter: ScanFilter): AsyncIterable<readonly StateRow[]>;
  promises(filter: ScanFilter): AsyncIterable<readonly PromiseRow[]>;
  inbox(filter: ScanFilter): AsyncIterable<readonly InboxRow[]>;
  locks(filter: ScanFilter): AsyncIterable<readonly LockRow[]>;
  schedules(filter: ScheduleFilter): AsyncIterable<readonly ScheduleStatus[]>;
  streams(filter: ScanFilter): AsyncIterable<readonly StreamRow[]>;
  streamMessages(filter: ScanFilter): AsyncIterable<readonly StreamMessageRow[]>;
  /** The levels of limits that are in use. There is no page unless rules have turns. */
  limitLevels(): AsyncIterable<readonly LevelUse[]>;
  limitWaits(): AsyncIterable<readonly LimitWaitRow[]>;
  limitHolders(): AsyncIterable<readonly LimitHolderRow[]>;
  /** Lines of the audit log, oldest first. */
  audit(): AsyncIterable<readonly string[]>;
}
