import { ChurningMap } from "#base/churning-map";
import type {
  AttemptEvent,
  AttemptFailure,
  InvocationId,
  IsDestroyed,
  JournalEntry,
  LimitGrant,
} from "#core/model/index";
import { ALL_FLOW_FEATURES } from "#runtime/calls/scope-checks";
import { ActiveInvocation, type ActiveInvocationDriver } from "./active-invocation.ts";
import type { AttemptOutcome } from "./attempt/attempt.ts";
import { causeOf } from "./attempt/failure-cause.ts";
import { AttemptStarter } from "./attempt-starter.ts";
import type { AttemptStream, StreamEnvironment } from "./attempt-stream.ts";
import { CallResolver } from "./call-resolver.ts";
import { Deadlines } from "./deadlines.ts";
import { Departures } from "./departures.ts";
import { DeploymentCalls } from "./deployment-call.ts";
import { countWork } from "./deployment-work.ts";
import { FailureLog } from "./failure-log.ts";
import type { AttemptToken, Handover, InvokerHost, InvokerStatus } from "./invoker-contract.ts";
import type { AttemptResult, InvokerObserver } from "./invoker-observer.ts";
import type { InvokerOptions } from "./invoker-options.ts";
import { eventOf, exhaustedEvent, guiltOf, resultOf } from "./last-events.ts";
import { LastReports } from "./last-reports.ts";
import { holdLatePermit } from "./late-grants.ts";
import { LimitRelief } from "./limit-relief.ts";
import { failureNoteOf, StayLimits } from "./limited-stays.ts";
import { INVOKER_LIMITS, type InvokerLimits } from "./limits.ts";
import { Line } from "./line.ts";
import { MemoryBudget } from "./memory-budget.ts";
import type { InvokerStatistics, KnownAttempt, NodeInvoker } from "./node-invoker.ts";
import { Outages } from "./outages.ts";
import { Quota } from "./quota.ts";
import { RepeatedSuspensions } from "./repeated-suspensions.ts";
import { decideRetry } from "./retry-policy.ts";
import { SlotRelief } from "./slot-relief.ts";
import { windDown } from "./wind-down.ts";

/** A new leader is told of this many running handlers, and does not wait for further ones. */
const BUSY_HANDLERS_MAX = 10_000;

/** Pause between two looks at whether a suspect can be tried by itself. */
const SUSPECT_LOOK_MS = 500;

export function createInvoker(options: InvokerOptions): NodeInvoker {
  return new AttemptRunner(options);
}

class AttemptRunner implements NodeInvoker, ActiveInvocationDriver {
  readonly #options: InvokerOptions;
  readonly #limits: InvokerLimits;
  readonly #observer: InvokerObserver;
  readonly #stays = new ChurningMap<InvocationId, ActiveInvocation>();
  readonly #lastReports = new LastReports();
  readonly #quota: Quota;
  readonly #deadlines: Deadlines;
  readonly #relief: SlotRelief;
  readonly #limitRelief: LimitRelief;
  readonly #starter: AttemptStarter;
  readonly #departures = new Departures();
  readonly #environment: StreamEnvironment;
  readonly #failures: FailureLog;
  readonly #repeated = new RepeatedSuspensions();
  readonly #outages: Outages;

