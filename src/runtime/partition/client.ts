import type { LimitPathUsage } from "#core/api-types/limit-usage";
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
import type { LevelChangeRequest } from "#core/state-machine/flow-control/coordinator/change-level";
import type { ImportBatch } from "#core/state-machine/imported-rows";
import type {
  AuditBatch,
  ChangeLogRequest,
  CommandOf,
  IngestBatch,
  OperationRefusal,
  OperatorStepResult,
  PartitionReply,
  ProducerList,
  ScheduleRefusal,
  WorkflowInstance,
} from "#core/state-machine/index";
import type { LocalBucketSource } from "#runtime/calls/call-identity";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import type { StoredJournalRun } from "#runtime/partition-store/index";
import type { WaitingCaller } from "./caller.ts";
import type { LimitHolderRow } from "./limit-usage/holder-queries.ts";
import type { LimitWaitRow } from "./limit-usage/limit-queries.ts";
import type { InvocationProgress, ProgressRequest } from "./progress/progress.ts";

export type { OperationRefusal, PartitionReply, ScheduleRefusal };

/** A request to the leader of a partition. Requests that change state go through the log. */
export type PartitionRequest =
  | {
      readonly kind: "append-invocation";
      readonly request: InvocationRequest;
      /** `call` replies when the invocation ends, `send` when it is durably accepted. */
      readonly mode: "call" | "send";
      /** True if the id was just generated at random, so nothing can be stored under it. */
      readonly fresh: boolean;
      /** Set for a limited token or an end user, whose waits do not pass the bound of an app. */
      readonly isRestricted?: boolean | undefined;
    }
  /** Submits a batch of ingested records. The reply is `ingested` or `fenced`. */
  | (IngestBatch & { readonly kind: "ingest" })
  | (ProducerList & { readonly kind: "list-producers" })
  /** Writes a batch to users' streams. The reply is `streams-written`. */
  | (StreamBatch & { readonly kind: "write-streams" })
  /** Forwards a report of an earlier leader's attempt. The reply is `done` or `not-found`. */
  | Omit<CommandOf<"attempt-event">, "requestId">
  | (ImportBatch & { readonly kind: "import-rows" })
  | {
      readonly kind: "attach-invocation";
      readonly invocationId: InvocationId;
      readonly isRestricted?: boolean | undefined;
    }
  | { readonly kind: "get-invocation-output"; readonly invocationId: InvocationId }
  | {
      readonly kind: "append-signal";
      readonly invocationId: InvocationId;
      readonly signal: SignalId;
      /** The tag in the awakeable's id; see `rerunTagOf`. Needs `reruns-under-key`. */
      readonly rerunTag?: number | undefined;
      readonly result: NotificationResult;
      /**
       * If true, the result is delivered only if a handler can still receive it. Otherwise the
       * reply is `already-completed` or `not-found`.
       */
      readonly ifOpen?: boolean | undefined;
      /** Set for a restricted token. The reply is `state-changed` if a link is newer. */
      readonly checkedLength?: number | undefined;
    }
  | { readonly kind: "cancel-invocation"; readonly invocationId: InvocationId }
  | { readonly kind: "kill-invocation"; readonly invocationId: InvocationId }
  | { readonly kind: "pause-invocation"; readonly invocationId: InvocationId }
  | {
      readonly kind: "resume-invocation";
      readonly invocationId: InvocationId;
      readonly deployment: DeploymentChoice;
      readonly given?: OperatorStepResult | undefined;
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
      /** The restart replaces a failed invocation, under its id and so under its key. */
      readonly keepsKey?: boolean | undefined;
      /** Refuse if another restart has taken over the work. It has no effect before format 8. */
      readonly once?: boolean | undefined;
      readonly given?: OperatorStepResult | undefined;
      /**
       * The key patterns that the caller's token is restricted to, set by `restrictClient`. They
       * help determine the call group of the restarted invocation.
       */
      readonly tokenLimits?: { readonly keys: readonly string[] } | undefined;
      /** The caller's token is limited to some scopes. `restrictClient` sets this too. */
      readonly isOfTenant?: boolean | undefined;
    }
  | { readonly kind: "purge-invocation"; readonly invocationId: InvocationId }
  | { readonly kind: "purge-journal"; readonly invocationId: InvocationId }
  /** Reads a workflow's promise without waiting. The reply is `result` or `not-completed`. */
  | (PromiseRequest & { readonly kind: "peek-promise" })
  /** Completes a workflow's promise. The reply is `done` or `already-completed`. */
  | (PromiseRequest & {
      readonly kind: "complete-promise";
      readonly result: InvocationResult;
      /** If true, the reply is `not-found` when the workflow run has ended or does not exist. */
      readonly ifOpen?: boolean | undefined;
      /** Set for a restricted token. The reply is `state-changed` if a link is newer. */
      readonly checkedLength?: number | undefined;
    })
  | {
      readonly kind: "patch-state";
      readonly service: string;
      readonly key: string;
      readonly scope: string | undefined;
      /** Expected hash of the current state, in decimal. If undefined, any state is replaced. */
      readonly expectedVersion: string | undefined;
      /** The complete new state, sorted or not; keys that are not listed are deleted. */
      readonly state: readonly (readonly [key: string, value: Uint8Array])[];
      /**
       * How long to wait for the outcome (`done` or `state-changed`) of a state change, which first
       * queues in the object's inbox. The reply is just `accepted` after this timeout, after a
       * leader change, and while a cluster upgrade is unfinished.
       */
      readonly waitMs?: number | undefined;
      /** Like `waitMs`, but without a timeout. Nodes of the previous version send this. */
      readonly awaitsOutcome?: boolean | undefined;
      /**
       * For a workflow, the invocation id of its run. If no such invocation exists, the request
       * also removes the workflow's promises.
       */
      readonly promisesOf?: InvocationId | undefined;
    }
  | {
      readonly kind: "put-schedule";
      readonly definition: ScheduleDefinition;
      /**
       * Revision to replace. With 0 the schedule must not exist; undefined replaces any revision.
       */
      readonly expected: number | undefined;
      /** The schedule begins with its first due time after this one. The default is now. */
      readonly afterMs?: number | undefined;
    }
  | {
      readonly kind: "change-schedule";
      readonly scheduleId: InvocationId;
      readonly change: ScheduleRequest;
    }
  /** Goes to a limit's coordinator. The reply is `level-changed` or `level-unchanged`. */
  | (LevelChangeRequest & {
      readonly kind: "change-level";
      /** Set by a client that may send its request again. */
      readonly idempotencyKey?: string | undefined;
    })
  | ChangeLogRequest
  | (AuditBatch & { readonly kind: "append-audit" });

