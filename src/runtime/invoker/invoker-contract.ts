import type {
  AttemptEvent,
  AttemptFailure,
  CallGroup,
  ContentOwner,
  DeploymentId,
  Future,
  InvocationId,
  InvocationTarget,
  InvokedBy,
  JournalEntry,
  LimitGrant,
  Uint64Halves,
} from "#core/model/index";

/** Names one handover of an invocation to the invoker; a later one has a larger token. */
export type AttemptToken = number;

/** An invocation that is handed over, to run until it suspends, ends or pauses. */
export interface Handover {
  readonly invocationId: InvocationId;
  readonly token: AttemptToken;
  readonly target: InvocationTarget;
  /** Its pin, for counting. An attempt reads the pin from the store. */
  readonly pinnedId?: DeploymentId | undefined;
  /** Its limits have let it go. */
  readonly grant?: LimitGrant;
  /** It is under a limit, and ran under an earlier leader: its next attempt counts as a retry. */
  readonly mustAsk?: boolean;
  /** The invoker had left it in the store, where a pass has found it. */
  readonly isFromPass?: boolean;
}

/** What an attempt needs from the partition when it starts. */
export interface AttemptInput {
  readonly target: InvocationTarget;
  readonly limitKey: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly pinnedDeploymentId: DeploymentId | undefined;
  readonly pinnedProtocolVersion: number | undefined;
  /** The whole journal; entry 0 is Input. */
  readonly entries: readonly JournalEntry[];
  readonly traceParent: string | undefined;
  readonly invokedBy?: InvokedBy;
  readonly createdAtMs: number;
  /** When it first ran. */
  readonly runningAtMs?: number;
  /** Undefined unless it runs for a group. */
  readonly group?: Pick<CallGroup, "mode" | "parts"> | undefined;
  /** Seed of the journal that it goes on with; undefined: its own. */
  readonly randomSeed?: Uint64Halves | undefined;
  /** The id that the handler is told, if it is not its own: that of an event that is sent again. */
  readonly shownId?: InvocationId | undefined;
  /** Comes back with each report; undefined if the scope of the target says all. */
  readonly owner?: ContentOwner | undefined;
}

/** State of a keyed instance, in byte order of the keys, cut at the size limit. */
export interface EagerState {
  readonly entries: readonly (readonly [key: string, value: Uint8Array])[];
  /** True if entries may be missing. */
  readonly partial: boolean;
  /** True if the size limit left some out. */
  readonly isCut?: boolean;
}

/** What of the state goes with Start. */
export interface StateSelection {
  /** Of keys and values together. */
  readonly bytesMax: number;
  /** Only these; undefined: all. */
  readonly keys: readonly string[] | undefined;
}

/** What the invoker asks of the partition leader. One per partition. */
export interface InvokerHost {
  /** For metrics. */
  readonly partitionId: number;
  /** Consistent with every notification pushed before; synchronous when in memory. */
  readInput(invocationId: InvocationId): AttemptInput | Promise<AttemptInput>;
  readState(target: InvocationTarget, selection: StateSelection): EagerState | Promise<EagerState>;
  /**
   * Proposes events of the current attempt, in order, as one record. The host answers later with
   * `notify`, `acknowledge…`, `attemptFailureRecorded`, or by `abort`. Never throws.
   */
  report(
    invocationId: InvocationId,
    token: AttemptToken,
    events: readonly AttemptEvent[],
    owner?: ContentOwner,
  ): void;
  /** Whether a rule may limit the calls of a target, so that their retries have to ask first. */
  isLimited(target: InvocationTarget): boolean;
  /** Makes sure that no other node leads by now, or rejects; undefined where no other could. */
  confirm?(): Promise<void> | undefined;
  /** Those of some waiting handlers that have to give up their slots in a limit. Never rejects. */
  findInTheWay(invocationIds: readonly InvocationId[]): Promise<ReadonlySet<InvocationId>>;
  /** The invoker begins to leave invocations in the store; the host then makes passes over it. */
  onLeftInStore?(): void;
  /** A handler waits: `status` says for what, and no event does. */
  onAwaiting(invocationId: InvocationId): void;
}

/**
 * Runs attempts for all partitions of a node. Calls are synchronous and cheap; everything they
 * cause is reported through the host.
 */
export interface Invoker {
  /** Takes an invocation over with a fresh retry budget, replacing one with a lower token. */
  invoke(host: InvokerHost, handover: Handover): void;
  /** A notification was journaled at `entryIndex`: push it on the live stream, if there is one. */
  notify(
    invocationId: InvocationId,
    token: AttemptToken,
    entryIndex: number,
    entry: JournalEntry,
  ): void;
  /** A command with the ack flag became durable. */
  acknowledgeCommand(invocationId: InvocationId, token: AttemptToken, commandIndex: number): void;
  /** A proposed run completion became durable and asked for the short ack (v7). */
  acknowledgeRun(
    invocationId: InvocationId,
    token: AttemptToken,
    entryIndex: number,
    completionId: number,
  ): void;
  /** All events up to a `fail-attempt` are applied: the retry may be scheduled. */
  attemptFailureRecorded(invocationId: InvocationId, token: AttemptToken): void;
  /** Limits have granted a retry or a permit. */
  grantLimits(invocationId: InvocationId, token: AttemptToken, grant: LimitGrant): void;
  /** True while a step of the handler may be running. */
  isInStep(invocationId: InvocationId): boolean;
  /**
   * Asks the handler to suspend: the steps that are running may still deliver their results.
   * Reports a `pause` if no attempt is under way.
   */
  endAfterStep(invocationId: InvocationId, token: AttemptToken): void;
  /** Drops the invocation, resetting the stream if one is open. */
  abort(invocationId: InvocationId): void;
  /** Drops every invocation of a partition that lost leadership. */
  abortAll(host: InvokerHost): void;
  /** Retries at once what is backing off; false if it was not. */
  retryNow(invocationId: InvocationId): boolean;
  status(invocationId: InvocationId): InvokerStatus | undefined;
}

/** The invoker's view of an invocation; times are milliseconds since the Unix epoch. */
export interface InvokerStatus {
  readonly phase: "running" | "backing-off" | "ready";
  /** Attempts since the invocation was last handed over; 1 during the first. */
  readonly retryCount: number;
  readonly lastStartAtMs: number | undefined;
  readonly nextRetryAtMs: number | undefined;
  readonly lastAttemptDeploymentId: DeploymentId | undefined;
  readonly lastAttemptServer: string | undefined;
  readonly lastFailure: AttemptFailure | undefined;
  readonly lastAwaitingOn: Future | undefined;
  /** See `earlier-races.ts`. It stays on this node. */
  readonly earlierRaces?: Future | undefined;
  /** No attempt has got further since that failure. */
  readonly isFailing?: boolean | undefined;
  /** While it is failing: when the first of the attempts that failed in a row began. */
  readonly failingSinceMs?: number | undefined;
}
