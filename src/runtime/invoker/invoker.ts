import { ChurningMap } from "#base/churning-map";
import type { NamedQueue } from "#base/watched-queue";
import type {
  AttemptEvent,
  InvocationId,
  IsScopeKeyDestroyed,
  JournalEntry,
  LimitGrant,
} from "#core/model/index";
import { ALL_FLOW_FEATURES } from "#runtime/calls/scope-checks";
import { ActiveInvocation, type ActiveInvocationDriver } from "./active-invocation.ts";
import type { AttemptOutcome } from "./attempt/attempt.ts";
import { Deadlines } from "./deadlines.ts";
import { AbandonedAttempts } from "./execution/abandoned-attempts.ts";
import { AttemptStarter } from "./execution/attempt-starter.ts";
import type { AttemptStream } from "./execution/attempt-stream.ts";
import type { AttemptStreamDependencies } from "./execution/attempt-stream-options.ts";
import { CallResolver } from "./execution/call-resolver.ts";
import { CarriedStreams } from "./execution/carried-streams.ts";
import { holdUntilConfirmed } from "./execution/confirm-lead.ts";
import { AttemptRequestBuilder } from "./execution/deployment-call.ts";
import { endForPause } from "./execution/end-for-pause.ts";
import {
  attemptResultOf,
  crashPauseEvent,
  failureActionOf,
  finalEventOf,
} from "./execution/last-events.ts";
import { PendingFinalReports } from "./execution/last-reports.ts";
import { MemoryBudget } from "./execution/memory-budget.ts";
import { observeAttemptEnd, observeCutOff, observeRecovery } from "./execution/observe-end.ts";
import { ReplayMemory } from "./execution/replay-memory.ts";
import { type AwaitPeers, WindDown } from "./execution/wind-down.ts";
import type {
  HandoverToken,
  InvocationAttemptStatus,
  InvocationHandover,
  InvokerHost,
} from "./invoker-contract.ts";
import type { InvokerObserver } from "./invoker-observer.ts";
import type { InvokerOptions } from "./invoker-options.ts";
import { asksForPermit, InvocationLimits } from "./limits/invocation-limits.ts";
import { LimitPreemption } from "./limits/limit-preemption.ts";
import type { InvokerStatistics, NodeInvoker, TrackedInvocation } from "./node-invoker.ts";
import { appSlotsNameOf, appSlotsOf, slotClaimOf } from "./queues/app-slots.ts";
import { countWorkByDeployment } from "./queues/deployment-work.ts";
import { IntrusiveQueue } from "./queues/intrusive-queue.ts";
import { SlotPreemption } from "./queues/slot-preemption.ts";
import { SlotQuota } from "./queues/slot-quota.ts";
import { StoredQueues } from "./queues/stored-queues.ts";
import { INVOKER_LIMITS, type InvokerLimits } from "./resource-limits.ts";
import {
  concludeFailedAttempt,
  type FailureContext,
  lateRetryReportOf,
} from "./retries/conclude-failure.ts";
import { asInterruption, examineFailure, type FailedAttempt } from "./retries/examine-failure.ts";
import { FailureLog } from "./retries/failure-log.ts";
import { RepeatedSuspensions } from "./retries/repeated-suspensions.ts";
import { RetryQueues } from "./retries/retry-queues.ts";

/** Interval between two checks of whether an invocation suspected of a crash can run alone. */
const SUSPECT_POLL_MS = 500;

export function createInvoker(options: InvokerOptions): NodeInvoker {
  return new AttemptRunner(options);
}

/**
 * The node's invoker. It moves each `ActiveInvocation` through its phases: takes a slot from
 * `SlotQuota`, starts the attempt, reports its events, and schedules the retry.
 */
