import type {
  AttemptEvent,
  CallFlow,
  DeploymentId,
  FlowLimits,
  InvocationId,
  InvocationRequest,
  InvocationResult,
  MissedTimes,
  NextDue,
  NotificationResult,
  Pin,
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
import type { ObjectRule, TendStep } from "./objects/catalogue.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { IngestBatch, ProducerList } from "./producers.ts";
import type { ScheduleTurn } from "./schedules.ts";

/** Names a request that waits at the leader of `epoch`. */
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

/** Everything that is due at some time, as stored. For a new kind, follow the type errors. */
export type AnyTimer = Timer | Expiry;

/** Timers that the leader proposes as soon as they are due. */
export type Timer =
  | {
      readonly kind: "sleep";
      readonly timeMs: number;
      readonly invocationId: InvocationId;
      readonly completionId: number;
      /** Run that sleeps; 0 in timers of builds that did not note it. */
      readonly incarnation: number;
    }
  | { readonly kind: "start"; readonly timeMs: number; readonly invocationId: InvocationId }
  /** The lease of an invocation ends, or its wait for a permit. */
  | { readonly kind: "claims"; readonly timeMs: number; readonly invocationId: InvocationId }
  /** The calls that wait in a group may be due. */
  | { readonly kind: "group"; readonly timeMs: number; readonly groupId: InvocationId }
  /** A stream may have expired. */
  | { readonly kind: "stream"; readonly timeMs: number; readonly streamId: InvocationId }
  /** A schedule has something to do. */
  | { readonly kind: "schedule"; readonly timeMs: number; readonly scheduleId: InvocationId };

/** Expired data of completed invocations; the leader proposes its removal at the next cleanup. */
export interface Expiry {
  readonly kind: "completion" | "journal";
  readonly timeMs: number;
  readonly invocationId: InvocationId;
}

/**
 * The kinds of rules that partitions follow. Each kind has a stored form that all nodes of the
 * cluster can read (`ruleCodec`).
 */
export type PartitionRule = LimitRule | PauseRule | EventRule | ObjectRule | WaitRule | LineageRule;

/** How many invocations of a scope or limit key may run at a time. */
export interface LimitRule extends RuleLimits {
  readonly kind: "limit";
  /** `scope`, `scope/l1` or `scope/l1/l2`; each component literal or `*`. */
  readonly pattern: string;
  /**
   * Every rule has this once the format allows `flow-control`. Calls under a rule without it wait
   * in order of arrival, as in earlier builds.
   */
  readonly flow?: FlowLimits | undefined;
}

/** A paused queue: none of its invocations starts. */
export interface PauseRule {
  readonly kind: "pause";
  /** Path of the waiting invocations: a mark that no scope can have, and the queue's number. */
  readonly path: string;
}

/** How a resumed or restarted invocation changes its pin. */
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
  /** Place of the step in the journal. */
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
       * The same in every try of one request: with the id of the invocation it tells a repeated
       * request from another one. Empty if the id alone does. Undefined in records of format 3.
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
      /** Outbox sequence of the first message; the others follow without gaps. */
      readonly items: readonly DeliveredMessage[];
      /** Last cut of the producer: this record comes after it. */
      readonly cut?: number | undefined;
    }
  | {
      readonly kind: "truncate-outbox";
      readonly upTo: number;
      /** Last cut of any receiver that has acknowledged: this record comes after it. */
      readonly cut?: number | undefined;
    }
  /** Comes after a cut, and does nothing else. */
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
      /** Refuses it if the invocation has ended, or has the result already. Needs `streams`. */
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
      /** For a step of the handler's own code that has no result yet. */
      readonly given?: GivenResult | undefined;
    })
  | (InvocationOperation<"restart-invocation"> & {
      readonly newInvocationId: InvocationId;
      readonly from: number;
      readonly pinChange: PinChange;
      readonly retention: Retention;
      /** In place of the payload that it had. */
      readonly input?: Uint8Array | undefined;
      /** Content type of that input. */
      readonly inputType?: string | undefined;
      /** The limit, cost and group of that input. */
      readonly flow?: CallFlow | undefined;
      /** It fails at its start if the state is no longer what the prefix has seen. */
      readonly checksState?: boolean | undefined;
      /** What the prefix has acquired and not released. */
      readonly permits?: readonly Permit[] | undefined;
      /** The calls that open the writers of streams again which the prefix has not ended. */
      readonly writers?: readonly StreamRequest[] | undefined;
      /** In place of what a step of the prefix got, if it got anything. */
      readonly given?: GivenResult | undefined;
    })
  | InvocationOperation<"purge-invocation">
  | InvocationOperation<"purge-journal">
  | {
      readonly kind: "purge-expired";
      readonly expiries: readonly Expiry[];
    }
  | {
      readonly kind: "patch-state";
      readonly mutation: StateMutation;
      /** Id of the workflow's run: unless it exists, the promises are removed as well. */
      readonly promisesOf?: InvocationId | undefined;
      readonly requestId: RequestId | undefined;
      readonly deduplicationId?: string | undefined;
    }
  | (InvocationOperation<"complete-promise"> & {
      /** The workflow that has it, whose run `invocationId` names, whether or not it exists. */
      readonly instance: WorkflowInstance;
      readonly promise: string;
      readonly result: InvocationResult;
      /** Refuses it if the invocation has ended, or has the result already. Needs `streams`. */
      readonly ifOpen?: boolean | undefined;
    })
  | { readonly kind: "update-rules"; readonly rules: readonly PartitionRule[] }
  /** Something is due at a limit. `idle` names meters that may count nothing any more. */
  | {
      readonly kind: "wake-limits";
      readonly idle: readonly string[];
      /** Invocations that ask for their tickets again, in case a home has lost them. */
      readonly claimants?: readonly InvocationId[] | undefined;
      /** Tickets that are granted again, in case their invocations have lost them. */
      readonly granted?: readonly string[] | undefined;
    }
  | {
      readonly kind: "review-claims";
      /** Invocations whose claims are older than the present rules. */
      readonly reviewed: readonly InvocationId[];
      /** Invocations of services that a paused cluster holds back, while others run. */
      readonly held: readonly InvocationId[];
      /** Those of the held ones whose last grant no attempt has used. */
      readonly neverStarted: readonly InvocationId[];
    }
  | { readonly kind: "fire-schedules"; readonly turns: readonly ScheduleTurn[] }
  | (ScheduleOperation<"put-schedule"> & {
      readonly definition: ScheduleDefinition;
      readonly next: NextDue | undefined;
      /** Revision that is replaced; 0: none, undefined: any. */
      readonly expected: number | undefined;
      /** The handler as it is registered; only in strict records. */
      readonly callee?: ResolvedCallee | undefined;
    })
  | (ScheduleOperation<"change-schedule"> & { readonly change: ScheduleChange })
  | { readonly kind: "tend-objects"; readonly step: TendStep }
  | ChangeLogCommand
  | AppendAudit
  /** Changes nothing; every replica computes a digest of its tables as they are here. */
  | { readonly kind: "check-digest" };