  constructor(options: InvokerOptions) {
    this.#options = options;
    this.#limits = { ...INVOKER_LIMITS, ...options.limits };
    this.#observer = options.observer ?? {};
    const slotCount = this.#limits.concurrentAttemptsMax;
    const quota = new Quota(slotCount, options.slotsMaxOf);
    const deadlines = new Deadlines(options.clock, options.scheduler);
    this.#quota = quota;
    this.#deadlines = deadlines;
    this.#outages = new Outages({
      options,
      deadlines,
      driver: this,
      stays: this.#stays,
      unparkedMax: this.#limits.unparkedMax,
      retry: (stay) => this.#retry(stay),
    });
    this.#failures = new FailureLog(options.logger, options.clock, options.scheduler);
    const { schema, clock, random, features = ALL_FLOW_FEATURES, suspects } = options;
    const { partitions } = options;
    const resolver = new CallResolver({
      schema,
      clock,
      random,
      features,
      builtIn: options.builtIn,
      ...(partitions === undefined ? {} : { partitions }),
    });
    const silent = new Line<AttemptStream>();
    this.#environment = {
      clock,
      deadlines,
      limits: this.#limits,
      memory: new MemoryBudget(this.#limits.memoryBytesMax),
      suspects,
      observer: this.#observer,
      silent,
      countsAppliedReports: options.countsAppliedReports ?? false,
    };
    this.#relief = new SlotRelief({ quota, deadlines, silent, slotCount });
    this.#limitRelief = new LimitRelief(deadlines, silent);
    this.#starter = new AttemptStarter({
      options,
      environment: this.#environment,
      calls: new DeploymentCalls(options.clusterName, options.identity),
      relief: this.#relief,
      resolveCommand: (command, caller) => resolver.resolve(command, caller),
      ownerOf: (stay) => ({
        onProgress: (stream, events, outcome) => this.#onProgress(stay, stream, events, outcome),
        onAwaiting: (stream) => {
          this.#noteRecovery(stay, stream);
          stay.host.onAwaiting(stay.invocationId);
          this.#outages.noteAnswer(stay);
        },
      }),
      onFailed: (stay, cause) => this.#fail(stay, [], { cause, retryDelayMs: undefined }),
    });
  }

  invoke(host: InvokerHost, handover: Handover): void {
    const { invocationId, token } = handover;
    const previous = this.#wake(invocationId);
    if (previous !== undefined) {
      if (previous.host === host && previous.token >= token) return;
      this.#endStay(previous);
    }
    this.#lastReports.forget(invocationId);
    const stay = new ActiveInvocation(this, host, handover);
    this.#stays.set(invocationId, stay);
    this.#observer.onEnqueued?.(host.partitionId);
    if (handover.grant !== undefined) this.#limitsOf(stay).take(handover.grant);
    const delayMs = this.#repeated.delayMs(invocationId, this.#options.clock.monotonicMs());
    if (handover.mustAsk === true) this.#askLimits(stay);
    else if (delayMs === 0) this.#makeReady(stay);
    else this.#holdBack(stay, delayMs);
  }

  grantLimits(invocationId: InvocationId, token: AttemptToken, grant: LimitGrant): void {
    const stay = this.#find(invocationId, token);
    if (stay === undefined) return;
    if (this.#limitsOf(stay).take(grant)) this.#makeReady(stay);
    else holdLatePermit(stay, this.#options);
  }

  reviewLimits(host: InvokerHost): void {
    for (const stay of this.#stays.values()) {
      if (stay.host === host && stay.holdsSlot && this.#isLimited(stay))
        this.#limitRelief.watch(stay);
    }
  }

  #limitsOf(stay: ActiveInvocation): StayLimits {
    stay.limits ??= new StayLimits(stay, this.#deadlines);
    return stay.limits;
  }

  /** A rule may have come since the stay began. */
  #isLimited({ limits, host, target: { scope } }: ActiveInvocation): boolean {
    return limits !== undefined || (scope !== undefined && host.isLimited(scope));
  }

  #askLimits(stay: ActiveInvocation): void {
    stay.phase = "backing-off";
    const limits = this.#limitsOf(stay);
    if (!limits.isAsking) limits.ask(this.#options.random);
  }

  /** Asks for a slot, once no abandoned handler of the same invocation or key may still run. */
  #makeReady(stay: ActiveInvocation): void {
    stay.phase = "following";
    const follow = () => {
      if (stay.phase === "following") this.#makeReady(stay);
    };
    if (this.#departures.awaitFor(stay, follow)) return;
    const { memory, suspects } = this.#environment;
    if (suspects?.shouldWait(stay.invocationId, memory.heldBytes) === true) {
      this.#holdBack(stay, SUSPECT_LOOK_MS);
      return;
    }
    stay.phase = "ready";
    if (this.#options.tracer !== undefined) stay.readyAtMs = this.#options.clock.monotonicMs();
    this.#quota.acquire(stay);
    this.#relief.onAcquired();
  }

  /** Starts a stay later: its last attempts changed nothing, so that this one would not either. */
  #holdBack(stay: ActiveInvocation, delayMs: number): void {
    stay.phase = "backing-off";
    stay.isHeldBack = true;
    stay.nextRetryAtMs = this.#options.clock.nowMs() + delayMs;
    this.#deadlines.schedule(stay, delayMs);
  }

  notify(
    invocationId: InvocationId,
    token: AttemptToken,
    entryIndex: number,
    entry: JournalEntry,
  ): void {
    // A stay that was held back because its journal did not change can start now.
    if (this.#find(invocationId, token)?.isHeldBack === true) this.retryNow(invocationId);
    else this.#onStream(invocationId, token, (stream) => stream.notify(entryIndex, entry));
  }

  acknowledgeCommand(invocationId: InvocationId, token: AttemptToken, commandIndex: number): void {
    this.#onStream(invocationId, token, (stream) => stream.acknowledgeCommand(commandIndex));
  }

  acknowledgeRun(
    invocationId: InvocationId,
    token: AttemptToken,
    entryIndex: number,
    completionId: number,
  ): void {
    this.#onStream(invocationId, token, (stream) =>
      stream.acknowledgeRun(entryIndex, completionId),
    );
  }

  reportApplied(invocationId: InvocationId, token: AttemptToken): void {
    const stay = this.#find(invocationId, token);
    if (stay === undefined) {
      this.#lastReports.onApplied(invocationId, token);
      return;
    }
    stay.unappliedReports--;
    stay.stream?.onReportApplied(stay.unappliedReports);
    if (stay.phase === "backing-off") this.#outages.offerToPark(stay);
  }

  holdReports(bytes: number): void {
    this.#environment.memory.holdLarge(bytes);
  }

  releaseReports(bytes: number): void {
    this.#environment.memory.releaseLarge(bytes);
  }

  attemptFailureRecorded(invocationId: InvocationId, token: AttemptToken): void {
    const stay = this.#find(invocationId, token);
    if (stay?.phase !== "recording") return;
    stay.phase = "backing-off";
    if (stay.unreachableAtMs !== undefined) this.#outages.add(stay, stay.unreachableAtMs);
    const dueMs = stay.nextRetryAtMs ?? 0;
    this.#deadlines.schedule(stay, Math.max(0, dueMs - this.#options.clock.nowMs()));
    this.#outages.offerToPark(stay);
  }

  isInStep(invocationId: InvocationId): boolean {
    return this.#stays.get(invocationId)?.stream?.isInStep === true;
  }

  endAfterStep(invocationId: InvocationId, token: AttemptToken): void {
    const stay = this.#wake(invocationId);
    // If there is none, its last report is on its way.
    if (stay?.token !== token) return;
    if (stay.stream !== undefined) {
      stay.stream.askToSuspend();
      return;
    }
    this.#endStay(stay);
    this.#keepInSight(stay);
    stay.report([{ kind: "pause", cause: undefined, isAskedFor: true }]);
  }

  abort(invocationId: InvocationId): void {
    this.#repeated.forget(invocationId);
    const stay = this.#wake(invocationId);
    if (stay !== undefined) this.#endStay(stay);
  }

  abortAll(host: InvokerHost): void {
    for (const stay of this.#stays.values()) {
      if (stay.host === host) this.#endStay(stay);
    }
    for (const id of this.#outages.parked.idsOf((each) => each === host)) this.abort(id);
    this.#lastReports.forgetAll(host);
  }

  retryNow(invocationId: InvocationId): boolean {
    const stay = this.#wake(invocationId);
    if (stay?.phase === "recording") {
      // The retry still waits until the failure is stored, but no longer.
      stay.nextRetryAtMs = this.#options.clock.nowMs();
      stay.unreachableAtMs = undefined;
      return true;
    }
    if (stay?.phase !== "backing-off") return false;
    this.#outages.remove(stay);
    this.#retry(stay);
    return true;
  }

  status(invocationId: InvocationId): InvokerStatus | undefined {
    const stay = this.#stays.get(invocationId) ?? this.#lastReports.stayOf(invocationId);
    return (stay ?? this.#outages.parked.copyOf(invocationId))?.status();
  }

  attempts(partitionId?: number): Iterable<KnownAttempt> {
    const stays = this.#stays.values().concat(this.#lastReports.stays());
    return this.#outages.listWithParked(stays, partitionId);
  }

  forgetContents(isDestroyed: IsDestroyed): void {
    for (const id of this.#outages.parked.idsOfDestroyed(isDestroyed)) this.#wake(id);
    for (const stay of this.#stays.values().concat(this.#lastReports.stays())) {
      if (!isDestroyed(stay.owner.scope)) continue;
      stay.forgetContents();
      this.retryNow(stay.invocationId);
    }
  }

  close(): void {
    for (const stay of this.#stays.values()) {
      stay.stream?.close();
      this.#endStay(stay);
    }
    this.#deadlines.close();
    this.#failures.close();
  }

  busyHandlers(partitionId: number): readonly InvocationId[] {
    const stays = this.#busyStays().filter((stay) => stay.partitionId === partitionId);
    const ids = stays.map(({ invocationId }) => invocationId);
    return [...this.#departures.of(partitionId), ...ids].slice(0, BUSY_HANDLERS_MAX);
  }

  atWork(asksToSuspend: boolean): readonly KnownAttempt[] {
    const stays = this.#stays.values().filter(({ phase, stream }) => {
      return phase !== "backing-off" && stream?.isAwaiting !== true;
    });
    if (!asksToSuspend) return stays;
    for (const { stream } of stays) if (stream?.isInStep === false) stream.askToSuspend();
    return stays;
  }

  nextDeadlineMs(): number | undefined {
    return this.#deadlines.nextMs;
  }

  repeatAttempt(invocationId: InvocationId): void {
    const stay = this.#wake(invocationId);
    if (stay?.phase !== "recording" && stay?.phase !== "backing-off") return;
    // The retry may start at once, and tells the handler how many attempts have failed.
    stay.budgetUsed--;
    stay.failuresSinceEntry = Math.max(0, stay.failuresSinceEntry - 1);
    this.retryNow(invocationId);
  }

  windDown(): Promise<void> {
    return windDown(this.#busyStays(), this.#limits.drainTimeoutMs, this.#options);
  }

  /** The stays whose handlers have not said that they wait. */
  #busyStays(): ActiveInvocation[] {
    return this.#stays.values().filter(({ stream }) => stream?.isAwaiting === false);
  }

  statistics(): InvokerStatistics {
    return {
      invocations: this.#stays.size + this.#outages.parked.size,
      waiting: this.#quota.waitingCount,
      concurrentAttemptsMax: this.#limits.concurrentAttemptsMax,
      heldBytes: this.#environment.memory.heldBytes,
      memoryBytesMax: this.#limits.memoryBytesMax,
    };
  }

  work() {
    return countWork(this.#stays.values(), this.#outages.parked, this.#options);
  }

  /** Called by a stay whose retry is due. */
  onRetryDue(stay: ActiveInvocation): void {
    // An invocation that was due before it may have started or ended this one.
    if (stay.phase === "backing-off") this.#outages.onRetryDue(stay);
  }

  #retry(stay: ActiveInvocation): void {
    this.#deadlines.cancel(stay);
    stay.unreachableAtMs = undefined;
    // One that was held back has its grant, and has not used it.
    const mustAsk = !stay.isHeldBack && this.#isLimited(stay);
    stay.isHeldBack = false;
    stay.nextRetryAtMs = undefined;
    if (mustAsk) this.#askLimits(stay);
    else this.#makeReady(stay);
  }

  /** Called by a stay that got its slot. */
  startAttempt(stay: ActiveInvocation): void {
    this.#observer.onSlotAcquired?.();
    const ends = this.#environment.suspects?.takeGuilty(stay.invocationId);
    if (ends !== undefined) {
      this.#report(stay, [{ kind: "pause", cause: causeOf(undefined, guiltOf(ends)) }], "over");
      return;
    }
    this.#observer.onAttemptStarted?.(stay.host.partitionId);
    if (this.#isLimited(stay)) this.#limitRelief.watch(stay);
    this.#starter.start(stay);
  }

  #onProgress(
    stay: ActiveInvocation,
    stream: AttemptStream,
    events: AttemptEvent[],
    outcome: AttemptOutcome | undefined,
  ): void {
    if (stay.stream !== stream || stay.phase !== "running") return;
    stay.noteEvents(events);
    if (outcome === undefined) {
      this.#noteRecovery(stay, stream);
      stay.report(events);
      this.#outages.noteAnswer(stay);
      return;
    }
    stay.lastServer = stream.server;
    stay.lastAwaitingOn = stream.awaitingOn;
    stay.stream = undefined;
    this.#departures.add(stay, stream);
    this.#noteRepetition(stay, stream, outcome);
    if (outcome.kind === "failed") {
      stay.failuresSinceEntry = stream.hasProgress ? 1 : stay.failuresSinceEntry + 1;
      if (stream.isUnreachable) stay.unreachableAtMs = this.#options.clock.monotonicMs();
      else if (stream.hasHead) this.#outages.noteReached(stay);
      this.#fail(stay, events, outcome);
      return;
    }
    events.push(eventOf(outcome));
    this.#observeEnd(stay, resultOf(outcome), false);
    this.#report(stay, events, "over");
    this.#outages.noteAnswer(stay);
  }

  /** Its failure is over as soon as an attempt gets further, not only when that has ended. */
  #noteRecovery(stay: ActiveInvocation, stream: AttemptStream): void {
    if (!stay.isFailing || !stream.isBeyond(stay.lastFailure?.relatedCommandIndex)) return;
    stay.isFailing = false;
    this.#observer.onRecovered?.(stay.invocationId, stay.lastDeploymentId);
  }

  #noteRepetition(stay: ActiveInvocation, stream: AttemptStream, { kind }: AttemptOutcome): void {
    const { invocationId, journalLength } = stay;
    if (kind !== "suspended" || stream.hasProgress) this.#repeated.forget(invocationId);
    else this.#repeated.note(invocationId, journalLength, this.#options.clock.monotonicMs());
  }

  #fail(
    stay: ActiveInvocation,
    events: AttemptEvent[],
    failed: { readonly cause: AttemptFailure; readonly retryDelayMs: number | undefined },
  ): void {
    const { cause } = failed;
    const isRepeated = stay.lastFailure?.documentedCode === cause.documentedCode;
    const wasFailing = stay.lastFailure !== undefined;
    stay.lastFailure = cause;
    if (!stay.isFailing) stay.failingSinceMs = stay.lastStartAtMs;
    stay.isFailing = true;
    // A limit that backs off decides when the retry comes, and no policy counts the attempt.
    const rejection = stay.limits?.findRejection(cause, failed.retryDelayMs);
    if (rejection !== undefined) stay.failuresSinceEntry = Math.max(0, stay.failuresSinceEntry - 1);
    const decision = decideRetry(
      stay.retryPolicy,
      {
        budgetUsed: stay.budgetUsed,
        requestedDelayMs: rejection === undefined ? failed.retryDelayMs : (rejection.delayMs ?? 0),
        attemptCount: stay.attemptCount,
      },
      this.#options.random,
    );
    this.#failures.note({
      invocationId: stay.invocationId,
      deploymentId: stay.lastDeploymentId,
      attempt: stay.attemptCount,
      traceParent: stay.traceParent,
      cause,
      next:
        decision.kind === "retry"
          ? { retryInMs: Math.ceil(decision.delayMs) }
          : decision.onMaxAttempts,
      isRepeated: wasFailing && isRepeated,
    });
    this.#observeEnd(stay, "failed", decision.kind === "retry");
    if (decision.kind === "exhausted") {
      events.push(exhaustedEvent(decision.onMaxAttempts, cause));
      this.#report(stay, events, "over");
      return;
    }
    if (decision.usesBudget) stay.budgetUsed++;
    const skippedMs = decision.usesBudget ? stay.skippedRetryAtMs : undefined;
    stay.skippedRetryAtMs = undefined;
    stay.nextRetryAtMs = skippedMs ?? this.#options.clock.nowMs() + Math.ceil(decision.delayMs);
    const waitMs = stay.nextRetryAtMs - this.#options.clock.nowMs();
    const limits = this.#isLimited(stay) && failureNoteOf(stay, waitMs, rejection);
    stay.keepsLimitSlots = limits !== false && !limits.freesSlots;
    events.push({ kind: "fail-attempt", cause, ...(limits && { limits }) });
    this.#report(stay, events, "recording");
  }

  /** Reports the end of an attempt. The slot is free before the host may answer. */
  #report(
    stay: ActiveInvocation,
    events: readonly AttemptEvent[],
    phase: "recording" | "over",
  ): void {
    stay.pendingCalls = [];
    stay.limits?.endAttempt();
    this.#outages.remove(stay);
    if (phase === "over") {
      stay.end();
      this.#forget(stay);
      this.#keepInSight(stay);
    } else {
      stay.phase = phase;
    }
    stay.report(events);
    this.#releaseSlot(stay);
  }

  #keepInSight(stay: ActiveInvocation): void {
    if (this.#environment.countsAppliedReports) this.#lastReports.add(stay);
  }

  #endStay(stay: ActiveInvocation): void {
    const { holdsSlot, phase } = stay;
    stay.end();
    stay.noteEnd("abandoned");
    stay.limits?.endAttempt();
    this.#forget(stay);
    this.#outages.remove(stay);
    this.#deadlines.cancel(stay);
    const { stream } = stay;
    stay.stream = undefined;
    stream?.abandon();
    if (stream !== undefined) this.#departures.add(stay, stream);
    stay.pendingCalls = [];
    if (phase === "ready") this.#quota.abandon(stay);
    if (holdsSlot) this.#releaseSlot(stay);
  }

  #forget(stay: ActiveInvocation): void {
    if (this.#stays.get(stay.invocationId) !== stay) return;
    this.#stays.delete(stay.invocationId);
    this.#observer.onLeft?.(stay.invocationId);
  }

  #releaseSlot({ service }: ActiveInvocation): void {
    this.#observer.onSlotReleased?.();
    this.#quota.release(service);
  }

  /** Finds the stay of an invocation in order to change it, and unparks it if necessary. */
  #wake(invocationId: InvocationId): ActiveInvocation | undefined {
    return this.#stays.get(invocationId) ?? this.#outages.wake(invocationId);
  }

  #find(invocationId: InvocationId, token: AttemptToken): ActiveInvocation | undefined {
    const stay = this.#stays.get(invocationId);
    return stay?.token === token ? stay : undefined;
  }

  /** Passes a call on to the stream, or keeps it for the stream that is about to open. */
  #onStream(
    invocationId: InvocationId,
    token: AttemptToken,
    call: (stream: AttemptStream) => void,
  ): void {
    const stay = this.#find(invocationId, token);
    if (stay?.stream !== undefined && stay.stream !== stay.heldStream) call(stay.stream);
    else if (stay?.stream !== undefined || stay?.phase === "starting") stay.pendingCalls.push(call);
  }

  #observeEnd(stay: ActiveInvocation, result: AttemptResult, isTransient: boolean): void {
    const cause = result === "failed" ? stay.lastFailure : undefined;
    stay.noteEnd(result, cause);
    const { onAttemptFinished } = this.#observer;
    if (onAttemptFinished === undefined) return;
    const durationMs = this.#options.clock.monotonicMs() - stay.startedAtMs;
    const { invocationId, lastDeploymentId: deploymentId, attemptCount: attempt } = stay;
    this.#observer.onAttemptFinished?.(stay.host.partitionId, {
      result,
      durationMs,
      isTransient,
      invocationId,
      deploymentId,
      attempt,
      cause,
    });
  }
}
