import type {
  AttemptEvent,
  CallFlow,
  DeploymentId,
  DeploymentPin,
  Failure,
  FlowLimits,
  InvocationId,
  InvocationRequest,
  InvocationResult,
  MissedDueTimeRange,
  NextDue,
  NotificationResult,
  QueuedRetry,
  ResolvedScheduleCallee,
  Retention,
  RuleLimits,
  ScheduleBackfill,
  ScheduleDefinition,
  SignalId,
  StreamBatch,
  StreamRequest,
} from "#core/model/index";
import type { AppendAudit } from "./audit.ts";
import type { ChangeLogCommand } from "./change-log.ts";
import type { RewoundSchedule } from "./commands/rewind-times.ts";
import type { EventRule } from "./event-rules.ts";
import type { LevelChangeRequest } from "./flow-control/coordinator/change-level.ts";
import type { Permit } from "./flow-control/tickets.ts";
import type { WaitsFeatureRule } from "./flow-control/wait-rule.ts";
import type { ImportBatch } from "./imported-rows.ts";
import type { LineageRule } from "./lineage.ts";
import type { CatalogueStep, ObjectCatalogueRule } from "./objects/catalogue.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { IngestBatch, ProducerList } from "./producers.ts";
import type { ScheduleWakeUp } from "./schedules.ts";

/** Identifies a request that waits at the leader of `epoch`. */
export interface RequestId {
  /** Raft term of the leader that took the request. */
  readonly epoch: number;
  readonly sequence: number;
}

/** A record of the log: the time from its leader, and the command. */
export interface LogRecord {
  /** Milliseconds since the Unix epoch, from the proposer's clock. */
  readonly timeMs: number;
  readonly command: Command;
}

/**
 * Any stored timer. To add a kind, extend `Timer` or `RetentionExpiry` and fix the compiler's
 * errors.
 */
export type AnyTimer = Timer | RetentionExpiry;

/** Timers that the leader proposes as soon as they are due. */
export type Timer =
  | {
      readonly kind: "sleep";
      readonly timeMs: number;
      readonly invocationId: InvocationId;
      readonly completionId: number;
      /**
       * The log index at which the sleeping invocation was accepted, which tells it from a later
       * one with the same id. It is 0 in timers from versions that did not store it.
       */
      readonly incarnation: number;
    }
  | { readonly kind: "start"; readonly timeMs: number; readonly invocationId: InvocationId }
  /**
   * A flow-control deadline: an invocation's lease on concurrency slots expires, or its wait for a
   * permit times out.
   */
  | { readonly kind: "claims"; readonly timeMs: number; readonly invocationId: InvocationId }
  /** The calls that wait in a debounce or batch may be due to run. */
  | { readonly kind: "group"; readonly timeMs: number; readonly groupId: InvocationId }
  /** A stream may have expired. */
  | { readonly kind: "stream"; readonly timeMs: number; readonly streamId: InvocationId }
  /** A schedule is due to wake up. */
  | { readonly kind: "schedule"; readonly timeMs: number; readonly scheduleId: InvocationId };

export type SleepTimer = Extract<Timer, { readonly kind: "sleep" }>;

/** Expired data of completed invocations; the leader proposes its removal at the next cleanup. */
export interface RetentionExpiry {
  readonly kind: "completion" | "journal";
  readonly timeMs: number;
  readonly invocationId: InvocationId;
}

/**
 * The kinds of rules that partitions follow. Each kind has a stored form that all nodes of the
 * cluster can read (`ruleCodec`).
 */
export type PartitionRule =
  LimitRule | PausedQueueRule | EventRule | ObjectCatalogueRule | WaitsFeatureRule | LineageRule;

/** Limits how many invocations of a scope or limit key may run at a time. */
export interface LimitRule extends RuleLimits {
  readonly kind: "limit";
  /** `scope`, `scope/l1` or `scope/l1/l2`; each component literal or `*`. */
  readonly pattern: string;
  /**
   * The rule's settings other than concurrency. Every rule has them once the cluster's format
   * allows `flow-control`. Without them, calls wait in order of arrival, as in earlier versions.
   */
  readonly flow?: FlowLimits | undefined;
}

/** A paused queue: none of its invocations starts. */
export interface PausedQueueRule {
  readonly kind: "pause";
  /**
   * The path under which the paused queue's invocations wait, as if for a limit. It is a prefix
   * that no scope can have, followed by the queue's number.
   */
  readonly path: string;
}

