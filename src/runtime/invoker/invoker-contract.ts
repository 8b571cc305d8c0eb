import type {
  AttemptEvent,
  AttemptFailure,
  CallGroup,
  DeploymentId,
  EncryptionContext,
  Future,
  InvocationId,
  InvocationTarget,
  InvokedBy,
  IsScopeKeyDestroyed,
  JournalEntry,
  LimitGrant,
  RetryRange,
  StoredRetry,
  Uint64Halves,
} from "#core/model/index";

/** Identifies one handover of an invocation to the invoker. Later handovers have larger tokens. */
export type HandoverToken = number;

/** With `passAppBound`, an attempt that waits for a slot of its app starts without one. */
export type SlotClaim =
  { readonly isHeld: true } | { readonly isHeld: false; passAppBound(): void };

/** An invocation that is handed over, to run until it suspends, ends or pauses. */
export interface InvocationHandover {
  readonly invocationId: InvocationId;
  readonly token: HandoverToken;
  readonly target: InvocationTarget;
  /**
   * The pinned deployment, used only to count invocations per deployment. An attempt reads it again
   * from the store.
   */
  readonly pinnedId?: DeploymentId | undefined;
  /** The grant with which the invocation's limits admitted it. */
  readonly grant?: LimitGrant;
  /**
   * True if the invocation is under a flow control limit and ran under an earlier leader. The limit
   * must then admit its next attempt, as for a retry.
   */
  readonly mustAsk?: boolean;
  /**
   * True if the invoker had no capacity for the invocation earlier, and a scan of the partition's
   * store hands it over again.
   */
  readonly isFromPass?: boolean;
  /** True if the invocation was read ahead of the scan, since its limits have granted a retry. */
  readonly isGranted?: boolean;
  /** True if the store shows that the invocation's limits have yet to admit its next attempt. */
  readonly waitsForLimits?: boolean | undefined;
  /** The counts from which the invocation continues, and the failure after which it waits. */
  readonly retry?: StoredRetry | undefined;
  /** The range of the table of retries that the invocation has just left. It starts right away. */
  readonly renewedFrom?: string;
}

/** One partition's part of a range of retries that wait in the store. Its leader provides it. */
export interface RetrySource {
  readonly range: RetryRange;
  readonly count: number;
  /** No retry is due before this time. */
  readonly nextMs: number;
  /** The most retries that one call of `renew` takes. */
  readonly pageMax: number;
  /**
   * Has up to `count` retries handed over. Resolves with false if the log has no room for that.
   * @param isEarly takes retries that are not due yet
   */
  renew(count: number, isEarly: boolean): Promise<boolean>;
  /** Has the retries handed over whose encryption key is gone. Never rejects. */
  renewDestroyed(isDestroyed: IsScopeKeyDestroyed): Promise<void>;
}

/** A journal that is too long to hold in memory, as it was when its attempt started. */
export interface LongJournal {
  readonly length: number;
  readonly commandCount: number;
  /** The Output command, if an earlier attempt has recorded one. */
  readonly output: JournalEntry | undefined;
  /** The stored size of all entries' bodies. */
  readonly bytes: number;
  readonly lastEntryAtMs: number | undefined;
  /** Reads exactly `length` entries in pieces, or throws. */
  pieces(): AsyncIterable<readonly JournalEntry[]>;
}

/** The data that an attempt reads from its partition when it starts. */
export interface AttemptInput {
  readonly target: InvocationTarget;
  readonly limitKey: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly pinnedDeploymentId: DeploymentId | undefined;
  readonly pinnedProtocolVersion: number | undefined;
  readonly pinnedOrder?: string | undefined;
  /** The whole journal, whose entry 0 is Input. It is empty if the journal is long. */
  readonly entries: readonly JournalEntry[];
  readonly long?: LongJournal | undefined;
  readonly traceParent: string | undefined;
  readonly invokedBy?: InvokedBy;
  readonly createdAtMs: number;
  /** The time at which the invocation first ran. */
  readonly runningAtMs?: number;
  /** The call group (debounce, batch or singleton) for which the invocation runs, if any. */
  readonly group?: Pick<CallGroup, "mode" | "parts"> | undefined;
  /** The end user whose groups the invocation joins. */
  readonly user?: string | undefined;
  /** The scope to which a token confines the invocation. */
  readonly tenant?: string | undefined;
  /**
   * The random seed of the journal that the invocation continues. If undefined, the seed is derived
   * from the invocation's id and creation time.
   */
  readonly randomSeed?: Uint64Halves | undefined;
  /** The tag that the invocation's awakeable ids contain; see `rerunTagOf`. */
  readonly rerunTag?: number | undefined;
  /**
   * The invocation id that the handler sees instead of the real one. A resent event keeps its first
   * id this way.
   */
  readonly shownId?: InvocationId | undefined;
  /**
   * The context with which the attempt's events are encrypted. The invoker passes it back with each
   * report. Undefined if the target's scope alone determines the encryption.
   */
  readonly owner?: EncryptionContext | undefined;
}

/** State of a keyed instance, in byte order of the keys, truncated at the size limit. */
export interface EagerState {
  readonly entries: readonly (readonly [key: string, value: Uint8Array])[];
  /** True if entries may be missing. */
  readonly partial: boolean;
  /** True if entries were left out because of the size limit. */
  readonly isCut?: boolean;
}

/** Selects the state that the Start message carries. */
export interface StateSelection {
  /** Maximum size of keys and values together. */
  readonly bytesMax: number;
  /** The state keys to read, or undefined for all. */
  readonly keys: readonly string[] | undefined;
}