/** A message with its place in the producer's outbox. */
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

/** Replaces the whole state of a keyed instance, in the queue of its key. */
export interface StateMutation {
  readonly serviceType: "virtual-object" | "workflow";
  readonly service: string;
  readonly key: string;
  readonly scope: string | undefined;
  readonly expectedVersion: string | undefined;
  readonly state: readonly (readonly [key: string, value: Uint8Array])[];
  /** The caller that waits until the change is made or skipped; undefined: none. */
  readonly waiter: RequestId | undefined;
}

/** What an operator can do with a schedule. */
export type ScheduleChange =
  | { readonly kind: "delete" }
  | { readonly kind: "pause"; readonly isJoint?: boolean | undefined }
  | {
      readonly kind: "resume";
      readonly next: NextDue | undefined;
      /** Due times that have passed since the pause began. */
      readonly missed?: MissedTimes | undefined;
      /** The handler as it is registered; only in strict records. */
      readonly callee?: ResolvedCallee | undefined;
    }
  | {
      readonly kind: "trigger";
      readonly callee: ResolvedCallee | undefined;
      /** The revision of the definition that `callee` was read from. */
      readonly revision?: number | undefined;
    }
  | { readonly kind: "backfill"; readonly backfill: ScheduleBackfill };

/** A command that asks something of one schedule and answers the operator. */
interface ScheduleOperation<Kind extends string> {
  readonly kind: Kind;
  readonly scheduleId: InvocationId;
  readonly requestId: RequestId | undefined;
  /**
   * No change loses or adds a call: a due time that has come is acted on, and calls are counted.
   * Builds before format 4 did otherwise, so that their records are applied as they did.
   */
  readonly isStrict?: boolean | undefined;
  /** The same in every try of one request, which takes effect once. */
  readonly deduplicationId?: string | undefined;
}

/** A command that asks something of one invocation and answers the operator. */
export interface InvocationOperation<Kind extends string> {
  readonly kind: Kind;
  readonly invocationId: InvocationId;
  readonly requestId: RequestId | undefined;
  /** The same in every try of one request, which takes effect once. */
  readonly deduplicationId?: string | undefined;
}

/** The command of one kind. */
export type CommandOf<Kind extends Command["kind"]> = Extract<Command, { readonly kind: Kind }>;

/** Pin after a change; exported for the commands that share it. */
export type { Pin };
