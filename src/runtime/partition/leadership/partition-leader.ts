import { assertPresent } from "#base/assert";
import type { NamedQueue } from "#base/watched-queue";
import type {
  AttemptEvent,
  EncryptionContext,
  InvocationId,
  InvocationTarget,
  ScheduleProblem,
} from "#core/model/index";
import { payloadBytesOf } from "#core/records/command-kinds";
import { formatAllows } from "#core/records/formats";
import type { Command, CommandOf, Effect, PartitionRule } from "#core/state-machine/index";
import { isTargetLimited, matchingRule } from "#core/state-machine/index";
import type {
  AttemptInput,
  EagerState,
  HandoverToken,
  InvokerHost,
  StateSelection,
} from "#runtime/invoker/index";
import type { WaitingCaller } from "../caller.ts";
import type { PartitionReply, PartitionRequest } from "../client.ts";
import type { DigestVerdict } from "../digest/compare-digests.ts";
import { AppBoundGate } from "./app-bound-gate.ts";
import { UNSCOPED_CONTENT_OWNER } from "./attempt-input.ts";
import { AttemptReader } from "./attempt-reader.ts";
import { AttemptReports } from "./attempt-reports.ts";
import { AttemptsElsewhere } from "./attempts-elsewhere.ts";
import type { CarriedAttempts } from "./carried-attempts.ts";
import { decryptEffect } from "./decrypt-effect.ts";
import type { DigestCheck } from "./digest-check.ts";
import { dispatchToInvoker } from "./dispatch-to-invoker.ts";
import type { LeaderOptions } from "./leader-options.ts";
import { LeaderRequests } from "./leader-requests.ts";
import { hasOtherHolders } from "./leader-services.ts";
import type { LeaderStatistics } from "./leader-statistics.ts";
import type { LeaderTask, LeaderTaskContext } from "./leader-task.ts";
import type { DeliveryCallbacks, OutboxShuffle } from "./outbox-shuffle.ts";
import { PausedServices, UnusedLimitGrants } from "./paused-services.ts";
import { ProposalBacklog } from "./proposal-backlog.ts";
import {
  type AttemptRecoveryContext,
  completePause,
  recoverAttempts,
  startAttemptsLeftInStore,
} from "./recover-attempts.ts";
import { notPausedError } from "./refusals.ts";
import { AwaitedCallsTask } from "./tasks/awaited-calls-task.ts";
import { LimitClaimReviewTask } from "./tasks/claim-review-task.ts";
import { retentionCleanerTask } from "./tasks/cleaner-task.ts";
import { ClockRecoveryTask } from "./tasks/clock-recovery-task.ts";
import { digestTask } from "./tasks/digest-task.ts";
import { LimitTimerTask } from "./tasks/limit-task.ts";
import { ObjectMaintenanceTask } from "./tasks/object-task.ts";
import { outboxTask } from "./tasks/outbox-task.ts";
import { refusedSendsTask } from "./tasks/refused-sends-task.ts";
import { RetryTask } from "./tasks/retry-task.ts";
import { type ScheduleTask, scheduleTask } from "./tasks/schedule-task.ts";
import { TicketRepairTask } from "./tasks/ticket-repair-task.ts";
import { TimerTask } from "./tasks/timer-task.ts";
import { ObsoleteGroupFlushTask } from "./tasks/window-review-task.ts";
import { findHoldersToSuspend } from "./wanted-slots.ts";

/**
 * The leader role of a replica. `PartitionProcessor` creates one for each term that it leads, and
 * `start` rebuilds its state from the tables.
 *
 * It turns requests, the invoker's reports and other partitions' messages into proposed records.
 * Once a record is applied, `dispatch` routes its effects: replies to the waiting callers, work on
 * invocations to the invoker, and the rest to the `LeaderTask` for that kind of effect.
 */
export class PartitionLeader implements InvokerHost {
  readonly #options: LeaderOptions;
  readonly #reader: AttemptReader;
  readonly #reports: AttemptReports;
  /** The attempts that earlier leaders still run. */
  readonly elsewhere: AttemptsElsewhere;
  readonly appBound: AppBoundGate;
  readonly #awaited: AwaitedCallsTask;
  readonly #requests: LeaderRequests;
  readonly #tasks: readonly LeaderTask[];
  readonly #taskOfEffect = new Map<Effect["kind"], LeaderTask>();
  readonly #timers: TimerTask;
  readonly #limits: LimitTimerTask;
  readonly #objects: ObjectMaintenanceTask;
  readonly #schedules: ScheduleTask;
  readonly clockRecovery: ClockRecoveryTask;
  readonly #outbox: OutboxShuffle;
  readonly #digestCheck: DigestCheck;
  /** Reports, messages and large requests that wait for space in the log. */
  readonly #backlog = new ProposalBacklog(() => this.#options.mayHoldBack());
  /** Decides which work a cluster pause holds back. Undefined unless the cluster is paused. */
  #hold: PausedServices | undefined;
  readonly #unusedGrants = new UnusedLimitGrants();
  readonly #doubtful = new Set<InvocationId>();
  readonly #deferred = new Set<InvocationId>();
  readonly #recovered = Promise.withResolvers<void>();
  #isClosed = false;

