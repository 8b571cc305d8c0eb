import type {
  AttemptEvent,
  CallFlow,
  DeploymentId,
  DeploymentPin,
  FlowLimits,
  InvocationId,
  InvocationRequest,
  InvocationResult,
  MissedTimes,
  NextDue,
  NotificationResult,
  ResolvedCallee,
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
import type { EventRule } from "./event-rules.ts";
import type { Permit } from "./flow-control/tickets.ts";
import type { WaitRule } from "./flow-control/wait-rule.ts";
import type { ImportBatch } from "./imported-rows.ts";
import type { LineageRule } from "./lineage.ts";
import type { CatalogueStep, ObjectRule } from "./objects/catalogue.ts";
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

/** Any stored timer. To add a kind, extend one of the two types and fix the compiler's errors. */
export type AnyTimer = Timer | RetentionExpiry;

/** Timers that the leader proposes as soon as they are due. */
export type Timer =
  | {
      readonly kind: "sleep";
      readonly timeMs: number;
      readonly invocationId: InvocationId;
      readonly completionId: number;
      /**
       * The incarnation of the sleeping invocation. It is 0 in timers from versions that did not
       * store it.
       */
      readonly incarnation: number;
    }
  | { readonly kind: "start"; readonly timeMs: number; readonly invocationId: InvocationId }
  /** The lease of an invocation ends, or its wait for a permit. */
  | { readonly kind: "claims"; readonly timeMs: number; readonly invocationId: InvocationId }
  /** The calls that wait in a group may be due. */
  | { readonly kind: "group"; readonly timeMs: number; readonly groupId: InvocationId }
  /** A stream may have expired. */
  | { readonly kind: "stream"; readonly timeMs: number; readonly streamId: InvocationId }
  /** A schedule is due to wake up. */
  | { readonly kind: "schedule"; readonly timeMs: number; readonly scheduleId: InvocationId };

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
export type PartitionRule = LimitRule | PauseRule | EventRule | ObjectRule | WaitRule | LineageRule;

/** Limits how many invocations of a scope or limit key may run at a time. */
export interface LimitRule extends RuleLimits {
  readonly kind: "limit";
  /** `scope`, `scope/l1` or `scope/l1/l2`; each component literal or `*`. */
  readonly pattern: string;
  /**
   * Every rule has this once the format allows `flow-control`. Under a rule without it, calls wait
   * in order of arrival, as in earlier versions.
   */
  readonly flow?: FlowLimits | undefined;
}

/** A paused queue: none of its invocations starts. */
export interface PauseRule {
  readonly kind: "pause";
  /**
   * The path under which the invocations wait: a prefix that no scope can have, and the queue's
   * number.
   */
  readonly path: string;
}

/** The change to the pinned deployment of a resumed or restarted invocation. */
export type PinChange =
  | { readonly kind: "keep" }
  /** The next attempt chooses the latest deployment and its protocol version. */
  | { readonly kind: "unpin" }
  /** Fails with `deployment-not-changeable` unless pinned; keeps the protocol version. */
  | {
      readonly kind: "move";
      readonly deploymentId: DeploymentId;
      /** Protocol versions that the deployment supports, for the check against the pin. */
      readonly minProtocolVersion: number;
      readonly maxProtocolVersion: number;
      /** Set when the caller named no deployment: an unpinned invocation just stays unpinned. */
      readonly lenient: boolean;
    };

/** The result of a step, as an operator has entered it. */
export interface GivenResult {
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
       * Equal in every try of one client request. Together with the invocation id, it distinguishes
       * a repeated request from a different one. Empty if the id alone does that, and undefined in
       * records of format 3.
       */
      readonly submission?: string | undefined;
    }
  | {
      readonly kind: "attempt-event";
      readonly invocationId: InvocationId;
      readonly token: number;
      readonly events: readonly AttemptEvent[];
    }
  | (IngestBatch & { readonly kind: "ingest"; readonly requestId: RequestId | undefined })
  | (StreamBatch & { readonly kind: "write-streams"; readonly requestId: RequestId | undefined })
  | (ImportBatch & { readonly kind: "import-rows"; readonly requestId: RequestId | undefined })
  | (ProducerList & { readonly kind: "list-producers"; readonly requestId: RequestId | undefined })
  | { readonly kind: "fire-timers"; readonly timers: readonly Timer[] }
  | {
      readonly kind: "deliver";
      /** Partition whose outbox the messages come from. */
      readonly producer: number;
      /** The messages, with consecutive outbox sequence numbers. */
      readonly items: readonly DeliveredMessage[];
      /** The last cut that the producer has passed. This record belongs after it. */
      readonly cut?: number | undefined;
    }
  | {
      readonly kind: "truncate-outbox";
      readonly upTo: number;
      /** The last cut that any acknowledging receiver has passed. This record belongs after it. */
      readonly cut?: number | undefined;
    }
  /** Makes the partition pass a cut, and does nothing else. */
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
      readonly result: NotificationResult;
      /**
       * Refuse the signal if the invocation has ended or already has it. Needs the feature
       * `streams`.
       */
      readonly ifOpen?: boolean | undefined;
      readonly requestId: RequestId | undefined;
      readonly deduplicationId?: string | undefined;
    }
  | InvocationOperation<"cancel-invocation">
  | InvocationOperation<"kill-invocation">
  | (InvocationOperation<"pause-invocation"> & {
      /** A step is running, and its result still counts. */
      readonly afterStep?: boolean | undefined;
    })
  | (InvocationOperation<"resume-invocation"> & {
      readonly pinChange: PinChange;
      /** A result for a `run` step that has none yet. */
      readonly given?: GivenResult | undefined;
    })
  | (InvocationOperation<"restart-invocation"> & {
      readonly newInvocationId: InvocationId;
      readonly from: number;
      readonly pinChange: PinChange;
      readonly retention: Retention;
      /** Replaces the payload of the restarted call. */
      readonly input?: Uint8Array | undefined;
      /** Content type of the new input. */
      readonly inputType?: string | undefined;
      /** The limit, cost and group of the new input. */
      readonly flow?: CallFlow | undefined;
      /** Fail the new invocation at its start if the state differs from what the kept steps saw. */
      readonly checksState?: boolean | undefined;
      /** The permits that the kept steps have acquired and not released. */
      readonly permits?: readonly Permit[] | undefined;
      /** The calls that reopen the stream writers that the kept steps left open. */
      readonly writers?: readonly StreamRequest[] | undefined;
      /** Sets or replaces the result of one of the kept steps. */
      readonly given?: GivenResult | undefined;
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
      /** Id of the workflow's run. If that run does not exist, the promises are removed as well. */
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
    })
  | { readonly kind: "update-rules"; readonly rules: readonly PartitionRule[] }
  /** A timed event of a limit is due. `idle` names meters that may have nothing left to count. */
  | {
      readonly kind: "wake-limits";
      readonly idle: readonly string[];
      /** Invocations that request their tickets again, in case a coordinator has lost them. */
      readonly claimants?: readonly InvocationId[] | undefined;
      /** Tickets that are granted again, in case their invocations have lost them. */
      readonly granted?: readonly string[] | undefined;
    }
  | {
      readonly kind: "review-claims";
      /** Invocations whose claims predate the current rules. */
      readonly reviewed: readonly InvocationId[];
      /** Invocations of services that a paused cluster holds back, while others run. */
      readonly held: readonly InvocationId[];
      /** The subset of `held` whose last grant no attempt has used. */
      readonly neverStarted: readonly InvocationId[];
    }
  | { readonly kind: "fire-schedules"; readonly turns: readonly ScheduleWakeUp[] }
  | (ScheduleOperation<"put-schedule"> & {
      readonly definition: ScheduleDefinition;
      readonly next: NextDue | undefined;
      /** The revision that the command expects to replace: 0 for no schedule, undefined for any. */
      readonly expected: number | undefined;
      /** The handler's current registration. Only records with `isStrict` have it. */
      readonly callee?: ResolvedCallee | undefined;
    })
  | (ScheduleOperation<"change-schedule"> & { readonly change: ScheduleChange })
  | { readonly kind: "tend-objects"; readonly step: CatalogueStep }
  | ChangeLogCommand
  | AppendAudit
  /** Changes nothing. Every replica computes a digest of its tables at this log index. */
  | { readonly kind: "check-digest" };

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
      readonly missed?: MissedTimes | undefined;
      /** The handler's current registration. Only records with `isStrict` have it. */
      readonly callee?: ResolvedCallee | undefined;
    }
  | {
      readonly kind: "trigger";
      readonly callee: ResolvedCallee | undefined;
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
   * Apply the strict rules, under which no change loses or adds a call: a due time that has arrived
   * still fires, and calls are counted. Records from before format 4 lack the flag, and must be
   * applied as they were then.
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

/** Re-exported for the commands that change a pin. */
export type { DeploymentPin };
