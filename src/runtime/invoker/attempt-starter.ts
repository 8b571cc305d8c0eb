import { errorMessage } from "#base/error-message";
import { PROTOCOL_VERSION_MAX } from "#core/service-protocol/index";
import type { ActiveInvocation } from "./active-invocation.ts";
import { createAttempt, type ResolveCommand } from "./attempt/attempt.ts";
import { causeOf } from "./attempt/failure-cause.ts";
import { findUnfinishedSteps } from "./attempt/own-steps.ts";
import {
  type AttemptPlan,
  eagerStateRoom,
  encodeReplay,
  factsOf,
  NO_EAGER_STATE,
  planAttempt,
} from "./attempt-plan.ts";
import { type AttemptOwner, AttemptStream, type StreamEnvironment } from "./attempt-stream.ts";
import type { DeploymentCalls } from "./deployment-call.ts";
import type { AttemptInput, EagerState } from "./invoker-contract.ts";
import type { InvokerOptions } from "./invoker-options.ts";
import { confirmGrant } from "./late-grants.ts";
import { joinRelease } from "./release-trial.ts";
import type { SlotRelief } from "./slot-relief.ts";

export interface StarterParts {
  readonly options: InvokerOptions;
  readonly environment: StreamEnvironment;
  readonly calls: DeploymentCalls;
  readonly relief: SlotRelief;
  readonly resolveCommand: ResolveCommand;
  /** Hears what the stream of a stay reports. */
  ownerOf(stay: ActiveInvocation): AttemptOwner;
  /** There is no stream. Such failures do not count in what the SDK is told about retries. */
  onFailed(stay: ActiveInvocation, cause: ReturnType<typeof causeOf>): void;
}

interface PreparedAttempt {
  readonly input: AttemptInput;
  readonly plan: AttemptPlan;
  readonly state: EagerState;
}

/** Starts attempts: reads journal and state, chooses the deployment, opens the stream. */
export class AttemptStarter {
  readonly #parts: StarterParts;
  readonly #options: InvokerOptions;

  constructor(parts: StarterParts) {
    this.#parts = parts;
    this.#options = parts.options;
  }

  start(stay: ActiveInvocation): void {
    const { clock } = this.#options;
    stay.phase = "starting";
    stay.attemptCount++;
    stay.lastStartAtMs = clock.nowMs();
    stay.startedAtMs = clock.monotonicMs();
    const confirmed = confirmGrant(stay, this.#options);
    if (confirmed === undefined) this.#readInput(stay);
    else this.#whenRead(stay, confirmed, () => this.#readInput(stay));
  }

  #readInput(stay: ActiveInvocation): void {
    try {
      const input = stay.host.readInput(stay.invocationId);
      if (!(input instanceof Promise)) this.#continueWithInput(stay, input);
      else this.#whenRead(stay, input, (value) => this.#continueWithInput(stay, value));
    } catch (error) {
      this.#failRead(stay, error);
    }
  }

  #continueWithInput(stay: ActiveInvocation, input: AttemptInput): void {
    stay.owner = input.owner ?? stay.target;
    const versionMax = this.#options.protocolVersionMax ?? PROTOCOL_VERSION_MAX;
    const schema = this.#options.schema();
    stay.schemaVersion = schema.version;
    const split = schema.splitOf?.(input.target.service, input.target.handler);
    const sideId = split && joinRelease(stay, input, split, this.#options.trials);
    const planned = planAttempt(input, schema, versionMax, sideId);
    stay.trace = this.#options.tracer?.beginAttempt({
      invocationId: stay.invocationId,
      input,
      plan: planned.ok ? planned.plan : undefined,
      number: stay.attemptCount,
      readyAtMs: stay.readyAtMs,
      startedAtMs: stay.startedAtMs,
    });
    stay.traceParent = stay.trace?.context ?? input.traceParent;
    if (!planned.ok) {
      if (planned.retryPolicy !== undefined) stay.retryPolicy = planned.retryPolicy;
      this.#parts.onFailed(stay, planned.cause);
      return;
    }
    const { plan } = planned;
    const { limits } = this.#parts.environment;
    stay.retryPolicy = plan.options.retryPolicy;
    stay.lastDeploymentId = plan.deployment.id;
    const bytesMax = eagerStateRoom(input, plan, limits);
    if (bytesMax === 0) {
      this.#openStream(stay, { input, plan, state: NO_EAGER_STATE });
      return;
    }
    const state = stay.host.readState(input.target, {
      bytesMax,
      keys: plan.options.preloadedStateKeys,
    });
    if (!(state instanceof Promise)) this.#openStream(stay, { input, plan, state });
    else
      this.#whenRead(stay, state, (value) => this.#openStream(stay, { input, plan, state: value }));
  }

  /** Goes on when a read has answered, unless the stay went another way meanwhile. */
  #whenRead<T>(stay: ActiveInvocation, read: Promise<T>, proceed: (value: T) => void): void {
    const { attemptCount } = stay;
    const isCurrent = () => stay.phase === "starting" && stay.attemptCount === attemptCount;
    read
      .then((value) => {
        if (isCurrent()) proceed(value);
      })
      .catch((error: unknown) => {
        if (isCurrent()) this.#failRead(stay, error);
      });
  }

  #openStream(stay: ActiveInvocation, { input, plan, state }: PreparedAttempt): void {
    const { environment, calls, relief, resolveCommand } = this.#parts;
    const { deployment, version, options } = plan;
    if (state.isCut === true) environment.observer.onEagerStateTruncated?.();
    const facts = factsOf(input, plan, { limits: environment.limits, resolveCommand });
    const request = calls.requestOf({
      deployment,
      version,
      invocationId: stay.invocationId,
      target: input.target,
      traceParent: stay.traceParent,
    });
    const replay = encodeReplay(stay.invocationId, input, {
      version,
      state,
      retryCount: stay.failuresSinceEntry,
      nowMs: this.#options.clock.nowMs(),
    });
    const inactivityTimeoutMs = options.ownInactivityTimeoutMs ?? options.inactivityTimeoutMs;
    const owner = this.#parts.ownerOf(stay);
    const attempt = createAttempt(facts, findUnfinishedSteps(input.entries));
    stay.journalLength = input.entries.length;
    const mode = deployment.protocolMode;
    const { invocationId } = stay;
    const parts = { owner, attempt, invocationId, inactivityTimeoutMs, mode };
    const stream = new AttemptStream(parts, environment);
    stay.stream = stream;
    stay.phase = "running";
    stay.lastAwaitingOn = undefined;
    const transport = this.#options.transports(deployment);
    const { trial } = stay;
    const timed = trial && { ...request, onDequeued: () => trial.timeFromNow() };
    stream.open(transport, timed ?? request, replay);
    relief.onOpened(transport);
    if (stay.pendingCalls.length === 0) return;
    for (const repeat of stay.pendingCalls.splice(0)) repeat(stream);
  }

  #failRead(stay: ActiveInvocation, error: unknown): void {
    const message = errorMessage(error);
    // Log the stack only the first time. Repetitions are counted like other failures.
    if (stay.lastFailure === undefined) {
      const { invocationId } = stay;
      this.#options.logger.warn("Attempt could not be started", { invocationId, error });
    }
    stay.stream?.close();
    stay.stream = undefined;
    this.#parts.onFailed(stay, causeOf("RT0006", `error when starting the attempt: ${message}`));
  }
}