  constructor(options: LeaderOptions) {
    this.#options = options;
    const { partitionId, store, services } = options;
    this.#hold = holdOf(options);
    const context: LeaderTaskContext = {
      partitionId,
      store,
      services,
      paused: () => this.#hold,
      outboxWaiting: () => this.#outbox.waitingCount,
      propose: (command, onApplied) => this.#propose(command, onApplied),
      apply: (command) => this.#apply(command),
      onError: (error) => this.#fail(error),
    };
    this.#reports = new AttemptReports(context, this.#backlog);
    this.#reader = new AttemptReader(context, this.#reports);
    this.elsewhere = new AttemptsElsewhere(partitionId, services);
    this.#requests = new LeaderRequests(options, this.#backlog, this.elsewhere);
    const outbox = outboxTask(context);
    this.#outbox = outbox.shuffle;
    this.#digestCheck = digestTask(context);
    this.#schedules = scheduleTask(context);
    this.#timers = new TimerTask(context, this.#schedules.runner);
    this.#limits = new LimitTimerTask(context);
    this.#objects = new ObjectMaintenanceTask(context);
    this.clockRecovery = new ClockRecoveryTask(context);
    this.appBound = new AppBoundGate(context);
    this.#awaited = new AwaitedCallsTask(context);
    this.#tasks = [
      this.#awaited,
      outbox,
      this.#digestCheck,
      this.#timers,
      new RetryTask(context),
      retentionCleanerTask(context),
      this.#schedules,
      this.#limits,
      this.#objects,
      new TicketRepairTask(context),
      new LimitClaimReviewTask(context, this.#unusedGrants),
      new ObsoleteGroupFlushTask(context),
      this.clockRecovery,
      refusedSendsTask(context, options.logger),
    ];
    for (const task of this.#tasks) {
      for (const kind of task.effectKinds ?? []) this.#taskOfEffect.set(kind, task);
    }
  }

  get partitionId(): number {
    return this.#options.partitionId;
  }

