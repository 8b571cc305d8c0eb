import { errorMessage } from "#base/error-message";
import { isStoreFailure } from "#base/store-failure";
import { PROTOCOL_VERSION_MAX } from "#core/service-protocol/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import { type Attempt, createAttempt, type ResolveCommand } from "../attempt/attempt.ts";
import { attemptFailureOf } from "../attempt/failure-cause.ts";
import { findUnfinishedSteps, UnfinishedStepSearch } from "../attempt/own-steps.ts";
import type { AttemptInput, EagerState, LongJournal } from "../invoker-contract.ts";
import type { InvokerOptions } from "../invoker-options.ts";
import type { SlotPreemption } from "../queues/slot-preemption.ts";
import type { FailedAttempt } from "../retries/examine-failure.ts";
import type { SendGuard, TransportRequest } from "../transport/transport.ts";
import {
  type AttemptPlan,
  attemptContextOf,
  eagerStateBudget,
  encodeReplay,
  NO_EAGER_STATE,
  planAttempt,
} from "./attempt-plan.ts";
import { AttemptStream } from "./attempt-stream.ts";
import type { AttemptOwner, AttemptStreamDependencies } from "./attempt-stream-options.ts";
import { confirmLeadIfLate, guardAgainstStalls } from "./confirm-lead.ts";
import type { AttemptRequestBuilder } from "./deployment-call.ts";
import { longWithOrderHeader } from "./order-header.ts";
import { assignReleaseSide, mayBeUnawareOfRelease } from "./release-trial.ts";
import { NO_OWNER } from "./replay-memory.ts";
import type { LongReplay } from "./request-writer.ts";
import type { BudgetShare } from "./shared-budget.ts";

export interface AttemptStarterOptions {
  readonly options: InvokerOptions;
  readonly environment: AttemptStreamDependencies;
  readonly calls: AttemptRequestBuilder;
  readonly preemption: SlotPreemption;
  readonly resolveCommand: ResolveCommand;
  /** Returns the listener for the events of an invocation's stream. */
  ownerOf(active: ActiveInvocation): AttemptOwner;
  /** Called if an attempt fails before its request is sent. */
  onFailed(active: ActiveInvocation, failed: FailedAttempt): void;
}

interface PreparedAttempt {
  readonly input: AttemptInput;
  readonly plan: AttemptPlan;
  readonly state: EagerState;
}

/**
 * Starts attempts: waits for memory, reads journal and state, chooses the deployment, and opens the
 * stream.
 */
export class AttemptStarter {
  readonly #parts: AttemptStarterOptions;
  readonly #options: InvokerOptions;

  constructor(parts: AttemptStarterOptions) {
    this.#parts = parts;
    this.#options = parts.options;
  }

  start(active: ActiveInvocation): void {
    const { clock } = this.#options;
    active.phase = "starting";
    active.attemptCount++;
    active.lastStartAtMs = clock.nowMs();
    active.pendingCalls.length = 0;
    active.memory = this.#parts.environment.replays.admit(active);
    if (active.memory === undefined) this.#begin(active);
    else this.#whenGranted(active, active.memory);
  }