/** The partition leader, as the invoker uses it. There is one host per partition. */
export interface InvokerHost {
  /** The partition that this host leads. */
  readonly partitionId: number;
  /**
   * Reads the input of an attempt. Its journal includes every notification that the host has
   * already passed to `notify`. Synchronous if the data is in memory.
   */
  readInput(invocationId: InvocationId): AttemptInput | Promise<AttemptInput>;
  /** Returns whether `readInput` and `readState` would not read from the disk now. */
  isStartCached?(invocationId: InvocationId, target: InvocationTarget): boolean;
  readState(target: InvocationTarget, selection: StateSelection): EagerState | Promise<EagerState>;
  /**
   * Proposes events of the current attempt, in order, as one record. The host responds later with
   * `notify`, `acknowledge…`, `attemptFailureRecorded` or `abort`. Never throws.
   */
  report(
    invocationId: InvocationId,
    token: HandoverToken,
    events: readonly AttemptEvent[],
    owner?: EncryptionContext,
  ): void;
  /** Whether a rule may limit the calls of a target, so that their retries need a grant. */
  isLimited(target: InvocationTarget): boolean;
  /** Returns the concurrency that the partition's rules allow at a limit, if any rule applies. */
  concurrencyOf?(path: string): number | undefined;
  /** Whether the format lets retries wait in the store. Otherwise the invoker keeps them all. */
  storesRetries?(): boolean;
  /** Whether the format keeps a retry's `ownFailures`. */
  storesOwnFailures?(): boolean;
  /**
   * Confirms that this node still leads, or rejects. Returns undefined if no other node could lead.
   */
  confirm?(): Promise<void> | undefined;
  /**
   * Returns those of the given idle invocations that must suspend to free their slots in a
   * concurrency limit. Never rejects.
   */
  findInTheWay(invocationIds: readonly InvocationId[]): Promise<ReadonlySet<InvocationId>>;
  /**
   * Called when the invoker's queues are full, so that further invocations wait only in the
   * partition's store. The host then scans for them and hands them over again.
   */
  onLeftInStore?(): void;
  /**
   * Called when a handler reports that it is waiting. This produces no attempt event;
   * `Invoker.status` shows what the handler awaits.
   */
  onAwaiting(invocationId: InvocationId): void;
}

/**
 * Runs attempts for all partitions of a node. Calls are synchronous and cheap; everything they
 * cause is reported through the host.
 */
export interface Invoker {
  /** Accepts an invocation, and replaces a handover with a lower token. */
  invoke(host: InvokerHost, handover: InvocationHandover): void;
  /**
   * Sends a notification, which has been stored in the journal at `entryIndex`, to the handler if
   * an attempt is running.
   */
  notify(
    invocationId: InvocationId,
    token: HandoverToken,
    entryIndex: number,
    entry: JournalEntry,
  ): void;
  /**
   * Tells the handler that a journal command for which it requested an acknowledgement is durable.
   */
  acknowledgeCommand(invocationId: InvocationId, token: HandoverToken, commandIndex: number): void;
  /**
   * Tells the handler that the result of a `ctx.run` step is durable, without sending the result
   * back (protocol 7).
   */
  acknowledgeRun(
    invocationId: InvocationId,
    token: HandoverToken,
    entryIndex: number,
    completionId: number,
  ): void;
  /**
   * Schedules the retry of a failed attempt. The host calls this once all events up to the
   * `fail-attempt` are applied.
   */
  attemptFailureRecorded(invocationId: InvocationId, token: HandoverToken): void;
  /**
   * Passes on a grant from the invocation's flow control limits, which starts its retry or gives
   * its handler a permit.
   */
  grantLimits(invocationId: InvocationId, token: HandoverToken, grant: LimitGrant): void;
  /** Returns undefined unless an invocation holds a slot, or waits for one of its app. */
  slotOf(invocationId: InvocationId): SlotClaim | undefined;
  /**
   * Asks the handler to suspend. Running steps may still deliver their results. Reports a `pause`
   * if no attempt is in progress, or if the handler neither suspends nor starts a step soon.
   */
  endAfterStep(invocationId: InvocationId, token: HandoverToken): void;
  /** Drops the invocation, resetting the stream if one is open. */
  abort(invocationId: InvocationId): void;
  /**
   * Drops every invocation of a partition that lost leadership.
   * @param carries lets the running attempts finish instead. They go on reporting to `host`.
   */
  abortAll(host: InvokerHost, carries?: boolean): void;
  /**
   * Retries an invocation without waiting for its backoff. Returns false unless the invocation is
   * backing off, or its failure is still being stored.
   */
  retryNow(invocationId: InvocationId): boolean;
  status(invocationId: InvocationId): InvocationAttemptStatus | undefined;
}

/** The invoker's view of an invocation; times are milliseconds since the Unix epoch. */
export interface InvocationAttemptStatus {
  readonly phase: "running" | "backing-off" | "ready";
  /** Attempts since the invocation last started or resumed; 1 during the first. */
  readonly retryCount: number;
  readonly lastStartAtMs: number | undefined;
  readonly nextRetryAtMs: number | undefined;
  readonly lastAttemptDeploymentId: DeploymentId | undefined;
  readonly lastAttemptServer: string | undefined;
  readonly lastFailure: AttemptFailure | undefined;
  readonly lastAwaitingOn: Future | undefined;
  /** True if no attempt has progressed beyond `lastFailure`. */
  readonly isFailing?: boolean | undefined;
  /** While `isFailing`, the start time of the first of the consecutive failed attempts. */
  readonly failingSinceMs?: number | undefined;
  /** True if this comes from the stored status, so that `lastFailure` may be encrypted. */
  readonly isStored?: boolean | undefined;
}