/** The change to the pinned deployment of a resumed or restarted invocation. */
export type PinChange =
  | { readonly kind: "keep" }
  /** The next attempt chooses the latest deployment and its protocol version. */
  | { readonly kind: "unpin" }
  /**
   * Moves the pin to another deployment, and keeps the protocol version. Unless `lenient` is set,
   * fails with `deployment-not-changeable` if the invocation is not pinned.
   */
  | {
      readonly kind: "move";
      readonly deploymentId: DeploymentId;
      /** Protocol versions that the deployment supports, for the check against the pin. */
      readonly minProtocolVersion: number;
      readonly maxProtocolVersion: number;
      /**
       * If true, an invocation that is not pinned stays unpinned, and the command succeeds. Set
       * when the caller did not name a specific deployment.
       */
      readonly lenient: boolean;
    };

/** The result of a step, as an operator has entered it. */
export interface OperatorStepResult {
  /** Index of the step's entry in the journal. */
  readonly index: number;
  readonly result: InvocationResult;
}

/** Everything that can change a partition. Kinds match `commands/*.ts`. */
export type Command =
  | {
      readonly kind: "invoke";
      readonly request: InvocationRequest;
      readonly requestId: RequestId | undefined;
      readonly mode: "call" | "send";
      /** The id was generated for this request: no earlier record contains it. */
      readonly isFresh?: boolean | undefined;
      /**
       * Identifies the client request, so that a retry can be told from a different request for the
       * same invocation id. Empty if the invocation id alone tells that. Undefined in log records
       * of data format 3.
       */
      readonly submission?: string | undefined;
    }
  | {
      readonly kind: "attempt-event";
      readonly invocationId: InvocationId;
      readonly token: number;
      readonly events: readonly AttemptEvent[];
      /**
       * The first log index of the leadership under which the attempt began, and a number that
       * grows with each of its reports. They need the format feature `carried-attempts`.
       */
      readonly leadership?: number | undefined;
      readonly sequence?: number | undefined;
      /** Set if the report was forwarded, after that leadership had ended. */
      readonly requestId?: RequestId | undefined;
    }
  | (IngestBatch & { readonly kind: "ingest"; readonly requestId: RequestId | undefined })
  | (StreamBatch & { readonly kind: "write-streams"; readonly requestId: RequestId | undefined })
  | (ImportBatch & { readonly kind: "import-rows"; readonly requestId: RequestId | undefined })
  | (ProducerList & { readonly kind: "list-producers"; readonly requestId: RequestId | undefined })
  | { readonly kind: "fire-timers"; readonly timers: readonly Timer[] }
  /** Removes or lists the timers of sleeps. It needs the format feature `listed-sleeps`. */
  | {
      readonly kind: "sweep-timers";
      readonly timers: readonly SleepTimer[];
      /** With this record, the sweep has visited all timers before this time. */
      readonly upToMs: number;
    }
  | {
      readonly kind: "deliver";
      /** Partition whose outbox the messages come from. */
      readonly producer: number;
      /** The messages, with consecutive outbox sequence numbers. */
      readonly items: readonly DeliveredMessage[];
      /**
       * The number of the last backup cut that the sending partition has passed. This log record
       * must come after that cut.
       */
      readonly cut?: number | undefined;
    }
  | {
      readonly kind: "truncate-outbox";
      readonly upTo: number;
      /**
       * The number of the last backup cut that any acknowledging partition has passed. This log
       * record must come after that cut.
       */
      readonly cut?: number | undefined;
    }
  /**
   * Marks a backup cut (a consistent point across partitions) in this partition's log, and does
   * nothing else.
   */
  | { readonly kind: "mark-cut"; readonly cut: number }
  | {
      readonly kind: "attach-invocation";
      readonly invocationId: InvocationId;
      readonly requestId: RequestId;
    }
  | {
      readonly kind: "append-signal";
      readonly invocationId: InvocationId;
      readonly signal: SignalId;
      /** The tag in the awakeable's id; see `rerunTagOf`. Needs `reruns-under-key`. */
      readonly rerunTag?: number | undefined;
      readonly result: NotificationResult;
      /**
       * If true, the signal is refused if the invocation has ended or has already received it.
       * Requires the format feature `streams`.
       */
      readonly ifOpen?: boolean | undefined;
      /** Set for the answer of a restricted token; see `linked.ts`. Needs `guarded-links`. */
      readonly checkedLength?: number | undefined;
      readonly requestId: RequestId | undefined;
      readonly deduplicationId?: string | undefined;
    }
  | InvocationOperation<"cancel-invocation">
  | (InvocationOperation<"kill-invocation"> & {
      /** The invocation ends with this failure, and its callees go on. Needs `direct-failures`. */
      readonly failure?: Failure | undefined;
    })
  | (InvocationOperation<"pause-invocation"> & {
      /** A step may be running, so the pause waits for the end of the attempt. */
      readonly afterStep?: boolean | undefined;
    })
  | (InvocationOperation<"resume-invocation"> & {
      readonly pinChange: PinChange;
      /** A result for a `run` step that has none yet. */
      readonly given?: OperatorStepResult | undefined;
    })
  | (InvocationOperation<"restart-invocation"> & {
      /** From format 8 on, this may be `invocationId`: the restart then replaces a failed call. */
      readonly newInvocationId: InvocationId;
      readonly from: number;
      readonly pinChange: PinChange;
      readonly retention: Retention;
      /**
       * Whether to refuse an invocation that has `supersededBy`. It is undefined before
       * `marked-restarts`, and the restart then sets no such mark either.
       */
      readonly once?: boolean | undefined;
      /** Replaces the payload of the restarted call. */
      readonly input?: Uint8Array | undefined;
      /** Content type of the new input. */
      readonly inputType?: string | undefined;
      /** The flow-control limit, cost and call group, as computed from the new input. */
      readonly flow?: CallFlow | undefined;
      /**
       * Fail the new invocation at its start if the object's state differs from what the steps kept
       * from the old journal saw.
       */
      readonly checksState?: boolean | undefined;
      /**
       * The flow-control permits that were acquired and not released in the steps kept from the old
       * journal.
       */
      readonly permits?: readonly Permit[] | undefined;
      /**
       * The stream writers that the old journal's kept steps left open, as requests that reopen
       * them for the new invocation.
       */
      readonly writers?: readonly StreamRequest[] | undefined;
      /** A result from the operator for one of the steps kept from the old journal. */
      readonly given?: OperatorStepResult | undefined;
    })
  | InvocationOperation<"purge-invocation">
  | InvocationOperation<"purge-journal">
  | {
      readonly kind: "purge-expired";
      readonly expiries: readonly RetentionExpiry[];
    }
  | {
      readonly kind: "patch-state";
      readonly mutation: StateMutation;
      /**
       * The invocation id of the workflow's run. If set and that run does not exist, the workflow's
       * promises are removed as well.
       */
      readonly promisesOf?: InvocationId | undefined;
      readonly requestId: RequestId | undefined;
      readonly deduplicationId?: string | undefined;
    }
  | (InvocationOperation<"complete-promise"> & {
      /**
       * The workflow that owns the promise. `invocationId` is the id of its run, which need not
       * exist.
       */
      readonly instance: WorkflowInstance;
      readonly promise: string;
      readonly result: InvocationResult;
      /** Refuse if the run has ended or the promise has a result. Needs the feature `streams`. */
      readonly ifOpen?: boolean | undefined;
      /** Set for the answer of a restricted token; see `linked.ts`. Needs `guarded-links`. */
      readonly checkedLength?: number | undefined;
    })
  | { readonly kind: "update-rules"; readonly rules: readonly PartitionRule[] }
  /**
   * A flow-control deadline is due. `idle` lists limit paths whose rate and budget counters are
   * deleted if they no longer count anything.
   */
  | {
      readonly kind: "wake-limits";
      readonly idle: readonly string[];
      /**
       * Invocations that must send their tickets (requests for capacity) again, in case the limit's
       * coordinator partition has lost them.
       */
      readonly claimants?: readonly InvocationId[] | undefined;
      /**
       * Granted tickets (requests for capacity) for which the coordinator must send the grant
       * again, in case the invocation has lost it.
       */
      readonly granted?: readonly string[] | undefined;
    }
  /** An operator opens a level, or gives budget back. It needs the feature `isolated-failures`. */
  | (LevelChangeRequest & {
      readonly kind: "change-level";
      readonly requestId: RequestId | undefined;
      readonly deduplicationId?: string | undefined;
    })
  /** Brings rows back from a clock's future. It needs the format feature `rewound-times`. */
  | {
      readonly kind: "rewind-times";
      /** The limit paths of meters. */
      readonly meters?: readonly string[] | undefined;
      readonly schedules?: readonly RewoundSchedule[] | undefined;
      readonly retries?: readonly InvocationId[] | undefined;
      readonly leases?: readonly InvocationId[] | undefined;
    }
  /** Hands waiting retries back to the invoker. It needs the format feature `stored-retries`. */
  | { readonly kind: "renew-retries"; readonly retries: readonly QueuedRetry[] }
  | {
      readonly kind: "review-claims";
      /**
       * Invocations whose flow-control state (`Claims`) predates the current rules, and must be
       * checked against them.
       */
      readonly reviewed: readonly InvocationId[];
      /**
       * Invocations of services that are still paused, in a cluster that has resumed other
       * services.
       */
      readonly held: readonly InvocationId[];
      /**
       * The invocations of still paused services (`held`) that were granted capacity under a limit,
       * but started no attempt with it.
       */
      readonly neverStarted: readonly InvocationId[];
      /** A call whose next attempt needs no slot of this level, which is the bound of its app. */
      readonly passing?:
        | { readonly invocationId: InvocationId; readonly level: string }
        | undefined;
    }
  | { readonly kind: "fire-schedules"; readonly turns: readonly ScheduleWakeUp[] }
  | (ScheduleOperation<"put-schedule"> & {
      readonly definition: ScheduleDefinition;
      readonly next: NextDue | undefined;
      /** The revision that the command expects to replace: 0 for no schedule, undefined for any. */
      readonly expected: number | undefined;
      /**
       * The target, retention and flow control of the schedule's handler, as currently registered.
       * Set only if the command has `isStrict`.
       */
      readonly callee?: ResolvedScheduleCallee | undefined;
    })
  | (ScheduleOperation<"change-schedule"> & { readonly change: ScheduleChange })
  | { readonly kind: "tend-objects"; readonly step: CatalogueStep }
  | ChangeLogCommand
  | AppendAudit
  /** Every replica computes a digest at this log index: of a slice, or else of all its tables. */
  | { readonly kind: "check-digest"; readonly slice?: DigestSlice | undefined };