class AttemptRunner implements NodeInvoker, ActiveInvocationDriver {
  readonly stored: StoredQueues;
  readonly retries: RetryQueues;
  readonly carried: CarriedStreams;
  readonly stopping: WindDown;
  readonly #options: InvokerOptions;
  readonly #limits: InvokerLimits;
  readonly #observer: InvokerObserver;
  readonly #invocations = new ChurningMap<InvocationId, ActiveInvocation>();
  readonly #lastReports = new PendingFinalReports();
  readonly #quota: SlotQuota;
  readonly #deadlines: Deadlines;
  readonly #preemption: SlotPreemption;
  readonly #limitPreemption: LimitPreemption;
  readonly #starter: AttemptStarter;
  readonly #abandoned = new AbandonedAttempts();
  readonly #environment: AttemptStreamDependencies;
  readonly #shared: Omit<FailureContext, "isLimited">;
  readonly #repeated = new RepeatedSuspensions();

  constructor(options: InvokerOptions) {
    this.#options = options;
    this.#limits = { ...INVOKER_LIMITS, ...options.limits };
    this.#observer = options.observer ?? {};
    const { concurrentAttemptsMax: slotCount, heldRetriesMax } = this.#limits;
    const quota = new SlotQuota(slotCount, options.slotsMaxOf);
    const deadlines = new Deadlines(options.clock, options.scheduler);
    this.#quota = quota;
    this.#deadlines = deadlines;
    const retry = (active: ActiveInvocation) => this.#retry(active);
    this.retries = new RetryQueues({ clock: options.clock, deadlines, retry });
    this.stored = new StoredQueues({
      limits: this.#limits,
      clock: options.clock,
      countReady: (service) => quota.waitingOf(service, appSlotsNameOf(options.schema(), service)),
      countHeld: (service) => this.retries.countHeld(service),
    });
    this.carried = new CarriedStreams(options.scheduler, this.#abandoned);
    this.stopping = new WindDown({
      ...options,
      graceMs: this.#limits.drainTimeoutMs,
      invocations: () => this.#invocations.values(),
      cutOff: (id) => this.cutOff(id),
      withdraw(active) {
        quota.abandon(active);
        active.phase = "following";
      },
    });
    const log = new FailureLog(options.logger, options.clock, options.scheduler);
    this.#shared = { heldRetriesMax, options, log, retries: this.retries };
    const { clock, suspects, features = ALL_FLOW_FEATURES } = options;
    const resolver = new CallResolver({ ...options, features });
    const silent = new IntrusiveQueue<AttemptStream>();
    this.#environment = {
      clock,
      deadlines,
      limits: this.#limits,
      memory: new MemoryBudget(this.#limits.memoryBytesMax),
      replays: new ReplayMemory(this.#limits.memoryBytesMax, options),
      suspects,
      observer: this.#observer,
      silent,
      onResponse: ({ deploymentId, startedAtMs }) =>
        this.retries.outages.noteUp(deploymentId, startedAtMs, "call"),
      countsAppliedReports: options.countsAppliedReports ?? false,
      hidesMessages: options.hidesMessages ?? false,
    };
    this.#preemption = new SlotPreemption({ quota, deadlines, silent, slotCount });
    this.#limitPreemption = new LimitPreemption(deadlines, silent);
    this.#starter = new AttemptStarter({
      options,
      environment: this.#environment,
      calls: new AttemptRequestBuilder(options),
      preemption: this.#preemption,
      resolveCommand: (command, caller, beside) => resolver.resolve(command, caller, beside),
      ownerOf: (active) => ({
        onProgress: (stream, events, outcome) => this.#onProgress(active, stream, events, outcome),
        onAwaiting: (stream) => {
          observeRecovery(this.#options, active, stream);
          active.host.onAwaiting(active.invocationId);
          this.retries.noteAnswer(active);
        },
      }),
      onFailed: (active, failed) => this.#fail(active, [], failed),
    });
  }

  invoke(host: InvokerHost, handover: InvocationHandover): void {
    const { invocationId, token } = handover;
    const previous = this.#invocations.get(invocationId);
    if (previous !== undefined) {
      if (previous.host === host && previous.token >= token) return;
      this.#deactivate(previous);
    }
    this.#lastReports.forget(invocationId);
    if (this.stored.keeps(host, handover)) return;
    const active = new ActiveInvocation(this, host, handover);
    this.#invocations.set(invocationId, active);
    if (handover.renewedFrom === undefined) this.#observer.onEnqueued?.(host.partitionId);
    else this.retries.track(active, handover.renewedFrom);
    if (handover.grant !== undefined) this.#limitsOf(active).take(handover.grant);
    if (handover.mustAsk === true) this.#limitsOf(active).mayLackSteps = true;
    const delayMs = this.#repeated.delayMs(invocationId, this.#options.clock.monotonicMs());
    const waits = active.restoreRetry(handover, this.#options.clock.nowMs());
    if (waits) this.#awaitStoredRetry(active);
    else if (handover.mustAsk === true) this.#askLimits(active);
    else if (delayMs === 0) this.#makeReady(active);
    else this.#holdBack(active, delayMs);
  }

  #awaitStoredRetry(active: ActiveInvocation): void {
    this.retries.hold(active);
    this.#backOff(active);
  }

  grantLimits(invocationId: InvocationId, token: HandoverToken, grant: LimitGrant): void {
    const active = this.#find(invocationId, token);
    if (active === undefined) return;
    if (!this.#limitsOf(active).take(grant)) {
      holdUntilConfirmed(active, this.#options);
      return;
    }
    this.stored.endAsking(active);
    active.retriedFrom?.track(active);
    this.#makeReady(active);
  }

  review(host: InvokerHost): void {
    for (const active of this.#invocations.values().filter((each) => each.host === host)) {
      if (active.holdsSlot && this.#isLimited(active)) this.#limitPreemption.watch(active);
      this.#quota.resize(active.app && appSlotsOf(this.#options.schema(), active));
      const late = lateRetryReportOf(active);
      if (late !== undefined) this.#leaveWith(active, late);
    }
  }

  get queues(): readonly NamedQueue[] {
    const { memory, replays } = this.#environment;
    return [
      ["slots", this.#quota],
      ["retries", this.retries],
      ["large-messages", memory],
      ...replays.queues,
    ];
  }

  #limitsOf(active: ActiveInvocation): InvocationLimits {
    active.limits ??= new InvocationLimits(active, this.#deadlines);
    return active.limits;
  }

  /** True if a limit applies. Also checks the partition's rules, which may have changed. */
  #isLimited({ limits, host, target }: ActiveInvocation): boolean {
    return limits !== undefined || host.isLimited(target);
  }

  #askLimits(active: ActiveInvocation): void {
    active.phase = "backing-off";
    const limits = this.#limitsOf(active);
    this.stored.noteAsking(active);
    if (!limits.isAsking) limits.ask(this.#options.random);
  }

  /** Requests a slot, once no abandoned handler of the same invocation or key may still run. */
  #makeReady(active: ActiveInvocation): void {
    active.phase = "following";
    const follow = () => {
      if (active.phase === "following") this.#makeReady(active);
    };
    if (this.stopping.holds(active) || this.#abandoned.awaitFor(active, follow)) return;
    if (this.carried.awaitFor(active, follow)) return;
    const { memory, suspects } = this.#environment;
    if (suspects?.shouldWait(active.invocationId, memory.heldBytes) === true) {
      this.#holdBack(active, SUSPECT_POLL_MS);
      return;
    }
    active.phase = "ready";
    if (this.#options.tracer !== undefined) active.readyAtMs = this.#options.clock.monotonicMs();
    active.app = appSlotsOf(this.#options.schema(), active);
    this.#quota.acquire(active);
    this.#preemption.onAcquired();
  }

  /** Delays an invocation that suspends repeatedly without progress, or is suspected of a crash. */
  #holdBack(active: ActiveInvocation, delayMs: number): void {
    active.phase = "backing-off";
    active.isHeldBack = true;
    active.nextRetryAtMs = this.#options.clock.nowMs() + delayMs;
    this.#deadlines.schedule(active, delayMs);
  }

  notify(
    invocationId: InvocationId,
    token: HandoverToken,
    entryIndex: number,
    entry: JournalEntry,
  ): void {
    // The journal has changed, so an invocation delayed for lack of progress can start now.
    if (this.#find(invocationId, token)?.isHeldBack === true) this.retryNow(invocationId);
    else this.#send(invocationId, token, (stream) => stream.notify(entryIndex, entry));
  }

  acknowledgeCommand(invocationId: InvocationId, token: HandoverToken, commandIndex: number): void {
    this.#send(invocationId, token, (stream) => stream.acknowledgeCommand(commandIndex));
  }

  acknowledgeRun(
    invocationId: InvocationId,
    token: HandoverToken,
    entryIndex: number,
    completionId: number,
  ): void {
    this.#send(invocationId, token, (stream) => stream.acknowledgeRun(entryIndex, completionId));
  }

  #send(id: InvocationId, token: HandoverToken, write: (stream: AttemptStream) => void): void {
    const active = this.#find(id, token);
    if (active && this.#options.hasStalled?.() === true) holdUntilConfirmed(active, this.#options);
    active?.onStream(write);
  }

  reportApplied(invocationId: InvocationId, token: HandoverToken): void {
    const active = this.#find(invocationId, token);
    if (active === undefined) {
      this.#lastReports.onApplied(invocationId, token);
      return;
    }
    active.unappliedReports--;
    active.stream?.onReportApplied(active.unappliedReports);
    if (this.stored.evicts(active)) this.#deactivate(active);
  }

  holdReports(bytes: number): void {
    this.#environment.memory.holdLarge(bytes);
  }

  releaseReports(bytes: number): void {
    this.#environment.memory.releaseLarge(bytes);
  }

  attemptFailureRecorded(invocationId: InvocationId, token: HandoverToken): void {
    const active = this.#find(invocationId, token);
    if (active?.phase === "recording") this.#backOff(active);
  }

  #backOff(active: ActiveInvocation): void {
    active.phase = "backing-off";
    const dueMs = active.nextRetryAtMs ?? 0;
    this.#deadlines.schedule(active, Math.max(0, dueMs - this.#options.clock.nowMs()));
  }

  streamOf(invocationId: InvocationId): AttemptStream | undefined {
    return this.#invocations.get(invocationId)?.stream;
  }

  slotOf(invocationId: InvocationId) {
    return slotClaimOf(this.#quota, this.#invocations.get(invocationId));
  }

  endAfterStep(invocationId: InvocationId, token: HandoverToken): void {
    const active = this.#find(invocationId, token);
    // If the invocation has left the invoker, its last report is already on its way.
    if (active === undefined) return;
    endForPause(active, this.#environment, (event) => this.#leaveWith(active, event));
  }

  #leaveWith(active: ActiveInvocation, event: AttemptEvent): void {
    this.#deactivate(active);
    this.#keepUntilApplied(active);
    active.report([event]);
  }

  abort(invocationId: InvocationId): void {
    this.#repeated.forget(invocationId);
    const active = this.#invocations.get(invocationId);
    if (active !== undefined) this.#deactivate(active);
    else if (!this.has(invocationId)) this.stored.recount();
    this.#observer.onLeft?.(invocationId);
  }

  cutOff(invocationId: InvocationId): void {
    const active = this.#invocations.get(invocationId);
    if (active !== undefined) this.#deactivate(active);
  }

  abortAll(host: InvokerHost, carries = false): void {
    const own = this.#invocations.values().filter((active) => active.host === host);
    for (const { invocationId, stream } of own) if (!carries || !stream) this.cutOff(invocationId);
    if (carries) this.carried.add(own.filter(({ stream }) => stream !== undefined));
    this.#observer.onPartitionLeft?.(host.partitionId);
    this.#lastReports.forgetAll(host);
    this.stored.forget(host);
  }

  has(id: InvocationId): boolean {
    return (this.#invocations.get(id) ?? this.#lastReports.activeOf(id)) !== undefined;
  }

  retryNow(invocationId: InvocationId): boolean {
    const active = this.#invocations.get(invocationId);
    active?.stream?.stopWithholding();
    if (active?.phase === "recording") {
      // Skip the backoff. The retry starts as soon as the failure is stored.
      active.nextRetryAtMs = this.#options.clock.nowMs();
      return true;
    }
    if (active?.phase !== "backing-off") return false;
    this.#retry(active);
    return true;
  }

  status(invocationId: InvocationId): InvocationAttemptStatus | undefined {
    const active = this.#invocations.get(invocationId) ?? this.#lastReports.activeOf(invocationId);
    return active?.status() ?? this.carried.statusElsewhere(invocationId);
  }

  attempts(partitionId?: number): Iterable<TrackedInvocation> {
    const elsewhere = this.carried.listElsewhere().filter((each) => !this.has(each.invocationId));
    const all = [...this.#invocations.values(), ...this.#lastReports.invocations(), ...elsewhere];
    return all.filter((each) => (partitionId ?? each.partitionId) === each.partitionId);
  }

  forgetContents(isDestroyed: IsScopeKeyDestroyed): void {
    for (const source of this.retries.sources()) void source.renewDestroyed(isDestroyed);
    for (const active of this.#invocations.values().concat(this.#lastReports.invocations())) {
      if (!isDestroyed(active.owner.scope)) continue;
      active.forgetContents();
      this.retryNow(active.invocationId);
    }
  }

  close(): void {
    for (const active of this.#invocations.values()) {
      active.stream?.close();
      this.#deactivate(active);
    }
    this.#deadlines.close();
    this.#shared.log.close();
  }

  busyHandlers(partitionId: number): readonly InvocationId[] {
    const own = this.#invocations
      .values()
      .filter((active) => !this.carried.has(active.invocationId));
    return this.#abandoned.busyHandlers(partitionId, own);
  }

  atWork(asksToSuspend: boolean): readonly TrackedInvocation[] {
    const invocations = this.#invocations.values().filter(({ phase, stream }) => {
      return phase !== "backing-off" && stream?.isAtRest !== true;
    });
    if (!asksToSuspend) return invocations;
    for (const { stream } of invocations) if (stream?.isInStep === false) stream.askToSuspend();
    return invocations;
  }

  nextDeadlineMs(): number | undefined {
    return this.retries.isRenewing ? this.#options.clock.monotonicMs() : this.#deadlines.nextMs;
  }

  nextRetryAtMs(): number {
    const times = this.#invocations.values().map(({ nextRetryAtMs = Infinity }) => nextRetryAtMs);
    return times.reduce((first, ms) => Math.min(first, ms), this.retries.nextStoredMs);
  }

  repeatAttempt(invocationId: InvocationId): void {
    const active = this.#invocations.get(invocationId);
    if (active?.phase === "running") active.isInterrupted = true;
  }

  windDown(timeoutMs = this.#limits.drainTimeoutMs, awaitPeers?: AwaitPeers): Promise<void> {
    return this.stopping.run(timeoutMs, awaitPeers);
  }

  statistics(): InvokerStatistics {
    return {
      invocations: this.#invocations.size + this.retries.storedCount + this.stored.count,
      waiting: this.#quota.waitingCount,
      concurrentAttemptsMax: this.#limits.concurrentAttemptsMax,
      heldBytes: this.#environment.memory.heldBytes + this.#environment.replays.usedBytes,
      memoryBytesMax: this.#limits.memoryBytesMax,
    };
  }

  work() {
    return countWorkByDeployment(this.#invocations.values(), this, this.#options);
  }

  onRetryDue(active: ActiveInvocation): void {
    // Another deadline that fired just before may have started or ended this invocation.
    if (active.phase === "backing-off") this.#retry(active);
  }

  #retry(active: ActiveInvocation): void {
    this.#deadlines.cancel(active);
    this.retries.release(active);
    active.retriedFrom = undefined;
    // Ask the flow-control limits only before a real retry. They have already admitted a first
    // attempt that was merely delayed.
    const mustAsk = !active.isHeldBack && this.#isLimited(active);
    active.isHeldBack = false;
    active.nextRetryAtMs = undefined;
    if (mustAsk) this.#askLimits(active);
    else this.#makeReady(active);
  }

  /** Starts an attempt on its new slot, or pauses an invocation that caused crashes. */
  startAttempt(active: ActiveInvocation): void {
    this.#observer.onSlotAcquired?.();
    const ends = this.#environment.suspects?.takeGuilty(active.invocationId);
    if (ends !== undefined) {
      this.#report(active, [crashPauseEvent(ends)], "over");
      return;
    }
    this.#observer.onAttemptStarted?.(active.host.partitionId);
    if (this.#isLimited(active)) this.#limitPreemption.watch(active);
    this.#starter.start(active);
  }

  #onProgress(
    active: ActiveInvocation,
    stream: AttemptStream,
    events: AttemptEvent[],
    outcome: AttemptOutcome | undefined,
  ): void {
    if (active.stream !== stream || active.phase !== "running") return;
    active.noteEvents(events);
    if (events.some(asksForPermit)) this.#limitsOf(active);
    active.limits?.markRejectedSteps(events, this.#options.clock.nowMs());
    if (outcome === undefined) {
      observeRecovery(this.#options, active, stream);
      active.report(events);
      this.retries.noteAnswer(active);
      return;
    }
    active.lastServer = stream.server;
    active.lastAwaitingOn = stream.awaitingOn;
    active.stream = undefined;
    this.#abandoned.add(active, stream);
    const isIdle = outcome.kind === "suspended" && !stream.hasProgress;
    this.#repeated.noteEnd(active, isIdle, this.#options.clock.monotonicMs());
    this.stopping.noteDuration(active, outcome.kind !== "failed");
    if (outcome.kind === "failed") {
      observeCutOff(this.#options, stream, outcome.cause);
      const durationMs = this.#options.clock.monotonicMs() - active.startedAtMs;
      const failed = examineFailure(stream, outcome, durationMs);
      this.#fail(active, events, active.isInterrupted ? asInterruption(failed) : failed);
      return;
    }
    events.push(finalEventOf(outcome));
    if (outcome.kind === "job-failed") active.trial?.note(events);
    const next = failureActionOf(outcome);
    observeAttemptEnd(this.#options, active, attemptResultOf(outcome), { next });
    this.#report(active, events, "over");
    this.retries.noteAnswer(active);
  }

  #fail(active: ActiveInvocation, events: AttemptEvent[], failed: FailedAttempt): void {
    const context = { ...this.#shared, isLimited: this.#isLimited(active) };
    const next = concludeFailedAttempt(active, events, failed, context);
    // The leader makes the retry of a carried attempt, from the counts in this report.
    this.#report(active, events, this.carried.has(active.invocationId) ? "over" : next);
  }

  /** Reports the end of an attempt, and frees its slot without waiting for the host. */
  #report(
    active: ActiveInvocation,
    events: readonly AttemptEvent[],
    next: "held" | "queued" | "over",
  ): void {
    active.leaveAttempt();
    active.limits?.endAttempt();
    if (next === "held") {
      active.phase = "recording";
      this.retries.hold(active);
    } else {
      active.end();
      this.#forget(active, next === "over");
      this.#keepUntilApplied(active);
    }
    active.report(events);
    this.#releaseSlot(active);
  }

  #keepUntilApplied(active: ActiveInvocation): void {
    if (this.#environment.countsAppliedReports) this.#lastReports.add(active);
  }

  #deactivate(active: ActiveInvocation): void {
    const { holdsSlot, phase } = active;
    active.end();
    active.noteEnd("abandoned");
    active.limits?.endAttempt();
    this.#forget(active);
    this.retries.release(active);
    this.#deadlines.cancel(active);
    const { stream } = active;
    active.stream = undefined;
    stream?.abandon();
    if (stream !== undefined) this.#abandoned.add(active, stream);
    active.leaveAttempt();
    if (phase === "ready") this.#quota.abandon(active);
    if (holdsSlot) this.#releaseSlot(active);
  }

  #forget(active: ActiveInvocation, hasLeft = true): void {
    if (this.#invocations.get(active.invocationId) !== active) return;
    this.#invocations.delete(active.invocationId);
    this.carried.delete(active);
    this.stored.endAsking(active);
    if (hasLeft) this.#observer.onLeft?.(active.invocationId);
  }

  #releaseSlot(active: ActiveInvocation): void {
    this.#limitPreemption.unwatch(active);
    this.#observer.onSlotReleased?.();
    this.#quota.release(active.app?.name ?? active.service);
  }

  #find(invocationId: InvocationId, token: HandoverToken): ActiveInvocation | undefined {
    const active = this.#invocations.get(invocationId);
    return active?.token === token ? active : undefined;
  }
}