export type ScheduleRequest =
  | { readonly kind: "delete" }
  /** `isJoint` marks a bulk pause of many schedules, which skips those already paused. */
  | { readonly kind: "pause"; readonly isJoint?: boolean | undefined }
  | { readonly kind: "resume" }
  | { readonly kind: "trigger" }
  /** Triggers the schedule for each due time in a past range, in order. */
  | {
      readonly kind: "backfill";
      readonly startMs: number;
      readonly endMs: number;
      /** Delay between two backfilled due times. */
      readonly everyMs: number;
    };

export interface PromiseRequest {
  /** Id of the workflow's run, which need not exist. */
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
 * Sends requests to the leader of a key's partition from any node, and retries during elections.
 *
 * Requests reject with `ServerError` code `PARTITION_UNAVAILABLE` if no leader was reached in time,
 * or `PARTITION_OVERLOADED` if the partition's bounded queue is full. They reject with
 * `REQUEST_ABORTED` some time after the caller has left; that abandons the reply but does not
 * cancel the request.
 */
export interface PartitionClient extends LocalBucketSource {
  request(
    invocationId: InvocationId,
    request: PartitionRequest,
    caller?: WaitingCaller,
  ): Promise<PartitionReply>;
  /**
   * Sends a request to the partition that owns a partition key, for requests that address an object
   * or workflow rather than an invocation.
   */
  requestByPartitionKey(
    partitionKey: bigint,
    request: PartitionRequest,
    caller?: WaitingCaller,
  ): Promise<PartitionReply>;
  /**
   * Returns the progress of an invocation, or undefined if it does not exist. If the request states
   * the progress that the caller already knows, waits for a change.
   *
   * Rejects with `REQUEST_ABORTED` when the signal aborts.
   */
  progress(request: ProgressRequest, signal?: AbortSignal): Promise<InvocationProgress | undefined>;
}

/** One invocation as introspection sees it; times are milliseconds since the Unix epoch. */
export interface InvocationRow {
  readonly id: InvocationId;
  readonly partitionId: number;
  /** Log index of the record that accepted the invocation, or 0 if it was not recorded. */
  readonly incarnation: number;
  readonly status: import("#core/journal/index").RestateStatus;
  readonly state: import("#core/filter-words/index").InvocationDisplayState;
  readonly target: import("#core/model/index").InvocationTarget;
  readonly limitKey: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly invokedBy: import("#core/model/index").InvokedBy;
  readonly restartedFrom: InvocationId | undefined;
  readonly supersededBy?: InvocationId | undefined;
  /** The random seed that a restart from a step has kept, as 16 hexadecimal digits. */
  readonly keptSeed?: string | undefined;
  /**
   * The invocation in the same call group (debounce, batch or singleton) whose result this
   * invocation got.
   */
  readonly answeredBy?: InvocationId | undefined;
  readonly traceParent: string | undefined;
  readonly completionResult: "success" | "failure" | undefined;
  readonly completionFailure: import("#core/model/index").Failure | undefined;
  /** True if the handler failed because it was cancelled. Set only after completion. */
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
  readonly libraryOrder?: string | undefined;
  readonly journalSize: number;
  /** The journal's size in bytes. Undefined if the journal began before storage format 6. */
  readonly journalBytes?: number | undefined;
  readonly journalCommandsSize: number;
  readonly awaiting: import("#core/model/index").Future | undefined;
  /**
   * The reason why the invocation cannot start: its key is locked, a limit or its group holds it
   * back, or the invoker has no free slot.
   */
  readonly waitsFor: "lock" | "limit" | "group" | "slot" | undefined;
  /**
   * True if the invocation has requested capacity from a limit and waits for it. Invocations
   * without a scope may wait too.
   */
  readonly hasTicket?: boolean;
  /** The invoker's status. Undefined unless an attempt is running or a retry is pending. */
  readonly attempt: InvocationAttemptStatus | undefined;
}

/** One journal event (TransientError, Paused, Suspended). */
export interface JournalEventRow {
  readonly invocationId: InvocationId;
  /** Scope of the invocation. Set if the filter has `scope` or `withScopes`. */
  readonly scope?: string | undefined;
  readonly afterJournalEntryIndex: number;
  readonly appendedAtMs: number;
  readonly eventType: "TransientError" | "Paused" | "Suspended";
  /** The event as JSON, in Restate's format. */
  readonly eventJson: string;
  /** For a failed attempt, the number of the command at which it failed. */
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

/**
 * One invocation that waits in an object's inbox for the lock of its key, as introspection shows
 * it.
 */
export interface InboxRow {
  readonly partitionKey: bigint;
  readonly scope?: string | undefined;
  readonly service: string;
  readonly serviceKey: string;
  readonly invocationId: InvocationId;
  readonly sequence: number;
}

/** The lock of an object's key and the invocation that holds it, as introspection shows it. */
export interface LockRow {
  readonly partitionKey: bigint;
  readonly scope?: string | undefined;
  readonly service: string;
  readonly serviceKey: string;
  readonly invocationId: InvocationId;
}

export type StreamRow = import("#core/state-machine/streams/stream-rows").StreamHead & {
  /** Set if the client may not see which invocations use the stream. */
  readonly hidesIds?: true;
};

export interface StreamMessageRow {
  readonly scope: string | undefined;
  readonly name: string;
  /**
   * The stream offset just after the append that wrote this message. `part` is the message's index
   * within that append.
   */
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
  /** With a scope, the scan reads only one key range in one partition. */
  readonly scope?: string;
  /** Adds the invocation's scope to journal and event rows, at the cost of a lookup. */
  readonly withScopes?: true;
  /** Selects one stream, as `name` or `@scope/name`. */
  readonly stream?: string;
  /** Returns an event for every failed attempt, even if it failed like the previous attempt. */
  readonly withRepeats?: true;
  /** Reads journals and events from this node's replica, if it has one, instead of the leader. */
  readonly isLocal?: true;
}

export interface ScheduleFilter {
  readonly name?: string;
  /** Selects the schedules that were declared together under this name. */
  readonly set?: string;
  /** Selects the schedules that follow this id in scan order. */
  readonly after?: InvocationId;
}

/** Reads partition tables for introspection, page by page, over all partitions. */
export interface PartitionScanner {
  invocations(filter: ScanFilter): AsyncIterable<readonly InvocationRow[]>;
  /** Yields runs of journal entries. The runs of one journal are consecutive and in order. */
  journal(filter: ScanFilter): AsyncIterable<readonly StoredJournalRun[]>;
  journalEvents(filter: ScanFilter): AsyncIterable<readonly JournalEventRow[]>;
  state(filter: ScanFilter): AsyncIterable<readonly StateRow[]>;
  promises(filter: ScanFilter): AsyncIterable<readonly PromiseRow[]>;
  inbox(filter: ScanFilter): AsyncIterable<readonly InboxRow[]>;
  locks(filter: ScanFilter): AsyncIterable<readonly LockRow[]>;
  schedules(filter: ScheduleFilter): AsyncIterable<readonly ScheduleStatus[]>;
  streams(filter: ScanFilter): AsyncIterable<readonly StreamRow[]>;
  streamMessages(filter: ScanFilter): AsyncIterable<readonly StreamMessageRow[]>;
  /**
   * Yields the usage of each active limit path, such as `openai/acme`. Yields no page unless the
   * rules use fair queueing.
   */
  limitLevels(): AsyncIterable<readonly LimitPathUsage[]>;
  limitWaits(): AsyncIterable<readonly LimitWaitRow[]>;
  limitHolders(): AsyncIterable<readonly LimitHolderRow[]>;
  /** Lines of the audit log, oldest first. */
  audit(): AsyncIterable<readonly string[]>;
}