/**
 * The part of a partition that its replicas compare at one log index. The partition stores the
 * latest, so that the next leader continues there.
 */
export interface DigestSlice {
  /** The first key, without its partition. It is empty at the start of a round. */
  readonly from: Uint8Array;
  readonly bytesMax: number;
  /** The time at which a round last found all replicas equal. */
  readonly equalAtMs: number | undefined;
  /** Describes a difference that no majority has decided, until all rows are found equal. */
  readonly difference?: string | undefined;
}

/** A message with its sequence number in the producer's outbox. */
export interface DeliveredMessage {
  readonly sequence: number;
  readonly message: OutboxMessage;
}

/** A workflow with its key. */
export interface WorkflowInstance {
  readonly service: string;
  readonly key: string;
  readonly scope: string | undefined;
}

/** Replaces the whole state of an object or workflow. It waits in the key's queue like a call. */
export interface StateMutation {
  readonly serviceType: "virtual-object" | "workflow";
  readonly service: string;
  readonly key: string;
  readonly scope: string | undefined;
  readonly expectedVersion: string | undefined;
  readonly state: readonly (readonly [key: string, value: Uint8Array])[];
  /** The request that waits until the change is made or skipped, if any. */
  readonly waiter: RequestId | undefined;
}

/** An operator's action on a schedule. */
export type ScheduleChange =
  | { readonly kind: "delete" }
  | { readonly kind: "pause"; readonly isJoint?: boolean | undefined }
  | {
      readonly kind: "resume";
      readonly next: NextDue | undefined;
      /** Due times that have passed since the pause began. */
      readonly missed?: MissedDueTimeRange | undefined;
      /**
       * The target, retention and flow control of the schedule's handler, as currently registered.
       * Set only if the command has `isStrict`.
       */
      readonly callee?: ResolvedScheduleCallee | undefined;
    }
  | {
      readonly kind: "trigger";
      readonly callee: ResolvedScheduleCallee | undefined;
      /** The revision of the definition that `callee` was read from. */
      readonly revision?: number | undefined;
    }
  | { readonly kind: "backfill"; readonly backfill: ScheduleBackfill };

/** An operator's command for one schedule. */
interface ScheduleOperation<Kind extends string> {
  readonly kind: Kind;
  readonly scheduleId: InvocationId;
  readonly requestId: RequestId | undefined;
  /**
   * If true, changing the schedule never drops a due call or causes an extra one: a due time that
   * has arrived still fires, and calls are counted. Log records from before format 4 lack the flag,
   * and are applied under the old rules.
   */
  readonly isStrict?: boolean | undefined;
  /** Equal in every try of one request, so that the request takes effect only once. */
  readonly deduplicationId?: string | undefined;
}

/** An operator's command for one invocation. */
export interface InvocationOperation<Kind extends string> {
  readonly kind: Kind;
  readonly invocationId: InvocationId;
  readonly requestId: RequestId | undefined;
  /** Equal in every try of one request, so that the request takes effect only once. */
  readonly deduplicationId?: string | undefined;
}

/** The command of one kind. */
export type CommandOf<Kind extends Command["kind"]> = Extract<Command, { readonly kind: Kind }>;

/** Re-exported for the commands that move an invocation to another deployment. */
export type { DeploymentPin };