  get queues(): readonly NamedQueue[] {
    return [
      ["log", this.#backlog],
      ["outbox", this.#outbox],
    ];
  }

  statistics(): LeaderStatistics {
    const dueTimes = [this.#timers.queue.nextMs, this.#limits.nextMs].filter(
      (ms) => ms !== undefined,
    );
    return {
      requestsPending: this.#requests.replies.count,
      timersLoaded: this.#timers.queue.loadedCount,
      nextTimerMs: dueTimes.length === 0 ? undefined : Math.min(...dueTimes),
      expiry: this.#objects.progress,
      outboxInFlight: this.#outbox.inFlightCount,
      outboxWaiting: this.#outbox.waitingCount,
      retained: this.#options.store.invocations.retained.value,
      paused: this.#options.store.invocations.paused.value,
      pausedByPolicy: this.#options.store.invocations.journals.policyPauses.value,
      equalAtMs: this.#digestCheck.equalAtMs,
      comparisonProblem: this.#digestCheck.problem,
    };
  }

  /** Schedules that fail to make their calls, by name. */
  get scheduleProblems(): ReadonlyMap<string, ScheduleProblem> {
    return this.#schedules.problems.byName;
  }

  /** Returns the services whose objects are waiting for expiry handlers that do not finish. */
  stuckExpiry(): readonly string[] {
    return this.#objects.findStuck();
  }

  /** Resumes the work that a former leader left: attempts, timers and the outbox. */
  start(): void {
    this.elsewhere.watch().catch((error: unknown) => this.#fail(error));
    this.#recover().then(this.#recovered.resolve, (error: unknown) => this.#fail(error));
  }

  /**
   * Starts the work that a cluster pause held back for the services that have now been resumed. It
   * never has to stop work: a pause begins under a running leader only if the cluster is empty.
   */
  followPause(): void {
    if (this.#isClosed) return;
    const before = this.#hold;
    this.#hold = holdOf(this.#options);
    for (const task of this.#tasks) task.onResume?.();
    if (before === undefined) return;
    this.#startAttempts(before.released).catch((error: unknown) => this.#fail(error));
  }

  /** True if the attempts can go on when this leadership ends. */
  get mayHandOver(): boolean {
    return this.#reports.mayForward && hasOtherHolders(this.#options.services, this.partitionId);
  }

  /** @param carried takes the running attempts. Without it, they are aborted. */
  close(carried?: CarriedAttempts): void {
    this.#isClosed = true;
    for (const task of this.#tasks) task.close();
    this.elsewhere.close();
    if (carried !== undefined) this.#reports.forwardThrough(carried);
    this.#backlog.clear();
    this.#options.services.invoker.abortAll(this, carried !== undefined);
    this.#requests.close();
  }

  /** Proposes the node's rules (such as limits) to the partition, and notifies the tasks. */
  updateRules(rules: readonly PartitionRule[]): void {
    const command = { kind: "update-rules", rules } as const;
    const review = () => this.#options.services.invoker.review(this);
    this.#proposeInTurn("rules", command, () => this.#propose(command, review));
    for (const task of this.#tasks) task.onRules?.();
  }

  /** Called when the log accepts proposals again. Retries the proposals that it refused. */
  onCapacity(): void {
    this.#backlog.wake();
  }

  /** Proposes messages from another partition's outbox, in the order in which they arrive. */
  deliver(command: CommandOf<"deliver">, { onApplied, onLost }: DeliveryCallbacks): void {
    const acknowledge = () => onApplied(this.#options.store.cut?.number);
    const propose = () => this.#options.propose(command, acknowledge, onLost) === "accepted";
    this.#proposeInTurn(`partition ${command.producer}`, command, propose, onLost);
  }

  get hasWaitingReports(): boolean {
    return this.#reports.areWaiting;
  }

  get outbox(): Pick<OutboxShuffle, "whenDelivered"> {
    return this.#outbox;
  }

  /** Retries sending to a partition that may have a leader now. */
  retryOutbox(partitionId: number): void {
    this.#outbox.retryNow(partitionId);
  }

  /** Compares the replicas now; undefined if that is not possible. */
  checkDigest(): Promise<DigestVerdict | undefined> {
    return this.#digestCheck.run();
  }

  /** Carries out effects, in order. */
  dispatch(effects: readonly Effect[]): void {
    let hasOutbox = false;
    const { metrics, encryption } = this.#options.services;
    const decryptor = encryption?.()?.decryptor;
    for (const effect of effects) {
      metrics.onLeaderAction(effect.kind);
      if (effect.kind === "enqueue-outbox") hasOutbox = true;
      if (this.#hold?.holds(effect)) {
        this.#unusedGrants.note(effect);
        continue;
      }
      const decrypted = decryptor === undefined ? effect : decryptEffect(effect, decryptor);
      if (decrypted instanceof Error) this.#refuse(effect, decrypted);
      else this.#carryOut(decrypted);
    }
    if (hasOutbox) this.#outbox.flush();
  }

  /** Confirms that this node still leads. Rejects with `PARTITION_NOT_LEADER` otherwise. */
  confirm(): Promise<void> | undefined {
    return this.#options.confirm();
  }

  /** Serves a read from the tables, and proposes any other request. Resolves with the reply. */
  submit(
    request: PartitionRequest,
    deduplicationId: string | undefined,
    caller: WaitingCaller | undefined,
  ): Promise<PartitionReply> {
    if (request.kind === "import-rows" && this.#hold?.released.size !== 0)
      return Promise.reject(notPausedError(this.partitionId));
    const reply =
      this.#hold
        ?.admit(request)
        .then(() => this.#requests.answer(request, deduplicationId, caller)) ??
      this.#requests.answer(request, deduplicationId, caller);
    this.#awaited.watch(request, reply);
    return reply;
  }

  // --- InvokerHost ----------------------------------------------------------------------------

  readInput(invocationId: InvocationId): AttemptInput | Promise<AttemptInput> {
    this.#notifyChange(invocationId);
    return this.#reader.input(invocationId);
  }

  isStartCached(invocationId: InvocationId, target: InvocationTarget): boolean {
    return this.#reader.isCached(invocationId, target);
  }

  isLimited(target: InvocationTarget): boolean {
    return isTargetLimited(this.#options.store.rules(), target);
  }

  concurrencyOf(path: string): number | undefined {
    return matchingRule(this.#options.store.rules(), path)?.concurrency;
  }

  storesRetries(): boolean {
    return formatAllows(this.#options.services.format(), "stored-retries");
  }

  storesOwnFailures(): boolean {
    return formatAllows(this.#options.services.format(), "own-failures");
  }

  findInTheWay(ids: readonly InvocationId[]): Promise<ReadonlySet<InvocationId>> {
    return findHoldersToSuspend(this.#options, ids).catch((error: unknown) => {
      // If the query fails, suspend no handler early. Idle handlers still suspend after their
      // inactivity timeout.
      if (!this.#isClosed) this.#options.logger.warn("Could not query the limits", { error });
      return new Set();
    });
  }

  onLeftInStore(): void {
    const recovery = this.#recoveryOf((service) => this.#hold?.released.has(service) !== false);
    // Wait for recovery, which finds out what earlier leaders still run.
    this.#recovered.promise
      .then(() => startAttemptsLeftInStore(recovery))
      .catch((error: unknown) => this.#fail(error));
  }

  onAwaiting(invocationId: InvocationId): void {
    this.#notifyChange(invocationId);
  }

  /**
   * Tells the subscribers to invocation changes that an attempt has started or is waiting. No log
   * record reports those changes.
   */
  #notifyChange(invocationId: InvocationId): void {
    const { changes } = this.#options.services;
    if (changes.isWatched) changes.notify([invocationId], true);
  }

  readState(target: InvocationTarget, selection: StateSelection): EagerState | Promise<EagerState> {
    return this.#reader.state(target, selection);
  }

  report(
    invocationId: InvocationId,
    token: HandoverToken,
    reported: readonly AttemptEvent[],
    owner: EncryptionContext = UNSCOPED_CONTENT_OWNER,
  ): void {
    this.#reports.report(invocationId, token, reported, owner);
  }

  // --- internals ------------------------------------------------------------------------------

  /**
   * Proposes immediately if possible. Otherwise waits until the log has space and the sender's
   * earlier proposals are in it.
   */
  #proposeInTurn(
    sender: string,
    command: Command,
    propose: () => boolean,
    drop?: () => void,
  ): void {
    if (!this.#backlog.holds(sender) && propose()) return;
    this.#backlog.push({ sender, bytes: payloadBytesOf(command), propose, ...(drop && { drop }) });
  }

  /**
   * Proposes a command. Resolves with true when it is applied, or false if it cannot be proposed
   * now.
   */
  #apply(command: Command): Promise<boolean> {
    return new Promise((resolve) => {
      if (!this.#propose(command, () => resolve(true))) resolve(false);
    });
  }

  #propose(command: Command, onApplied?: () => void): boolean {
    if (this.#isClosed) return false;
    return this.#options.propose(command, onApplied) === "accepted";
  }

  /**
   * Handles an effect that cannot be decrypted. A waiting caller gets the error now; a waiting
   * handler gets it on its next attempt.
   */
  #refuse(effect: Effect, error: Error): void {
    this.#options.logger.warn("Could not decrypt data", { effect: effect.kind, error });
    if (effect.kind === "reply") this.#requests.replies.refuse(effect.requestId, error);
  }

  #carryOut(effect: Effect): void {
    const { invoker } = this.#options.services;
    if (effect.kind === "reply") this.#requests.replies.answer(effect.requestId, effect.reply);
    else if (effect.kind === "end-after-step" && !invoker.has(effect.invocationId)) {
      const recovery = this.#recoveryOf(() => false);
      completePause(recovery, effect.invocationId).catch(recovery.onError);
    } else if ("invocationId" in effect) dispatchToInvoker(invoker, this, effect);
    else assertPresent(this.#taskOfEffect.get(effect.kind), "a task takes it").onEffect?.(effect);
  }

  async #recover(): Promise<void> {
    const { services, store } = this.#options;
    // Start the flush before the tasks, so that any flush that they request is ordered after it.
    const written = services.flush();
    for (const task of this.#tasks) task.start(written);
    services.rules.catchUp(this, store.rules()).catch((error: unknown) => this.#fail(error));
    // Start attempts without waiting for the outbox: queued calls wait for the attempts that hold
    // their keys, not for messages to other partitions.
    await this.#startAttempts(undefined, written);
  }

  /** Starts the attempts of the services that are not paused, except for those in `running`. */
  async #startAttempts(running?: ReadonlySet<string>, written?: Promise<void>): Promise<void> {
    const released = this.#hold?.released;
    if (released?.size === 0) return;
    await (written ?? this.#options.services.flush());
    await recoverAttempts(
      this.#recoveryOf((service) => released?.has(service) !== false && !running?.has(service)),
    );
  }

  #recoveryOf(includes: (service: string) => boolean): AttemptRecoveryContext {
    const { services, store } = this.#options;
    return {
      leader: this,
      services,
      store,
      includes,
      elsewhere: this.elsewhere,
      reports: this.#reports,
      unusedGrants: this.#unusedGrants,
      doubtful: this.#doubtful,
      deferred: this.#deferred,
      isClosed: () => this.#isClosed,
      onError: (error) => this.#fail(error),
    };
  }

  #fail(error: unknown): void {
    if (this.#isClosed) return;
    this.#options.services.onLeaderFailed(this.#options.partitionId, error);
  }
}

function holdOf({ services, store }: LeaderOptions): PausedServices | undefined {
  const released = services.released();
  return released && new PausedServices(released, store);
}