  /** Begins the attempt once it has its memory, with the journal as it is then. */
  #whenGranted(active: ActiveInvocation, { granted }: BudgetShare): void {
    active.pendingCalls = [];
    if (granted === undefined) this.#begin(active);
    else this.#whenRead(active, granted, () => this.#begin(active));
  }

  #begin(active: ActiveInvocation): void {
    const opening = this.#options.ingress?.whenKnown();
    if (opening !== undefined) {
      this.#whenRead(active, opening, () => this.#begin(active));
      return;
    }
    active.startedAtMs = this.#options.clock.monotonicMs();
    active.stallsAtStart = this.#options.countStalls?.();
    const confirmed = confirmLeadIfLate(active, this.#options);
    if (confirmed === undefined) this.#readInput(active);
    else this.#whenRead(active, confirmed, () => this.#readInput(active));
  }

  #readInput(active: ActiveInvocation): void {
    try {
      const input = active.host.readInput(active.invocationId);
      if (!(input instanceof Promise)) this.#continueWithInput(active, input);
      else this.#whenRead(active, input, (value) => this.#continueWithInput(active, value));
    } catch (error) {
      this.#failRead(active, error);
    }
  }

  #continueWithInput(active: ActiveInvocation, input: AttemptInput): void {
    active.owner = input.owner ?? active.target;
    const { schema, refreshSchema } = this.#options;
    const { replays } = this.#parts.environment;
    if (input.long !== undefined || replays.isContended) {
      const planned = this.#choose(active, input, undefined);
      replays.reserve(active, planned.ok ? planned.plan.deployment.id : NO_OWNER, input.long);
      if (active.memory?.granted !== undefined) {
        this.#whenGranted(active, active.memory);
        return;
      }
    }
    if (refreshSchema && mayBeUnawareOfRelease(input, schema(), active.lastStartAtMs ?? 0))
      this.#whenRead(active, refreshSchema(), () => this.#plan(active, input));
    else this.#plan(active, input);
  }

  /** @param trials counts the attempt for a gradual release, if given */
  #choose(active: ActiveInvocation, input: AttemptInput, trials: InvokerOptions["trials"]) {
    const versionMax = this.#options.protocolVersionMax ?? PROTOCOL_VERSION_MAX;
    const schema = this.#options.schema();
    const split = schema.splitOf?.(input.target.service, input.target.handler);
    const joined = split && assignReleaseSide(active, input, split, trials);
    return planAttempt(input, schema, versionMax, joined);
  }

  #plan(active: ActiveInvocation, input: AttemptInput): void {
    const planned = this.#choose(active, input, this.#options.trials);
    active.trace = this.#options.tracer?.beginAttempt({
      invocationId: active.invocationId,
      input,
      plan: planned.ok ? planned.plan : undefined,
      number: active.attemptCount,
      readyAtMs: active.readyAtMs,
      startedAtMs: active.startedAtMs,
    });
    active.traceParent = active.trace?.context ?? input.traceParent;
    if (!planned.ok) {
      if (planned.retryPolicy !== undefined) active.retryPolicy = planned.retryPolicy;
      this.#parts.onFailed(active, {
        origin: "start",
        cause: planned.cause,
        neverStarted: true,
      });
      return;
    }
    const { plan } = planned;
    const { limits } = this.#parts.environment;
    active.retryPolicy = plan.options.retryPolicy;
    active.lastDeploymentId = plan.deployment.id;
    const bytesMax = eagerStateBudget(input, plan, limits);
    if (bytesMax === 0) {
      this.#openStream(active, { input, plan, state: NO_EAGER_STATE });
      return;
    }
    const state = active.host.readState(input.target, {
      bytesMax,
      keys: plan.options.preloadedStateKeys,
    });
    if (!(state instanceof Promise)) this.#openStream(active, { input, plan, state });
    else
      this.#whenRead(active, state, (value) =>
        this.#openStream(active, { input, plan, state: value }),
      );
  }

  /** Calls `proceed` when the read resolves, unless the attempt is no longer the current one. */
  #whenRead<T>(active: ActiveInvocation, read: Promise<T>, proceed: (value: T) => void): void {
    const { attemptCount } = active;
    active.memory ??= this.#parts.environment.replays.takeForRead(active);
    const isCurrent = () => active.phase === "starting" && active.attemptCount === attemptCount;
    const hadStalled = this.#options.hasStalled?.();
    read
      .then((value) => {
        if (!isCurrent()) return;
        const hasStalled = !hadStalled && this.#options.hasStalled?.();
        const confirmed = hasStalled ? confirmLeadIfLate(active, this.#options) : undefined;
        if (confirmed === undefined) proceed(value);
        else this.#whenRead(active, confirmed, () => proceed(value));
      })
      .catch((error: unknown) => {
        if (isCurrent()) this.#failRead(active, error);
      });
  }

  #openStream(active: ActiveInvocation, { input, plan, state }: PreparedAttempt): void {
    const { environment, calls, preemption, resolveCommand } = this.#parts;
    const { deployment, version, options } = plan;
    if (state.isCut === true) environment.observer.onEagerStateTruncated?.();
    const shared = { limits: environment.limits, resolveCommand };
    const context = attemptContextOf(active.invocationId, input, plan, shared);
    const nowMs = this.#options.clock.nowMs();
    const replay = encodeReplay(active.invocationId, input, {
      version,
      libraryOrder: plan.libraryOrder,
      state,
      retryCount: active.retry.failuresSinceEntry,
      nowMs,
    });
    const inactivityTimeoutMs = options.ownInactivityTimeoutMs ?? options.inactivityTimeoutMs;
    const owner = this.#parts.ownerOf(active);
    const attempt = createAttempt(context, findUnfinishedSteps(input.entries));
    active.journalLength = context.knownEntries;
    const mode = deployment.protocolMode;
    const { invocationId, attemptCount: number, startedAtMs } = active;
    const deploymentId = deployment.id;
    const parts = {
      owner,
      attempt,
      invocationId,
      number,
      startedAtMs,
      deploymentId,
      inactivityTimeoutMs,
      mode,
    };
    const stream = new AttemptStream(parts, environment);
    const whenSendable = guardAgainstStalls(active, stream, this.#options);
    const request = calls.requestOf({
      deployment,
      version,
      invocationId: active.invocationId,
      target: input.target,
      traceParent: active.traceParent,
      number,
      nowMs: Math.floor(nowMs),
      failedCount: active.host.storesOwnFailures?.() ? (active.retry.ownFailures ?? 0) : undefined,
      isOfLibrary: plan.libraryOrder !== undefined,
      lostCount: active.retry.lostCount ?? 0,
      isPatient: active.retry.isPatient ?? false,
      refusedPermits: active.limits?.grant?.refusedPermits,
      whenSendable,
    });
    stream.isLimited = active.limits !== undefined;
    active.stream = stream;
    active.phase = "running";
    active.lastAwaitingOn = undefined;
    const transport = this.#options.transports(deployment);
    const { trial } = active;
    const long =
      input.long && this.#longReplay(active, input.long, { attempt, plan }, whenSendable);
    const timed = trial && { ...request, onDequeued: () => trial.timeFromNow() };
    stream.open(transport, withReceipt(timed ?? request, active, stream), replay, long);
    if (long === undefined) active.freeMemory();
    else active.memory = undefined;
    preemption.onOpened(transport);
    if (active.pendingCalls.length === 0) return;
    for (const repeat of active.pendingCalls.splice(0)) repeat(stream);
  }

  /**
   * Builds the replay of a long journal. It looks for unfinished `ctx.run` steps in each piece, and
   * passes them to the attempt with the last piece.
   */
  #longReplay(
    { invocationId, target, memory: share, trace }: ActiveInvocation,
    journal: LongJournal,
    { attempt, plan }: { readonly attempt: Attempt; readonly plan: AttemptPlan },
    whenSendable: SendGuard,
  ): LongReplay {
    const { length: entryCount, bytes } = journal;
    const isLambda = plan.deployment.lambda !== undefined;
    this.#parts.environment.observer.onReplay?.({
      invocationId,
      target,
      entryCount,
      bytes,
      isLambda,
    });
    const search = new UnfinishedStepSearch();
    let leftCount = entryCount;
    const onPiece: LongReplay["onPiece"] = (entries) => {
      search.add(entries);
      trace?.noteReplayed?.(entries);
      leftCount -= entries.length;
      if (leftCount === 0) attempt.unfinishedSteps = search.steps;
    };
    return {
      journal: longWithOrderHeader(journal, plan.libraryOrder),
      share,
      whenSendable,
      onPiece,
    };
  }

  #failRead(active: ActiveInvocation, error: unknown): void {
    const message = errorMessage(error);
    // Log the stack only the first time. Repetitions are counted like other failures.
    if (active.lastFailure === undefined) {
      const { invocationId } = active;
      this.#options.logger.warn("Attempt could not be started", { invocationId, error });
    }
    const neverStarted = active.stream === undefined;
    active.stream?.close();
    active.stream = undefined;
    const cause = attemptFailureOf("RT0006", `error when starting the attempt: ${message}`);
    // Another node would meet any other error too, so the handler's policy has to end that.
    const { pinnedId, target } = active;
    const schema = this.#options.schema();
    const handler =
      pinnedId === undefined
        ? schema.resolveHandler(target.service, target.handler)
        : schema.resolvePinnedHandler(pinnedId, target.service, target.handler);
    active.retryPolicy = handler?.options.retryPolicy ?? active.retryPolicy;
    const origin = isStoreFailure(error) ? "node" : "start";
    this.#parts.onFailed(active, { origin, cause, neverStarted });
  }
}

/**
 * Asks the deployment to confirm receipt of the request, if a rate limit or budget counts the
 * attempt. An early confirmation shortens the time for which the attempt counts against the rate.
 */
function withReceipt(
  request: TransportRequest,
  { limits }: ActiveInvocation,
  stream: AttemptStream,
): TransportRequest {
  if (limits?.isMetered !== true) return request;
  const onReceived = () => {
    stream.isReceived = true;
  };
  return { ...request, onReceived };
}
